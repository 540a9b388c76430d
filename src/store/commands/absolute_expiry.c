#include "store/commands/absolute_expiry.h"

#include "base/amounts.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/commands/translation.h"
#include "store/large_values/uploads.h"

enum {
    LOST_PARTS = 100,
    LOAD_EXPIRY_POSITION = 3, /* in the call to which RESTORE is translated */
};

const char absolute_expiry_sentence[] =
    "cluster time is ahead of the servers' clocks, so this absolute expiry time would come too "
    "early: use a relative TTL, and see `kvapp client health`";

/* Returns how a call's argument is an absolute time, or 0 if it is not. */
static enum time_form form_of(const struct command_row *row, size_t position, struct slice previous,
                              struct slice argument)
{
    if ((row->times & TIME_ABSOLUTE) != 0) {
        return position == 1 ? row->times : 0;
    }
    if (position == LOAD_EXPIRY_POSITION && strcmp(row->name, "kv.load") == 0) {
        return argument.size > 0 && argument.data[0] != '+' ? TIME_ABSOLUTE : 0;
    }
    const bool is_seconds = slice_is_word(previous, "exat");
    if (position < 2 || (!is_seconds && !slice_is_word(previous, "pxat")) ||
        strstr(row->syntax, "EXAT") == NULL) {
        return 0;
    }
    return is_seconds ? TIME_ABSOLUTE | TIME_SECONDS : TIME_ABSOLUTE;
}

/* Returns the absolute expiry time that a command sets, or 0. */
static uint64_t expiry_ms_of(const struct command *command)
{
    if (command->operation != OPERATION_CALL) {
        return command->expiry.kind == EXPIRY_AT ? (uint64_t)command->expiry.ms : 0;
    }
    const struct command_row *row = command_row(command);
    struct reader arguments = reader_of(command->arguments);
    struct slice previous = {0};
    for (size_t position = 0; row != NULL && arguments.left > 0 && !arguments.failed; position++) {
        const struct slice argument = reader_sized(&arguments);
        const enum time_form form = form_of(row, position, previous, argument);
        struct expiry expiry;
        if (form != 0 && expiry_parse(argument, form, 0, true, &expiry) == 0) {
            return (uint64_t)expiry.ms;
        }
        previous = argument;
    }
    return 0;
}

bool absolute_expiry_comes_early(struct command_iterator commands, uint64_t now_ms,
                                 uint64_t ahead_ms)
{
    const uint64_t wall_ms = minus(now_ms, ahead_ms);
    for (struct command one; ahead_ms > 0 && command_next(&commands, &one);) {
        const uint64_t lifetime_ms = minus(expiry_ms_of(&one), wall_ms);
        if (lifetime_ms > 0 && lifetime_ms / LOST_PARTS < ahead_ms) {
            return true;
        }
    }
    return false;
}

bool absolute_expiry_comes_early_in(const struct map *map, struct slice command, uint64_t now_ms,
                                    uint64_t ahead_ms)
{
    struct command join;
    if (command_decode(command, &join) != 0 || join.operation != OPERATION_JOIN) {
        return absolute_expiry_comes_early(command_iterator_of_encoded(command), now_ms, ahead_ms);
    }
    const struct upload upload = upload_decode(join.value);
    struct buf bytes = {0};
    upload_peek(map, &upload, &bytes);
    struct joined_commands all = joined_commands_of(&join, buf_slice(&bytes));
    bool comes_early = false;
    for (struct slice one; !comes_early && joined_commands_next(&all, &one);) {
        struct command decoded;
        comes_early = command_decode(one, &decoded) == 0 && command_check_large(&decoded) == 0 &&
                      absolute_expiry_comes_early(command_iterator_of(&decoded), now_ms, ahead_ms);
    }
    buf_done(&bytes);
    return comes_early;
}

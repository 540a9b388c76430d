#include "store/commands/check.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "base/pause.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "store/commands/translation.h"
#include "store/encoding/plain_command.h"
#include "store/large_values/uploads.h"

static int command_check_session(const struct command *command)
{
    if (command->session == 0) {
        bool unused = command->sequence == 0 && command->acknowledged == 0;
        return unused ? 0 : KV_ERR_INVALID;
    }
    if (command->budget.replies != REPLIES_BOUNDED) {
        return KV_ERR_INVALID; /* A session stores its replies. */
    }
    if (command->operation == OPERATION_CLOSE_SESSION) {
        return 0;
    }
    if (command->operation == OPERATION_OUTCOME && command->acknowledged != 0) {
        return KV_ERR_INVALID;
    }
    /* `acknowledged` is at least 0, so this also rejects sequence 0. */
    return command->acknowledged < command->sequence ? 0 : KV_ERR_INVALID;
}

static int check_sizes(const struct command_row *row, const struct command *command, bool is_large)
{
    const bool is_match = command->operation == OPERATION_MATCH;
    size_t bound_size_max =
        (row->traits & IS_RANGE) != 0 || is_match ? KEY_SIZE_MAX + 1 : KEY_SIZE_MAX;
    if (is_match && command_has_target(command)) {
        bound_size_max = MEMBER_SIZE_MAX + 1;
    }
    if (command->key.size > bound_size_max || command->end.size > bound_size_max ||
        command->prefix.size > KEY_SIZE_MAX || command->target.size > KEY_SIZE_MAX) {
        return KV_ERR_KEY_TOO_LARGE;
    }
    /* The operations that can take an upload are those that store the value of a string. */
    if (command->value.size > VALUE_SIZE_MAX &&
        (!is_large || (operation_parts[command->operation].options & OPTION_UPLOADED) == 0 ||
         command->value.size > STRING_SIZE_MAX)) {
        return KV_ERR_VALUE_TOO_LARGE;
    }
    return command->pattern.size > KEY_PATTERN_SIZE_MAX ? KV_ERR_INVALID : 0;
}

/* Whether two options contradict each other, or one of them the session. */
static bool is_contradictory(const struct command *command, uint32_t options)
{
    const bool has_session = command->session != 0;
    const uint32_t returns = command->operation == OPERATION_BATCH ? 0 : OPTION_RETURN;
    return ((options & OPTION_ABSENT) != 0 && (options & OPTION_PRESENT) != 0) ||
           ((options & OPTION_LATER) != 0 && (options & OPTION_EARLIER) != 0) ||
           ((options & OPTION_UNLIMITED) != 0 &&
            (options & (OPTION_LIMITED | OPTION_LATER | OPTION_EARLIER)) != 0) ||
           ((options & (returns | OPTION_PARTLY | OPTIONS_OF_SERIES)) != 0 && has_session) ||
           ((options & OPTION_PARTLY) != 0 && (options & OPTIONS_OF_SERIES) != 0);
}

static bool is_expiry_valid(const struct command *command)
{
    const struct expiry *expiry = &command->expiry;
    const bool is_timed = expiry->kind == EXPIRY_AFTER || expiry->kind == EXPIRY_AT;
    return (unsigned)expiry->kind < EXPIRY_KINDS && (is_timed || expiry->ms == 0) &&
           expiry->ms >= 0 && (expiry->kind != EXPIRY_KEEP || command->operation == OPERATION_PUT);
}

/* Most commands have neither options nor an expiry, and every command is checked often. */
static int check_options(const struct command *command, unsigned parts)
{
    const uint32_t options = command->options;
    if (options == OPTION_LARGE && (parts & COMMAND_EXPIRY) == 0) { /* as every pop has */
        return (operation_parts[command->operation].options & OPTION_LARGE) != 0 ? 0
                                                                                 : KV_ERR_INVALID;
    }
    if ((parts & COMMAND_OPTIONS) != 0 &&
        ((options & ~operation_parts[command->operation].options) != 0 ||
         is_contradictory(command, options))) {
        return KV_ERR_INVALID;
    }
    if ((options & OPTION_UPLOADED) != 0 && command->operation != OPERATION_BATCH &&
        !upload_has_references(command)) {
        return KV_ERR_INVALID;
    }
    return (parts & COMMAND_EXPIRY) == 0 || is_expiry_valid(command) ? 0 : KV_ERR_INVALID;
}

/* Checks rules that only some operations have. */
static int check_meaning(const struct command_row *row, const struct command *command,
                         unsigned parts, bool is_large)
{
    bool is_write = (row->flags & ROW_WRITES) != 0;
    bool is_range = (row->traits & IS_RANGE) != 0;
    if (is_write && is_range && (parts & COMMAND_RANGE) == 0) {
        return KV_ERR_INVALID;
    }
    switch (command->operation) {
    case OPERATION_OPEN_SESSION:
        return command->number == 0 || session_id_is_random((uint64_t)command->number)
                   ? 0
                   : KV_ERR_INVALID;
    case OPERATION_SET_RANGE:
        return command->number < 0 ? KV_ERR_INVALID : 0;
    case OPERATION_GUARD:
        if (!command->has_expected && (command->options & OPTION_PRESENT) == 0 &&
            command->last == 0) {
            return KV_ERR_INVALID;
        }
        return command->number < 1 || command->last < 0 ? KV_ERR_INVALID : 0;
    case OPERATION_LCS:
        return command->number < 0 ? KV_ERR_INVALID : 0;
    case OPERATION_RENAME:
    case OPERATION_COPY:
        return command->number < 0 || command->number > DATABASES ? KV_ERR_INVALID : 0;
    case OPERATION_CALL:
    case OPERATION_READ_CALL:
        return call_check(command, is_large);
    case OPERATION_PART:
        return command->limit >= UPLOADS_MAX || command->number < 0 ||
                       command->number > STRING_SIZE_MAX - (int64_t)command->value.size
                   ? KV_ERR_INVALID
                   : 0;
    case OPERATION_JOIN:
        return command->value.size == UPLOAD_REFERENCE_SIZE ? 0 : KV_ERR_INVALID;
    default:
        return 0;
    }
}

/* Checks everything except the commands of a batch. */
static int check_alone(const struct command_row *row, const struct command *command, bool is_large)
{
    unsigned parts = command_parts(command);
    if ((parts & ~((unsigned)operation_parts[command->operation].required |
                   operation_parts[command->operation].optional)) != 0) {
        return KV_ERR_INVALID;
    }
    if ((operation_parts[command->operation].required & ~parts & COMMAND_SESSION) != 0) {
        return KV_ERR_INVALID;
    }
    int err = check_meaning(row, command, parts, is_large);
    if (err == 0) {
        err = check_sizes(row, command, is_large);
    }
    if (err == 0) {
        err = check_options(command, parts);
    }
    return err == 0 ? command_check_session(command) : err;
}

static int check_batched(struct slice bytes, bool may_write, bool is_large)
{
    struct command command;
    const int err = command_decode_into(bytes, &command);
    if (err != 0) {
        return err;
    }
    const struct command_row *row = operation_row(command.operation);
    CHECK(row != NULL); /* The decoder refuses unknown operations. */
    const bool is_write = (row->flags & ROW_WRITES) != 0 ||
                          (command.operation == OPERATION_GUARD && command.last != 0);
    /* No budget limits the work of changing an upload. */
    const bool allowed = operation_parts[command.operation].is_batched && command.session == 0 &&
                         !command_is_internal(&command) && (row->traits & CHANGES_UPLOAD) == 0 &&
                         command.budget.weight_max == 0 && (may_write || !is_write);
    return allowed ? check_alone(row, &command, is_large) : KV_ERR_INVALID;
}

static int check_commands(const struct command *batch, bool is_large)
{
    const bool may_write = batch->operation == OPERATION_BATCH;
    struct command_iterator commands = command_iterator_of_batch(batch->commands);
    size_t count = 0;
    for (struct slice bytes; command_next_encoded(&commands, &bytes);) {
        struct slice key;
        struct slice value;
        if (!command_decode_plain(bytes, &key, &value) ||
            (!may_write && bytes.data[0] != OPERATION_GET)) {
            const int err = check_batched(bytes, may_write, is_large);
            if (err != 0) {
                return err;
            }
        }
        if (++count > BATCH_COUNT_MAX) {
            pause_point(PAUSE_COMPARE);
        }
    }
    const size_t count_max = is_large ? GUARDED_BATCH_COUNT_MAX : BATCH_COUNT_MAX;
    return count >= 1 && count <= count_max ? 0 : KV_ERR_INVALID;
}

static int check(const struct command *command, bool is_large)
{
    const struct command_row *row = operation_row(command->operation);
    if (row == NULL) {
        return KV_ERR_COMMAND_UNKNOWN;
    }
    if (command->operation == OPERATION_GUARD) {
        return KV_ERR_INVALID; /* A guard has a meaning only in a batch. */
    }
    int err = check_alone(row, command, is_large);
    bool is_batch = (operation_parts[command->operation].required & COMMAND_COMMANDS) != 0;
    return err == 0 && is_batch ? check_commands(command, is_large) : err;
}

/* Whether only servers may make the command. From a client it would get around the user's
 * rights. */
static bool is_only_for_log(const struct command *command)
{
    return command->operation == OPERATION_JOIN || command->budget.weight_max != 0 ||
           (command->operation == OPERATION_OPEN_SESSION && command->number != 0) ||
           (command->operation == OPERATION_BATCH && (command->options & OPTIONS_OF_SERIES) != 0);
}

int command_check(const struct command *command)
{
    if (command_is_internal(command)) {
        return KV_ERR_COMMAND_UNKNOWN; /* Only servers make these calls. */
    }
    return is_only_for_log(command) ? KV_ERR_INVALID : check(command, false);
}

int command_check_logged(const struct command *command)
{
    return check(command, false);
}

int command_check_large(const struct command *command)
{
    return is_only_for_log(command) ? KV_ERR_INVALID : check(command, true);
}

bool command_needs_parts(struct slice bytes, size_t count)
{
    struct command command;
    return bytes.size > COMMAND_SIZE_MAX || count > BATCH_COUNT_MAX ||
           (bytes.size > VALUE_SIZE_MAX && command_decode(bytes, &command) == 0 &&
            command_check(&command) != 0);
}

/* ---- absolute expiry times ---- */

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

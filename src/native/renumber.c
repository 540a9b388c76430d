#include "native/renumber.h"

#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/records/follow.h"

enum { RENUMBERED_LEVEL_MIN = 12 };

/* Returns whether the number has changed. */
static bool renumber(struct command *call, uint32_t level)
{
    if (!command_is_call(call->operation)) {
        return false;
    }
    const struct command_row *row = call_row(call->number);
    const uint16_t number = call_number(row, reader_of(call->arguments), level);
    const uint32_t needed = number == row->newest.number  ? row->newest.level
                            : number == row->newer.number ? row->newer.level
                                                          : 0;
    if (number == call->number || needed < RENUMBERED_LEVEL_MIN) {
        return false;
    }
    call->number = number;
    return true;
}

/* In a batch, KV.FOLLOW begins a transaction of a migration, and keeps its number. */
static bool renumber_in_batch(struct command *one, uint32_t level)
{
    return command_is_call(one->operation) && call_row(one->number)->number != FOLLOW_NUMBER &&
           renumber(one, level);
}

static bool has_old_number(struct slice batch, uint32_t level)
{
    struct command_iterator commands = command_iterator_of_batch(batch);
    struct command one;
    for (struct slice bytes; command_next_encoded(&commands, &bytes);) {
        if (command_is_call(bytes.data[0]) && command_decode(bytes, &one) == 0 &&
            renumber_in_batch(&one, level)) {
            return true;
        }
    }
    return false;
}

void renumber_calls(struct command *command, uint32_t level, struct buf *rewritten)
{
    if (renumber(command, level)) {
        command_encode(command, rewritten);
    } else if (operation_is_batch(command->operation) && has_old_number(command->commands, level)) {
        struct buf all = {0};
        struct command_iterator commands = command_iterator_of_batch(command->commands);
        for (struct command one; command_next(&commands, &one);) {
            (void)renumber_in_batch(&one, level);
            command_encode_into_batch(&one, &all);
        }
        struct command batch = *command;
        batch.commands = buf_slice(&all);
        command_encode(&batch, rewritten);
        buf_done(&all);
    }
}

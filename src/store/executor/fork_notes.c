/*
 * A fork executes commands as a batch does, and notes those that changed something. When the notes
 * are applied as batches, each command must see the same state as on the fork, and must not be
 * rejected for sharing a batch. So a new batch begins whenever a command's bytes, reply or work
 * would not fit into the current batch. Reply and work only matter below LEVEL_WORK.
 */
#include "store/executor/fork_notes.h"

#include "base/limits.h"
#include "base/prefault.h"
#include "store/encoding/command_row.h"

#include <stdlib.h>

enum {
    NOTED_SIZE_MAX = COMMAND_SIZE_MAX - 1024, /* leaves room for the other parts of the BATCH */
    EMPTY_REPLIES_SIZE = BATCH_COUNT_MAX * 64,
    NOTED_REPLIES_SIZE_MAX = REPLY_SIZE_MAX - EMPTY_REPLIES_SIZE - VALUE_SIZE_SMALL,
};

void fork_notes_free(struct fork_notes *notes)
{
    if (notes != NULL) {
        buf_done(&notes->batches);
        buf_done(&notes->outputs);
        free(notes);
    }
}

void fork_notes_drop(struct fork_notes *notes)
{
    buf_done(&notes->batches);
}

void fork_notes_offer(struct fork_notes *notes, const struct buf *commands)
{
    const bool saves_memory = commands->size > VALUE_SIZE_MAX + notes->batches.size;
    notes->offered_size = saves_memory ? commands->size : 0;
}

void fork_notes_take(struct fork_notes *notes, struct buf *commands)
{
    if (notes->takes_offer) {
        const struct slice earlier = buf_slice(&notes->batches);
        buf_prefault(commands, earlier.size);
        (void)buf_extend(commands, earlier.size);
        memmove(commands->data + earlier.size, commands->data, notes->offered_size);
        memcpy(commands->data, earlier.data, earlier.size);
        buf_done(&notes->batches);
        notes->batches = *commands;
        *commands = (struct buf){0};
    }
    notes->offered_size = 0;
    notes->takes_offer = false;
}

void fork_abandon_span(struct store *store)
{
    struct map *map = &store->map;
    store->notes->span.is_exact = false;
    map->notify = 0;
    map->changes.is_adoptable = false;
    if (store->effects != NULL) {
        features_effects()->stop(store);
    }
    map->journal.noted &= journal_sections_with(IS_HINT);
}

void fork_note_limit(const struct store *store, int status)
{
    if (store->notes != NULL && store->notes->refusal.status == 0) {
        store->notes->refusal.status = status;
    }
}

bool fork_is_removal(const struct command *command, const struct reply *reply)
{
    const bool has_failed = (reply->status != 0 && reply->status != KV_ERR_NOT_FOUND) ||
                            (command_is_call(command->operation) && reply_is_error(reply));
    return !has_failed && command_has_trait(command, IS_REMOVAL);
}

/* Two databases may differ only in long strings, which a fork does not hash. And the setting
 * notify-keyspace-events is in no database. */
bool fork_may_miss_change(const struct command *command, const struct reply *reply)
{
    return command->operation == OPERATION_CALL && reply->status == 0 && !reply_is_error(reply) &&
           (command->number == SWAPDB_NUMBER || command_has(command, ROW_CHANGES_SETTINGS));
}

void fork_note_change(struct store *store, const struct fork_mark *before, struct slice command,
                      size_t reply_size)
{
    struct fork_notes *notes = store->notes;
    const uint64_t work = store->work.spent - before->work;
    const size_t size = notes->batches.size - notes->at;
    const bool fits = notes->count > 0 && notes->count < BATCH_COUNT_MAX &&
                      size + command.size <= NOTED_SIZE_MAX &&
                      notes->replies_size + reply_size <= NOTED_REPLIES_SIZE_MAX &&
                      notes->work + work <= WORK_SHARED_MAX;
    if (!fits) {
        notes->at = notes->batches.size;
        notes->count = 0;
        notes->work = 0;
        notes->replies_size = 0;
        buf_put_u32(&notes->batches, 0);
    }
    put_u32(notes->batches.data + notes->at,
            (uint32_t)(notes->batches.size + command.size - notes->at - sizeof(uint32_t)));
    notes->takes_offer = command.size == notes->offered_size;
    if (!notes->takes_offer) {
        buf_prefault(&notes->batches, command.size);
        buf_append_slice(&notes->batches, command);
    }
    notes->count++;
    notes->all_count++;
    notes->work += work;
    notes->replies_size += reply_size;
}

void fork_note_replaced(struct store *store, const struct fork_mark *before, struct command call,
                        size_t reply_size)
{
    struct buf bytes = {0};
    call.arguments = buf_slice(&store->notes->arguments);
    command_encode_into_batch(&call, &bytes);
    if (fork_fingerprint(&store->map) != before->fingerprint) {
        fork_note_change(store, before, buf_slice(&bytes), reply_size);
    }
    store->notes->span.is_exact &= fork_output_size(store) == before->output_size;
    buf_done(&bytes);
    buf_done(&store->notes->arguments);
}

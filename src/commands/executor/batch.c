/*
 * Executes the commands of a batch in order. Each sees the effects of those before it. The reply to
 * the batch contains all of their replies:
 *
 *     for each command: size u32 │ the reply as reply_encode writes it
 *
 * The whole reply may have store->room bytes. A command whose reply does not fit must not be
 * executed. So each one gets its own room first: what is left, minus the empty replies of the
 * commands behind it. Work and memory are limited too: see executor.h.
 *
 * A client that pipelines single commands does not know that they share a batch. It must not see
 * errors that occur only because the commands share a batch. So a batch can end early
 * (OPTION_PARTLY), and the caller sends the rest in another batch. If it ends before its first
 * command, the caller sends this command alone, which is never rejected for sharing.
 *
 * A batch with a session has no replies in it, since sessions store little data. Its reply says how
 * many commands succeeded, so a retry gets the same reply. If a guard failed and nothing but guards
 * was executed, the status is KV_ERR_CONDITION. From LEVEL_BUDGETS on, the discarded replies still
 * use up the room, because only the room limits the work and growth of commands like XREADGROUP.
 */
#include "base/limits.h"
#include "commands/executor/fork_notes.h"
#include "commands/large/uploads.h"
#include "commands/operations.h"
#include "commands/string/bitmap.h"

STATIC_CHECK(REPLY_SIZE_MAX - BATCH_COUNT_MAX * BATCH_EMPTY_REPLY_SIZE >= VALUE_SIZE_MAX,
             "the first value of a batch always fits");

static void check_guard(struct store *store, const struct command *command, struct reply *reply)
{
    map_select(&store->map, command->database);
    struct item room;
    const struct item *item = map_find(&store->map, command->key, &room);
    if (condition_holds(command, item, reply)) {
        reply->revision = item == NULL ? 0 : item->facts.modify;
    }
}

/* `bytes` has the command as it is encoded in the batch. */
static void execute(struct store *store, const struct command *command, struct slice bytes,
                    struct reply *reply)
{
    const struct fork_mark before = fork_mark(store);
    if (command->operation == OPERATION_GUARD) {
        check_guard(store, command, reply);
    } else if (operation_is_write(command->operation)) {
        executor_write(store, command, reply);
    } else {
        operation_read(store, command, reply);
    }
    fork_note(store, &before, bytes, reply);
}

void batch_add_reply(struct buf *replies, const struct reply *reply)
{
    buf_put_u32(replies, (uint32_t)(BATCH_EMPTY_REPLY_SIZE - 4 + reply->data.size));
    reply_encode(reply, replies);
}

uint64_t batch_skip(const struct command *guard, struct reader *commands, struct buf *replies)
{
    uint64_t count = 0;
    for (; count < (uint64_t)guard->number && commands->left > 0; count++) {
        (void)reader_sized(commands);
        if (replies != NULL) {
            batch_add_reply(replies, &(struct reply){.status = KV_ERR_CONDITION});
        }
    }
    return count;
}

/* Counts results for the reply to a batch with a session. */
struct tally {
    uint64_t succeeded;
    bool something_executed; /* A command other than a guard was executed. */
    bool guard_failed;
    uint64_t guard_revision; /* present revision of the key whose guard failed first */
};

static void tally_add(struct tally *tally, enum operation operation, const struct reply *reply)
{
    bool is_guard = operation == OPERATION_GUARD;
    tally->succeeded += reply->status == 0;
    tally->something_executed = tally->something_executed || !is_guard;
    if (is_guard && reply->status != 0 && !tally->guard_failed) {
        tally->guard_failed = true;
        tally->guard_revision = reply->revision;
    }
}

static void tally_reply(const struct tally *tally, uint64_t applied, struct reply *reply)
{
    bool refused = tally->guard_failed && !tally->something_executed;
    *reply = (struct reply){
        .status = refused ? KV_ERR_CONDITION : 0,
        .revision = refused ? tally->guard_revision : applied,
        .count = refused ? 0 : tally->succeeded,
    };
}

/* ---- limits ---- */

enum { WORK_REPLY_BYTE = 4 }; /* of a reply that was built in vain */

/* Released versions have limited the batches of their entries less, and a fork must limit its
 * commands as the entry with its effects will. */
static bool has_released_limits(const struct store *store, const struct command *batch)
{
    return batch->operation == OPERATION_BATCH && !executor_has_work_limit(store) &&
           (!executor_has_budget(store) || store->notes != NULL);
}

static uint64_t shared_work(const struct store *store, const struct command *batch, bool is_alone)
{
    if (has_released_limits(store, batch)) {
        return is_alone && store->notes == NULL ? UINT64_MAX : WORK_SHARED_MAX;
    }
    if (is_alone || (executor_has_work_limit(store) && (batch->options & OPTION_PARTLY) == 0)) {
        return executor_single_work(store);
    }
    const bool is_transaction =
        batch->operation == OPERATION_BATCH && (batch->options & OPTION_PARTLY) == 0;
    return is_transaction ? WORK_TRANSACTION_MAX : WORK_SHARED_MAX;
}

static uint64_t noted_work_max(const struct store *store, const struct command *batch)
{
    if (has_released_limits(store, batch)) {
        return UINT64_MAX;
    }
    if ((batch->options & OPTION_PARTLY) != 0) {
        return WORK_SHARED_MAX;
    }
    return executor_has_work_limit(store) ? store->budget.work_max : WORK_TRANSACTION_MAX;
}

/* In a JOIN without a budget, only the work of BITOP is limited. */
static uint64_t own_work(const struct store *store, const struct command *command)
{
    const bool is_unlimited =
        store->is_joined && !executor_has_budget(store) && !command_is_bitop(command);
    return is_unlimited ? UINT64_MAX : WORK_OWN_MAX;
}

/* Whether the batch ends before this command, because the command was rejected only for sharing the
 * reply or a budget with others. `one` is its reply. */
static bool ends_early(const struct command *batch, const struct reply *one, bool is_alone)
{
    return (batch->options & OPTION_PARTLY) != 0 && !is_alone &&
           (one->status == KV_ERR_REPLY_TOO_LARGE || one->status == KV_ERR_TOO_MUCH_WORK ||
            reply_lacks_memory(one));
}

/* Whether the reply to this command becomes that of the whole batch. Either nothing was executed
 * before it, or the caller undoes that. */
static bool fails_batch(const struct store *store, const struct reply *one)
{
    const bool has_savepoint = store->map.keeps_old_root;
    return store->notes == NULL &&
           (reply_lacks_memory(one) || (one->status == KV_ERR_TOO_MUCH_WORK && has_savepoint));
}

/* ---- the batch ---- */

void batch_execute(struct store *store, const struct command *batch, struct reply *reply)
{
    const bool discards = store->budget.replies == REPLIES_DISCARDED;
    size_t room = discards ? INT32_MAX : store->room;
    uint64_t left = reader_count_sized(reader_of(batch->commands));
    if (left * BATCH_EMPTY_REPLY_SIZE > room) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    if ((batch->options & OPTION_UPLOADED) != 0 &&
        !uploads_are_complete(&store->map, batch->commands)) {
        reply->status = KV_ERR_UPLOAD_GONE;
        return;
    }
    buf_clear(&store->replies);
    buf_shrink(&store->replies, FRAME_SIZE_MAX);
    struct reader commands = reader_of(batch->commands);
    struct command command;
    struct tally tally = {0};
    struct buf *replies = batch->session == 0 && !discards ? &store->replies : NULL;
    const bool is_alone = left == 1;
    const uint64_t noted_max = noted_work_max(store, batch);
    store->work.noted = 0;
    store->work.shared = shared_work(store, batch, is_alone);
    for (const uint8_t *from = commands.at; command_next(&commands, &command); from = commands.at) {
        struct reply one = {0};
        store->room = room - store->replies.size - left * BATCH_EMPTY_REPLY_SIZE;
        store->work.own = own_work(store, &command);
        if (store->work.noted > noted_max && command_is_call(command.operation)) {
            one.status = KV_ERR_TOO_MUCH_WORK;
        } else {
            execute(store, &command, slice_of(from, (size_t)(commands.at - from)), &one);
        }
        if (one.status != 0) {
            if (ends_early(batch, &one, is_alone)) {
                break;
            }
            if (fails_batch(store, &one)) {
                *reply = one;
                return;
            }
            if (one.status == KV_ERR_REPLY_TOO_LARGE && command_is_call(command.operation)) {
                work_budget_note(&store->work, store->room * WORK_REPLY_BYTE);
            }
        }
        tally_add(&tally, command.operation, &one);
        if (replies != NULL) {
            batch_add_reply(replies, &one);
        } else if (executor_has_budget(store) && !discards) {
            room -= BATCH_EMPTY_REPLY_SIZE + one.data.size;
        }
        const bool fails = command.operation == OPERATION_GUARD && one.status != 0;
        const uint64_t count = 1 + (fails ? batch_skip(&command, &commands, replies) : 0);
        reply->count += count;
        left -= count;
    }
    CHECK(store->replies.size <= room);
    if (batch->session != 0) {
        tally_reply(&tally, store->map.applied, reply);
        return;
    }
    reply->revision = store->map.applied;
    reply->data = buf_slice(&store->replies);
}

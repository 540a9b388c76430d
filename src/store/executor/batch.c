/*
 * Executes the commands of a batch in order. Each sees the effects of those before it. The reply to
 * the batch contains all of their replies:
 *
 *     for each command: size u32 │ the reply as reply_encode writes it
 *
 * The whole reply is limited to store->room bytes. A command whose reply does not fit must not be
 * executed. So each command first gets its own limit: the remaining room, minus an empty reply for
 * each command after it. Work and memory are limited too: see executor.h.
 *
 * If the reply may be streamed, each command gets the whole room instead. Once a command exceeds it
 * or the replies have filled it, the rest of the batch becomes a continuation (continuation.h).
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
 *
 * With OPTION_RETURN, the first reply to a batch with a session has all replies. A retry gets
 * KV_ERR_RESULT_GONE. A failed guard gives KV_ERR_CONDITION as above, so that a retry can tell.
 */
#include "base/amounts.h"
#include "base/limits.h"
#include "base/prefault.h"
#include "store/commands/call.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/continuation.h"
#include "store/executor/fork_notes.h"
#include "store/executor/prefetch.h"
#include "store/feature.h"
#include "store/large_values/uploads.h"
#include "store/records/follow.h"
#include "store/slots/ownership.h"
#include "store/values/tombstones.h"

STATIC_CHECK(REPLY_SIZE_MAX - BATCH_COUNT_MAX * BATCH_EMPTY_REPLY_SIZE >= VALUE_SIZE_MAX,
             "the first value of a batch always fits");

/* A fork does not log its guards, so there a guard must not start keeping tombstones. */
static bool has_tombstone(struct store *store, const struct command *guard)
{
    const bool has = tombstones_have(&store->map, guard->database, guard->key,
                                     (uint64_t)guard->last, guard->has_expected);
    if (store->notes == NULL) {
        tombstones_keep(&store->map);
    }
    return has;
}

static void check_guard(struct store *store, const struct command *command, struct reply *reply)
{
    if (!shard_admits(store, command, reply)) {
        return;
    }
    map_select(&store->map, command->database);
    struct item room;
    const struct item *item = map_find(&store->map, command->key, &room);
    reply->revision = item == NULL ? 0 : item->facts.modify;
    if (command->last != 0 && has_tombstone(store, command)) {
        reply->status = KV_ERR_CONDITION;
    } else if (condition_holds(command, item, reply) && store->effects != NULL) {
        features_effects()->note_guard(store->effects, command);
    }
}

static inline void dispatch(struct store *store, const struct command *command, struct reply *reply)
{
    if (command->operation == OPERATION_GUARD) {
        check_guard(store, command, reply);
    } else if (operation_is_write(command->operation)) {
        executor_write(store, command, reply);
    } else {
        operation_read(store, command, reply);
    }
}

void executor_one(struct store *store, const struct command *command, struct reply *reply)
{
    dispatch(store, command, reply);
}

static inline void add_reply(struct buf *replies, const struct reply *reply)
{
    buf_put_u32(replies, (uint32_t)(BATCH_EMPTY_REPLY_SIZE - 4 + reply->data.size));
    buf_prefault(replies, reply->data.size);
    reply_encode(reply, replies);
}

void batch_add_reply(struct buf *replies, const struct reply *reply)
{
    add_reply(replies, reply);
}

uint64_t batch_skip(const struct command *guard, struct command_iterator *commands,
                    struct buf *replies)
{
    uint64_t count = 0;
    struct slice skipped;
    for (; count < (uint64_t)guard->number && command_next_encoded(commands, &skipped); count++) {
        if (replies != NULL) {
            batch_add_reply(replies, &(struct reply){.status = KV_ERR_CONDITION});
        }
    }
    return count;
}

static bool has_replies(const struct command *batch)
{
    return batch->session == 0 || (batch->options & OPTION_RETURN) != 0;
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

static bool tally_is_refused(const struct tally *tally)
{
    return tally->guard_failed && !tally->something_executed;
}

static void tally_reply(const struct tally *tally, uint64_t applied, struct reply *reply)
{
    const bool refused = tally_is_refused(tally);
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
    if (executor_has_work_limit(store)) {
        return least(store->budget.work_max, WORK_SHARED_MAX);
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
    const bool is_unlimited = store->is_joined && !executor_has_budget(store) &&
                              !command_has_trait(command, LIMITS_OWN_WORK);
    return is_unlimited ? UINT64_MAX : WORK_OWN_MAX;
}

/* ---- the batch ---- */

enum { SMALL_REPLY_SIZE = 64 };

/* A batch that is being executed. */
struct run {
    struct store *store;
    const struct command *batch;
    struct command_iterator commands; /* those that are not executed yet */
    uint64_t left;                    /* their number */
    size_t room;                      /* for all replies */
    uint64_t noted_max;
    bool is_alone;
    bool may_end_early;
    enum reply_mode mode;            /* REPLIES_DISCARDED after a continuation has taken over */
    struct reply_recorder *recorder; /* keeps the replies from then on; or NULL */
    struct tally tally;
};

/* Whether the reply to this command becomes that of the whole batch. Either nothing was executed
 * before it, or the caller undoes that. */
static bool fails_batch(const struct store *store, const struct reply *one)
{
    const bool is_limit = one->status == KV_ERR_TOO_MUCH_WORK ||
                          (one->status == KV_ERR_REPLY_TOO_LARGE && executor_has_work_limit(store));
    return store->notes == NULL && (reply_lacks_memory(one) || (is_limit && store->can_undo));
}

/* Whether noted work stops this command. A pipeline must not end within a request such as MSET. */
static bool may_refuse(const struct run *run, const struct command *command)
{
    return command_is_call(command->operation) ||
           (executor_has_work_limit(run->store) && run->store->notes == NULL &&
            !run->may_end_early && command->operation != OPERATION_GUARD);
}

/* `bytes` has the command as it is encoded in the batch. */
static inline void execute(const struct run *run, const struct command *command, struct slice bytes,
                           struct reply *reply)
{
    struct store *store = run->store;
    store->work.own = own_work(store, command);
    const bool is_too_much = store->work.noted > run->noted_max && may_refuse(run, command);
    /* A session stores its replies, so they must be the same in all versions. */
    if (is_too_much || (follow_refuses_read(store, command) && run->batch->session == 0)) {
        reply->status = is_too_much ? KV_ERR_TOO_MUCH_WORK : KV_ERR_INCOMPLETE;
        if (recorder_copies(run->recorder) != NULL) {
            add_reply(recorder_copies(run->recorder), reply);
        }
        return;
    }
    if (run->mode == REPLIES_DISCARDED) {
        recorder_execute(run->recorder, store, command, reply);
        return;
    }
    if (run->mode == REPLIES_BOUNDED) {
        store->room = run->room - store->replies.size - run->left * BATCH_EMPTY_REPLY_SIZE;
    } else if (store->replies.size > run->room && command->operation != OPERATION_GUARD) {
        reply->status = KV_ERR_REPLY_TOO_LARGE; /* EXEC needs its guards' replies immediately. */
        return;
    }
    const struct fork_mark before = fork_mark(store, command);
    dispatch(store, command, reply);
    fork_note(store, &before, command, bytes, reply);
}

/* A continuation takes over at a reply that is too large. If even that has no room, a batch that
 * only reads fails. */
static bool ends_if_too_large(const struct run *run)
{
    return run->mode == REPLIES_STREAMED ||
           (run->recorder != NULL && run->batch->operation == OPERATION_READ_BATCH);
}

/* Executes commands until one ends the batch or needs a continuation, and returns its reply. That
 * command remains in run->commands. */
static struct reply execute_all(struct run *run)
{
    struct store *store = run->store;
    const bool discards = run->mode == REPLIES_DISCARDED;
    struct buf *replies = has_replies(run->batch) && !discards ? &store->replies : NULL;
    struct command command;
    const bool prefetches =
        command_iterator_rest(&run->commands).size > PREFETCH_SHORT_BATCH_SIZE &&
        prefetch_is_useful(&store->map);
    size_t prefetched = 0;
    for (struct slice from = command_iterator_rest(&run->commands);
         command_next(&run->commands, &command); from = command_iterator_rest(&run->commands)) {
        const struct slice bytes =
            slice_of(from.data, from.size - command_iterator_rest(&run->commands).size);
        struct reply one = {0};
        if (prefetches && prefetched-- == 0) {
            prefetched = prefetch_batch(&store->map, from) - 1;
        }
        execute(run, &command, bytes, &one);
        if (store->has_met_limit && !run->may_end_early && !run->is_alone) {
            return (struct reply){.status = KV_ERR_VALUE_TOO_LARGE};
        }
        if (one.status != 0) {
            const bool ends_at_limit =
                run->may_end_early || (run->is_alone && store->budget.replies == REPLIES_STREAMED);
            if ((ends_at_limit && reply_exceeds_limit(&one)) || fails_batch(store, &one) ||
                (ends_if_too_large(run) && one.status == KV_ERR_REPLY_TOO_LARGE)) {
                run->commands = command_iterator_of_batch(from);
                return one;
            }
            if (one.status == KV_ERR_REPLY_TOO_LARGE && command_is_call(command.operation)) {
                note_work(store, store->room * WORK_REPLY_BYTE);
            }
        }
        if (run->batch->session != 0) {
            tally_add(&run->tally, command.operation, &one);
        }
        if (replies != NULL) {
            add_reply(replies, &one);
        } else if (!discards) {
            run->room -= executor_has_budget(store) ? BATCH_EMPTY_REPLY_SIZE + one.data.size : 0;
        }
        if (command.operation == OPERATION_GUARD && one.status != 0) {
            run->left -= batch_skip(&command, &run->commands,
                                    discards ? recorder_copies(run->recorder) : replies);
        }
        run->left--;
    }
    return (struct reply){0};
}

/* Executes the remaining commands, and leaves all replies to a continuation. */
static void continue_batch(struct run *run, struct reply *reply)
{
    const bool is_logged = run->batch->operation == OPERATION_BATCH;
    run->recorder = recorder_new(run->store, command_iterator_rest(&run->commands), is_logged);
    run->mode = REPLIES_DISCARDED;
    run->noted_max = is_logged ? run->noted_max : UINT64_MAX;
    const struct reply failure = execute_all(run);
    if (failure.status != 0) {
        *reply = failure;
    }
    recorder_finish(run->recorder, run->store, reply);
}

static struct run begin(struct store *store, const struct command *batch)
{
    struct run run = {.store = store,
                      .batch = batch,
                      .commands = command_iterator_of_batch(batch->commands),
                      .room = store->room,
                      .noted_max = noted_work_max(store, batch)};
    run.left = command_batch_count(batch->commands);
    run.is_alone = run.left == 1;
    run.may_end_early = (batch->options & OPTION_PARTLY) != 0 && !run.is_alone;
    run.mode = run.may_end_early ? REPLIES_BOUNDED : store->budget.replies;
    store->work.noted = 0;
    store->work.shared = shared_work(store, batch, run.is_alone);
    if (!run.is_alone && !run.may_end_early) {
        note_new_work(store, run.left * WORK_COMMAND);
    }
    const bool is_logged = batch->operation == OPERATION_BATCH;
    if (run.mode == REPLIES_STREAMED) {
        /* The room of a log entry is fixed, because its work depends on it. */
        run.room = is_logged ? run.room + run.left * SMALL_REPLY_SIZE : run.room / 4;
    }
    if (!is_logged || run.may_end_early) {
        return run;
    }
    if (executor_has_work_limit(store) && !store->can_undo && store->notes == NULL &&
        !run.is_alone) {
        /* A few light commands cannot take long, and must not stop halfway. */
        store->work.shared = UINT64_MAX;
        run.noted_max = UINT64_MAX;
    }
    return run;
}

void batch_execute(struct store *store, const struct command *batch, struct reply *reply)
{
    if (!shard_admits_batch(store, batch, reply)) {
        return;
    }
    struct run run = begin(store, batch);
    const uint64_t count = run.left;
    if (run.mode == REPLIES_BOUNDED && count * BATCH_EMPTY_REPLY_SIZE > run.room) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    if ((batch->options & OPTION_UPLOADED) != 0 &&
        !uploads_are_complete(&store->map, batch->commands)) {
        reply->status = KV_ERR_UPLOAD_GONE;
        return;
    }
    buf_reset(&store->replies, FRAME_SIZE_MAX);
    const struct reply last = execute_all(&run);
    CHECK(run.mode != REPLIES_BOUNDED || store->replies.size <= run.room);
    if (run.mode == REPLIES_STREAMED && executor_must_continue(store, &last)) {
        reply->count = count;
        continue_batch(&run, reply);
    } else if (last.status != 0 && !run.may_end_early) {
        *reply = last;
    } else if (!has_replies(batch) || tally_is_refused(&run.tally)) {
        tally_reply(&run.tally, store->map.revision, reply);
    } else {
        reply->count = count - run.left;
        reply->revision = store->map.revision;
        reply->data = buf_slice(&store->replies);
    }
}

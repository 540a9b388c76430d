/* Commands that are too large for one log entry, but are applied as one step. */
#include "store/commands/operations.h"
#include "store/kv/state.h"

#include "base/mutation.h"
#include "store/commands/check.h"
#include "store/encoding/command_row.h"
#include "store/large_values/uploads.h"

/* ---- series ---- */

/*
 * A series: several BATCH entries whose commands are applied as one step. The leader logs one when
 * the effects of a script do not fit into one entry.
 *
 *     BATCH, CONTINUED │ BATCH, CONTINUES and CONTINUED │ BATCH, CONTINUES
 *     kept               kept                             all are executed, in order
 *
 * The entries follow each other without a gap. If the leader dies before it has logged the last
 * one, the first entry of the next leader ends the series: what was kept is forgotten, and has no
 * effect. Kept commands are not part of the digest and of snapshots. Instead no snapshot is taken
 * within a series, so a server that restarts reads all of its entries again.
 *
 * Uploads could carry the same effects, but a series needs no round trip for each part.
 */

bool kv_is_in_series(const struct kv *kv)
{
    return kv->series.size > 0;
}

void series_end(struct kv *kv)
{
    if (kv->series.size > 0 && kv->series_index != kv->store.index) {
        buf_done(&kv->series);
    }
}

static void keep(struct kv *kv, const struct command *batch, struct reply *reply)
{
    if (batch->commands.size > SERIES_SIZE_MAX - kv->series.size) {
        reply->status = KV_ERR_TOO_MUCH_WORK;
        return;
    }
    buf_put_sized(&kv->series, batch->commands);
    kv->series_index = kv->store.index;
    reply->revision = kv->store.map.revision;
}

/* Executes what was kept. The limits of a batch hold for each one by itself. */
static void execute_kept(struct kv *kv)
{
    struct reader batches = reader_of(buf_slice(&kv->series));
    const size_t room = kv->store.room;
    while (batches.left > 0) {
        const struct command batch = command_batch(reader_sized(&batches), true);
        struct reply unused = {0};
        batch_execute(&kv->store, &batch, &unused);
        kv->store.room = room;
    }
}

void series_execute(struct kv *kv, const struct command *batch, struct reply *reply)
{
    const bool continues = (batch->options & OPTION_CONTINUES) != 0;
    const bool is_kept = (batch->options & OPTION_CONTINUED) != 0;
    if (MUTATION(series_in_parts)) {
        batch_execute(&kv->store, batch, reply);
    } else if (continues != (kv->series.size > 0)) {
        reply->status = KV_ERR_INVALID; /* series_end forgets what was kept. */
    } else if (is_kept) {
        keep(kv, batch, reply);
    } else {
        execute_kept(kv);
        batch_execute(&kv->store, batch, reply);
        buf_done(&kv->series);
    }
}

/* ---- joins ---- */

/*
 * JOIN: executes commands that were logged in parts (store/large_values/uploads.h) as one step.
 * They are a client's request or transaction, or the effects of a script. Either all are executed,
 * or none.
 */

static int check_one(struct map *map, struct slice bytes)
{
    struct command command;
    int err = command_decode(bytes, &command);
    if (err == 0) {
        err = command_check_large(&command);
    }
    if (err != 0) {
        return err;
    }
    const bool is_for_map = operation_is_batch(command.operation) ||
                            operation_row(command.operation)->native.execute != NULL;
    if (!is_for_map || !operation_is_write(command.operation) || command.session != 0) {
        return KV_ERR_INVALID;
    }
    return uploads_are_complete(map, command.commands) ? 0 : KV_ERR_UPLOAD_GONE;
}

static void execute_one(struct store *store, struct slice bytes, size_t room,
                        struct reply *ret_reply)
{
    struct command command;
    CHECK(command_decode(bytes, &command) == 0);
    *ret_reply = (struct reply){0};
    store->room = room;
    store->reads_may_lend = (command.options & OPTION_LARGE) != 0;
    executor_run(store, &command, ret_reply);
}

void join_execute(struct store *store, const struct command *join, struct reply *reply)
{
    const struct upload upload = upload_decode(join->value);
    struct buf bytes = {0};
    int err = upload_read(&store->map, &upload, &bytes) ? 0 : KV_ERR_UPLOAD_GONE;
    /* The upload is kept if there may be a retry, so its size is added to the budget instead: after
     * a cache has made room, or when the client's server can stream the reply. */
    const bool is_bounded =
        executor_has_work_limit(store) && store->budget.replies == REPLIES_BOUNDED;
    const bool may_retry = store->budget.evictable > 0 || is_bounded;
    if (may_retry) {
        store->budget.weight_max += upload.size;
    } else {
        (void)upload_remove(&store->map, &upload);
    }
    struct joined_commands all = joined_commands_of(join, buf_slice(&bytes));
    struct slice one;
    for (struct joined_commands unchecked = all;
         err == 0 && joined_commands_next(&unchecked, &one);) {
        err = check_one(&store->map, one);
    }
    reply->status = err;
    const size_t room =
        (join->options & OPTION_EFFECTS) != 0 || store->budget.replies == REPLIES_STREAMED
            ? REPLY_SIZE_MAX
            : executor_large_room(store, upload.size);
    store->is_joined = true;
    while (err == 0 && joined_commands_next(&all, &one)) {
        execute_one(store, one, room, reply);
    }
    store->is_joined = false;
    if (may_retry && reply->status != KV_ERR_BUSY &&
        !(is_bounded && reply->status == KV_ERR_REPLY_TOO_LARGE)) {
        (void)upload_remove(&store->map, &upload);
    }
    buf_done(&bytes);
}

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
#include "store/commands/operations.h"
#include "store/kv/state.h"

#include "base/mutation.h"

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

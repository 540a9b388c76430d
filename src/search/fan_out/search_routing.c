/* With shards, a search and a change of an index involve all of them, so each is a request of its
 * own. submit.c hands it to src/shards. */
#include "cluster/interface/view.h"
#include "shards/redis_cluster/slot_report.h"
#include "shards/shards.h"
#include "shards/slot_check.h"
#include "store/slots/search_parts.h"

static bool watches(const struct redis_connection *redis)
{
    const struct front *front = redis->connection->front;
    return front->shards->is_sharded || slot_check_mode(front) != SLOT_CHECK_OFF;
}

/* A migration changes indexes in its transactions. Those of other clients cannot write then. */
static bool follows_source(const struct front *front)
{
    const struct kv *kv = view_keys(front->node);
    return kv != NULL && (kv_followed(kv) & FOLLOWED_REDIS) != 0;
}

static enum redis_taken before(struct handler_call *call)
{
    const bool changes = row_changes_catalog(call->row);
    if (!watches(call->redis) || (!changes && !call_searches_all_shards(call->row->number))) {
        return REDIS_NOT_HANDLED;
    }
    if (call->redis->mode == REDIS_MODE_MULTI && !(changes && follows_source(call->front)) &&
        slot_report_refuses(call, SLOT_SEARCH_TRANSACTION)) {
        return WITH_ERROR(REDIS_REJECTED, call->writer,
                          "ERR with shards, a transaction cannot %s: send the command on its own",
                          changes ? "change an index" : "search");
    }
    return pipeline_batch_is_empty(&call->redis->batch) ? REDIS_NOT_HANDLED : REDIS_NEXT_BATCH;
}

/* A change of an index ends its batch, so that later requests see it on this server. */
static void taken(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    if (call->front->shards->is_sharded && redis->request.form.count > 0 &&
        redis->request.form.row != NULL && row_changes_catalog(redis->request.form.row)) {
        redis->request.traits |= TRAIT_APPLIED_HERE;
        redis->batch.is_complete = true;
    }
}

const struct redis_hooks shard_search_hooks = {
    .watches = watches, .before = before, .taken = taken};

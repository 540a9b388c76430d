/*
 * Decides for each request whether this shard executes it, another one, or none. A refusal depends
 * only on slots and pins, never on shards, so a later split changes none.
 */
#include "shards/proxy/internal.h"
#include "shards/proxy/scope.h"

#include "redis/large_requests/large.h"

static bool is_here(const struct shards *shards, unsigned scope)
{
    return scope == SCOPE_ANY ||
           (scope_is_slot(scope) && scope_shard(shards, scope) == shards->number);
}

/* ---- transactions ---- */

/* Computes the slot each time, because a split or a change of the pins may follow WATCH. */
static unsigned watched_slot(const struct handler_call *call)
{
    uint8_t database;
    const struct slice key = watched_keys_newest(&call->redis->transaction.watched, &database);
    return slot_of_key(call->front->shards, database, key);
}

/* Adds a queued request to what the transaction uses. Returns whether that is still allowed. */
static bool add_queued(const struct handler_call *call, unsigned scope)
{
    struct redis_transaction *transaction = &call->redis->transaction;
    if (scope == SCOPE_ANY) {
        return true;
    }
    const bool is_watching = transaction->watched.count > 0;
    if (scope_is_slot(scope)) {
        const uint16_t slot = (uint16_t)(scope - 1);
        transaction->spans_slots |= (transaction->has_slot && slot != transaction->slot) ||
                                    (is_watching && slot != watched_slot(call));
        transaction->has_slot = true;
        transaction->slot = slot;
    } else {
        transaction->spans_slots = true;
    }
    transaction->has_strict_key = transaction->has_strict_key || is_watching ||
                                  redis_database(call->redis) != 0 ||
                                  redis_runs_script(call->row) ||
                                  !scope_is_loose(call->front->shards, call->row, call->request);
    return !transaction->spans_slots || !transaction->has_strict_key;
}

/* The same for WATCH and KV.FENCE, which may also come after queued requests. */
static bool add_watched(const struct handler_call *call, unsigned scope)
{
    struct redis_transaction *transaction = &call->redis->transaction;
    const uint16_t slot = (uint16_t)(scope - 1);
    if (transaction->spans_slots || (transaction->has_slot && slot != transaction->slot) ||
        (transaction->watched.count > 0 && slot != watched_slot(call))) {
        return false;
    }
    transaction->relayed_watch = transaction->watched.count > 0 ? transaction->relayed_watch : 0;
    return true;
}

static void route_exec(const struct handler_call *call)
{
    const struct redis_transaction *transaction = &call->redis->transaction;
    struct redis_request *record = &call->redis->request;
    record->scope = transaction->spans_slots ? SCOPE_KEYS : SCOPE_ANY;
    record->is_relayed = transaction->watched.count > 0 &&
                         (transaction->relayed_watch != 0 ||
                          !is_here(call->front->shards, scope_of_slot(watched_slot(call))));
}

/* ---- requests ---- */

static bool is_routed(const struct handler_call *call)
{
    switch (redis_id(call->row)) {
    case REDIS_SPUBLISH:
    case REDIS_KV_FENCE:
        return true;
    case REDIS_WATCH:
    case REDIS_SCRIPT_KILL:
    case REDIS_FUNCTION_KILL:
        return call->redis->mode != REDIS_MODE_MULTI;
    default:
        return redis_needs_store(call->row);
    }
}

/* Returns the batch that the next request joins. */
static const struct pipeline_batch *open_batch(const struct redis_connection *redis)
{
    return redis->mode == REDIS_MODE_MULTI ? &redis->transaction.queued : &redis->batch;
}

enum redis_taken proxy_route(const struct handler_call *call)
{
    const struct shards *shards = call->front->shards;
    struct redis_connection *redis = call->redis;
    const enum redis_id id = redis_id(call->row);
    if (id == REDIS_EXEC && (redis->transaction.queued.traits & TRAIT_ALL_KEYS) != 0) {
        (void)scope_refuses(SCOPE_CROSS_SLOT, call->writer); /* It was queued before the split. */
        return REDIS_REJECTED;
    }
    if (id == REDIS_EXEC) {
        route_exec(call);
    }
    if (!is_routed(call)) {
        return strcmp(call->row->name, "psync") != 0 && strcmp(call->row->name, "sync") != 0
                   ? REDIS_NOT_HANDLED
                   : WITH_ERROR(REDIS_REJECTED, call->writer,
                                "ERR a replica follows one shard: connect it to that shard's "
                                "direct port");
    }
    unsigned scope = scope_of(shards, call->row, call->request, redis_database(redis));
    if (scope < SCOPE_CROSS_SLOT &&
        !(id == REDIS_WATCH || id == REDIS_KV_FENCE
              ? add_watched(call, scope)
              : redis->mode != REDIS_MODE_MULTI || add_queued(call, scope))) {
        scope = SCOPE_CROSS_SLOT;
    }
    if (scope_refuses(scope, call->writer)) {
        return REDIS_REJECTED;
    }
    /* A request in a relayed batch is not translated: that would be wasted work, and would upload
     * its large values to this shard. */
    const bool is_whole = redis->request_text.size > redis->decoder.usual_max &&
                          scope_is_loose(shards, call->row, call->request);
    redis->request.scope = (uint16_t)scope;
    redis->request.is_relayed =
        !is_here(shards, scope) || (scope != SCOPE_ANY && redis_needs_store(call->row) &&
                                    (is_whole || (open_batch(redis)->traits & TRAIT_RELAYED) != 0));
    if (redis->request.is_relayed && redis->uploads != NULL && redis->uploads->places.size > 0) {
        return WITH_ERROR(REDIS_REJECTED, call->writer,
                          "TRYAGAIN the key has moved to another shard during the request");
    }
    return REDIS_NOT_HANDLED;
}

/* A request such as KEYS may wait so long that the first split overtakes it. It names no key, so
 * the store would not refuse it, and the reply would lack the new shard. */
bool proxy_may_use_batch(struct client_connection *connection)
{
    struct shards *shards = connection->front->shards;
    struct pipeline_batch *batch = &redis_of(connection)->batch;
    const struct map *map = shards->is_sharded ? NULL : view_map(connection->front->node);
    if (map != NULL && map->shard.is_set) {
        shards_refresh(shards);
    }
    if (!route_forwards(connection) || shards->directory == NULL ||
        (batch->traits & TRAIT_RELAYED) != 0) {
        return true;
    }
    struct redis_request *requests = pipeline_batch_requests(batch);
    for (size_t i = batch->answered; i < pipeline_batch_count(batch);
         i += 1 + requests[i].queued_count) {
        if (requests[i].scope == SCOPE_UNKNOWN && requests[i].form.count > 0 &&
            requests[i].kind != REPLY_EXEC && scope_merge(requests[i].form.row) != MERGE_NONE) {
            requests[i].traits |= TRAIT_RELAYED;
            pipeline_batch_tidy(batch);
            return false;
        }
    }
    return true;
}

/* A large value is normally uploaded to this shard while it arrives. */
bool routes_need_whole(struct client_connection *connection, const struct resp_request *beginning)
{
    const struct shards *shards = connection->front->shards;
    const struct redis_connection *redis = redis_of(connection);
    const struct command_row *row =
        beginning->count == 0 ? NULL : redis_find(redis_index_of(connection->front), beginning);
    const size_t place = row == NULL ? 0 : (size_t)command_row_fixed_keys(row).first;
    if (place == 0 || place >= beginning->count || shards->directory == NULL ||
        redis->may_span_slots) {
        return false;
    }
    const struct slice key = beginning->arguments[place];
    const bool is_channel = (row->flags & ROW_PUBSUB) != 0;
    const unsigned slot =
        is_channel ? key_slot(key) : slot_of_key(shards, redis_database(redis), key);
    const bool is_foreign = !is_here(shards, scope_of_slot(slot));
    if (!route_forwards(connection)) {
        return is_foreign && slot == SLOT_OF_FIRST_SHARD;
    }
    const bool may_spread = redis->mode == REDIS_MODE_MULTI || scope_merge(row) != MERGE_NONE;
    return is_foreign || (!is_channel && ((open_batch(redis)->traits & TRAIT_RELAYED) != 0 ||
                                          (may_spread && pins_is_loose(&shards->pins, key))));
}

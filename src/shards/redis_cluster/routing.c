/*
 * Sends the clients of a sharded cluster to the shard that owns their keys, as Redis Cluster does.
 * At a client port that forwards, the proxy decides instead (shards/proxy/README.md).
 * The check comes before a request is queued or executed, so MOVED means that nothing happened.
 *
 * With the setting check-slots, a cluster without shards makes similar checks: slot_report.h.
 */
#include "redis/execute.h"
#include "redis/state/request_slots.h"
#include "shards/proxy/proxy.h"
#include "shards/redis_cluster/functions.h"
#include "shards/redis_cluster/moved.h"
#include "shards/redis_cluster/slot_report.h"
#include "shards/shards.h"
#include "shards/slot_check.h"
#include "store/slots/scope.h"

enum { OBSTACLE_WAIT_MS = 3000 };

/* ---- a shard that does not serve yet ---- */

static bool is_obstacle_over(struct client_connection *connection)
{
    const struct shards *shards = connection->front->shards;
    if (shards->obstacle == NULL || !shards->is_obstacle_brief) {
        return true;
    }
    redis_of(connection)->has_awaited_shard = redis_wait_is_due(connection);
    return redis_of(connection)->has_awaited_shard;
}

static enum redis_taken wait_or_refuse(const struct handler_call *call)
{
    static const struct redis_wait wait = {.is_over = is_obstacle_over, .end = redis_end_delay};
    const struct shards *shards = call->front->shards;
    if (shards->is_obstacle_brief && !call->redis->has_awaited_shard) {
        return redis_delay(call->connection, &wait, front_now_ms(call->front) + OBSTACLE_WAIT_MS);
    }
    return WITH_ERROR(REDIS_REJECTED, call->writer, "CLUSTERDOWN %s", shards->obstacle);
}

/* ---- keys ---- */

static enum redis_taken redirect(const struct handler_call *call, unsigned slot)
{
    if (slot == SLOT_OF_FIRST_SHARD && call->redis->guest == NULL) {
        if (call->front->shards->has_direct_port && !call->redis->may_span_slots) {
            return proxy_route(call); /* Cluster clients know no pins. */
        }
        return WITH_ERROR(REDIS_REJECTED, call->writer, "ERR the key is pinned to shard 0");
    }
    moved_put_error(call->connection, slot, call->writer);
    return REDIS_REJECTED;
}

static enum redis_taken check_keys(const struct handler_call *call)
{
    const struct shards *shards = call->front->shards;
    struct redis_connection *redis = call->redis;
    struct redis_transaction *transaction = &redis->transaction;
    struct request_slots slots;
    unsigned first = transaction->slot;
    bool has_slot = transaction->has_slot;
    bool spans = false;
    int foreign = -1;
    if (!shards->is_sharded || (redis->guest != NULL && guest_may_replay(redis))) {
        return REDIS_NOT_HANDLED;
    }
    if (route_forwards(call->connection) ||
        (transaction->relayed_watch != 0 && redis_id(call->row) == REDIS_EXEC)) {
        return proxy_route(call);
    }
    request_slots_begin(&slots, call->row, call->request, redis_database(redis), &shards->pins);
    for (unsigned slot; request_slots_next(&slots, &slot); has_slot = true) {
        first = has_slot ? first : slot;
        spans |= slot != first;
        if (foreign < 0 && shards->directory->owners[slot] != shards->number) {
            foreign = (int)slot;
        }
    }
    if (spans && !redis->may_span_slots) {
        return WITH_ERROR(REDIS_REJECTED, call->writer,
                          "CROSSSLOT Keys in request don't hash to the same slot");
    }
    if (foreign >= 0) {
        return redirect(call, (unsigned)foreign);
    }
    if (redis->mode == REDIS_MODE_MULTI) {
        transaction->has_slot = has_slot;
        transaction->slot = (uint16_t)first;
    }
    return REDIS_NOT_HANDLED;
}

/* ---- all requests ---- */

/* Whether the request must not be served by a shard with an obstacle. If MULTI were refused and the
 * obstacle ended, the rest of a pipelined transaction would run as single commands. */
static bool needs_shard(const struct command_row *row)
{
    if (redis_id(row) == REDIS_MULTI || redis_id(row) == REDIS_DISCARD) {
        return false;
    }
    return redis_needs_store(row) || (row->flags & ROW_PUBSUB) != 0 ||
           redis_id(row) == REDIS_KV_FENCE || strcmp(row->group, "transactions") == 0 ||
           strcmp(row->group, "cluster") == 0;
}

/* All shards share the users and settings, so `submit` sends a command that changes them to shard
 * 0. It cannot be part of a transaction or a pipeline batch, which this shard would execute. */
static enum redis_taken check_change(const struct handler_call *call)
{
    if (call->redis->mode == REDIS_MODE_MULTI && slot_report_refuses(call, SLOT_SHARED_CHANGE)) {
        return WITH_ERROR(REDIS_REJECTED, call->writer,
                          "ERR with shards, %s cannot change in a transaction: "
                          "send the command on its own",
                          row_changes_libraries(call->row) ? "functions" : "users and settings");
    }
    return pipeline_batch_is_empty(&call->redis->batch) ? REDIS_NOT_HANDLED : REDIS_NEXT_BATCH;
}

static enum redis_taken check_local(const struct handler_call *call)
{
    const struct shards *shards = call->front->shards;
    if (strcmp(call->row->group, "sentinel") == 0 && shards->is_sharded &&
        !route_forwards(call->connection)) {
        return WITH_ERROR(REDIS_REJECTED, call->writer,
                          shards->has_direct_port
                              ? "ERR with shards, Sentinel works only at the client port"
                              : "ERR with shards, Sentinel needs the setting direct-port-offset");
    }
    if (redis_id(call->row) == REDIS_SELECT && !route_forwards(call->connection) &&
        !request_may_select(shards->number, call->request, call->writer)) {
        return REDIS_REJECTED;
    }
    return shards->obstacle == NULL ? check_keys(call) : REDIS_NOT_HANDLED;
}

static enum redis_taken before(struct handler_call *call)
{
    const struct shards *shards = call->front->shards;
    if (!shards->is_sharded) {
        if (slot_check_mode(call->front) == SLOT_CHECK_OFF) {
            return REDIS_NOT_HANDLED;
        }
        if (slot_report_begin(call) == REDIS_REJECTED) {
            return REDIS_REJECTED;
        }
    }
    const enum redis_taken of_guest =
        call->redis->guest == NULL ? REDIS_NOT_HANDLED : guest_before(call);
    if (of_guest != REDIS_NOT_HANDLED) {
        return of_guest;
    }
    if (shards->obstacle != NULL && needs_shard(call->row)) {
        return wait_or_refuse(call);
    }
    if (!redis_needs_store(call->row)) {
        return check_local(call);
    }
    if ((call->row->flags & (ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS)) != 0 ||
        functions_are_shared(call, call->row)) {
        const enum redis_taken taken = check_change(call);
        /* Only shard 0 can take a dump that exceeds one log entry. */
        const bool is_dump =
            route_forwards(call->connection) && strcmp(call->row->name, "function|restore") == 0;
        return taken == REDIS_NOT_HANDLED && is_dump ? proxy_route(call) : taken;
    }
    return check_keys(call);
}

static bool watches(const struct redis_connection *redis)
{
    const struct front *front = redis->connection->front;
    return front->shards->is_sharded || slot_check_mode(front) != SLOT_CHECK_OFF;
}

static void taken(const struct handler_call *call)
{
    slot_report_taken(call);
    if (call->redis->guest != NULL) {
        guest_taken(call);
    }
    if (!call->redis->request.is_relayed) {
        functions_share(call);
    }
}

static bool submit(struct client_connection *connection, const struct request *request,
                   const struct command *command, struct slice bytes)
{
    const bool is_shared = request->waits_until_applied && command_changes_shared_items(command);
    if (is_shared) {
        shards_submit_change(connection->front->shards, request, bytes, connection->user);
    }
    return is_shared;
}

static struct send_buffer *link_to(struct front *front, unsigned shard, uint64_t *ret_link)
{
    return shards_send_buffer(front->shards, shard, ret_link);
}

static void reset(struct client_connection *connection)
{
    redis_of(connection)->may_span_slots = false;
    connection->is_direct = connection->is_at_direct_port;
    proxy_reset(connection);
}

static void closed(struct client_connection *connection)
{
    slot_report_closed(connection);
    proxy_closed(connection);
}

static void init(struct front *front)
{
    pubsub_of(front)->shards.link_to = link_to;
    front->redis->relaying = &proxy_relaying;
}

const struct redis_hooks shards_hooks = {
    .precedes = &client_limits_hooks,
    .init = init,
    .step = moved_step,
    .reset = reset,
    .closed = closed,
    .watches = watches,
    .before = before,
    .taken = taken,
    .may_use_batch = proxy_may_use_batch,
    .submit = submit,
    .redirect_batch = moved_redirect_batch,
};

/* ---- rows ---- */

static void cmd_spanslots(const struct handler_call *call)
{
    call->redis->may_span_slots = true;
    call->connection->is_direct = true;
    resp_status(call->writer, "OK");
}

static void cmd_allshards(const struct handler_call *call)
{
    if (view_level(call->front->node) < LEVEL_TUNNELS) {
        resp_error(call->writer, "ERR KV.ALLSHARDS needs `kvapp client upgrade finish`");
    } else if (call->connection->is_direct) {
        resp_error(call->writer,
                   "ERR this connection is limited to one shard: use the client port");
    } else {
        call->connection->wants_all_shards = true;
        resp_status(call->writer, "OK");
    }
}

static const struct command_row rows[] = {
    {.name = "kv.allshards",
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_NO_MULTI | ROW_ANY_TIME | ROW_FAST | ROW_NO_AUTH,
     .group = "connection",
     .since = "0.9",
     .complexity = "O(1)",
     .summary = "Serves the keys of all shards on this connection, even without a direct port",
     .redis = HANDLER(.execute = cmd_allshards)},
    {.name = "kv.spanslots",
     .arity = 1,
     .flags = ROW_NOSCRIPT | ROW_NO_MULTI | ROW_ANY_TIME | ROW_FAST,
     .group = "connection",
     .since = "0.8",
     .complexity = "O(1)",
     .summary = "Limits this connection to the server's shard, and lets requests span its slots",
     .redis = HANDLER(.execute = cmd_spanslots)},
};

static const struct command_rows routing_rows = COMMAND_ROWS(rows);
extern const struct command_rows redis_cluster_rows, redis_slot_report_rows;

const struct command_rows *const shards_front_rows[] = {&redis_cluster_rows, &routing_rows,
                                                        &redis_slot_report_rows, &guest_rows, NULL};

/*
 * KV.GUEST, with which a client's server gives a guest the state of that client's connection. It
 * takes effect in the order of the other requests, also within MULTI, and except for an inquiry
 * (inquiry.h) has no reply:
 *
 *     KV.GUEST order number [argument...]      `order` is an enum guest_order
 */
#include "shards/proxy/internal.h"

#include "base/memory.h"
#include "redis/state/resp/resp_client.h"

#include <inttypes.h>
#include <stdlib.h>

enum { FIRST_ARGUMENT = 3 };

void guest_order_put(struct buf *out, enum guest_order order, uint64_t number, size_t more_count)
{
    const struct resp_writer writer = {.out = out, .version = 2};
    request_begin(out, FIRST_ARGUMENT + more_count);
    request_add(out, slice_of_string("KV.GUEST"));
    put_number_string(&writer, order);
    put_number_string(&writer, number);
}

void guest_set_context(struct guest *guest, uint32_t context)
{
    struct redis_connection *redis = redis_of(guest->connection);
    redis->database = redis->transaction.database = context & CONTEXT_DATABASE;
    redis->version = (context & CONTEXT_RESP3) != 0 ? 3 : 2;
    redis->is_no_touch = (context & CONTEXT_NO_TOUCH) != 0;
    guest->connection->console.is_active = (context & CONTEXT_CONSOLE) != 0;
    if ((context & CONTEXT_TRACKED) != 0) {
        struct tracking_client *client = tracking_on(redis);
        client->is_opt_in = (context & CONTEXT_OPT_IN) != 0;
        client->is_no_loop = (context & CONTEXT_NO_LOOP) != 0;
    }
    if (redis->tracking != NULL) {
        redis->tracking->ignores_reads = (context & CONTEXT_TRACKED) == 0;
    }
}

static void push(struct redis_connection *redis, const char *text)
{
    pubsub_send(pubsub_client_of(redis), slice_of_string(text));
}

static void subscribe(struct redis_connection *redis, enum channel_kind kind, struct slice name,
                      bool is_subscribed)
{
    struct subscriptions *subscriptions = &pubsub_of(redis->connection->front)->subscriptions;
    struct pubsub_client *client = pubsub_client_of(redis);
    if (is_subscribed) {
        subscriptions_add(subscriptions, &client->subscriber, kind, name);
        pubsub_confirm(client);
    } else {
        subscriptions_remove(subscriptions, &client->subscriber, kind, name);
    }
    node_wake(redis->connection->front->node);
}

static void broadcast(struct redis_connection *redis, bool is_no_loop, const struct slice *prefixes,
                      size_t count)
{
    if (count > 0 || (redis->tracking != NULL && redis->tracking->is_broadcast)) {
        tracking_off(redis);
    }
    if (count > 0) {
        struct tracking_client *client = tracking_on(redis);
        struct slice *copy = memory_new(count, sizeof *copy);
        memcpy(copy, prefixes, count * sizeof *copy);
        client->is_broadcast = true;
        client->is_no_loop = is_no_loop;
        tracked_prefixes_add(&tracking_of(redis->connection->front)->prefixes, &client->prefixes,
                             client, copy, count);
        free(copy);
    }
}

/* Returns false if the order is malformed. */
static bool obey(const struct handler_call *call, uint64_t order, uint64_t number)
{
    struct redis_connection *redis = call->redis;
    const struct slice *arguments = call->request->arguments + FIRST_ARGUMENT;
    const size_t count = call->request->count - FIRST_ARGUMENT;
    if (order == GUEST_CONTEXT && (number & CONTEXT_DATABASE) < DATABASES) {
        guest_set_context(redis->guest, (uint32_t)number);
    } else if (order == GUEST_SCRIPT && count == 1 && call->front->redis->scripting != NULL) {
        call->front->redis->scripting->add(call->front, arguments[0]);
    } else if (order == GUEST_FENCE && count == 2 && arguments[0].size == 1 &&
               arguments[0].data[0] < DATABASES) {
        if (number != tunnel_watch_revision(redis->guest->node.hash)) {
            watched_keys_add(&redis->transaction.watched, arguments[0].data[0], arguments[1],
                             number);
        }
    } else if (order == GUEST_UNWATCH) {
        watched_keys_clear(&redis->transaction.watched);
        redis->transaction.has_failed_watch = false;
    } else if ((order == GUEST_SUBSCRIBE || order == GUEST_UNSUBSCRIBE) && count == 1 &&
               number < CHANNEL_KINDS) {
        subscribe(redis, (enum channel_kind)number, arguments[0], order == GUEST_SUBSCRIBE);
    } else if (order == GUEST_BROADCAST) {
        broadcast(redis, number != 0, arguments, count);
    } else if (order == GUEST_SYNC) {
        push(redis, GUEST_SYNCED);
    } else {
        return false;
    }
    return true;
}

/* ---- hooks ---- */

enum redis_taken guest_before(const struct handler_call *call)
{
    const enum redis_id id = redis_id(call->row);
    if ((id == REDIS_EVALSHA || id == REDIS_EVALSHA_RO) &&
        call->front->redis->scripting->find(call->front, call->request->arguments[1]).data ==
            NULL) {
        push(call->redis, GUEST_LACKS_SCRIPT);
    }
    if (id != REDIS_KV_GUEST) {
        return REDIS_NOT_HANDLED;
    }
    uint64_t order;
    uint64_t number;
    const bool is_valid = redis_parse_number(call->request->arguments[1], &order) &&
                          redis_parse_number(call->request->arguments[2], &number);
    if (is_valid && order == GUEST_INQUIRY && call->request->count == FIRST_ARGUMENT + 1) {
        call->redis->request.is_uncounted = true;
        return inquiry_take(call, call->request->arguments[FIRST_ARGUMENT]);
    }
    if (!is_valid || !obey(call, order, number)) {
        return WITH_ERROR(REDIS_REJECTED, call->writer, "ERR syntax error");
    }
    call->redis->guest->control_count++;
    call->redis->reply_skip = 1;
    call->redis->request.is_uncounted = true;
    call->redis->request_text = slice_of(NULL, 0); /* It must not affect where the batch ends. */
    return REDIS_TAKEN;
}

void guest_taken(const struct handler_call *call)
{
    if (!call->redis->request.is_rejected) {
        return;
    }
    if (call->row == NULL || redis_id(call->row) == REDIS_KV_GUEST) {
        /* Its error would be taken for the reply to the next request. */
        call->redis->is_ending = true;
        connection_abort(call->connection);
    } else if (guest_may_replay(call->redis)) {
        buf_clear(call->writer->out);
        redis_error_of(KV_ERR_OUTCOME_UNKNOWN, NULL, call->writer);
    }
}

void guest_put_moved(const struct redis_connection *redis, const struct resp_writer *writer)
{
    resp_error(writer, GUEST_MOVED, redis->guest->round.id);
}

static const struct command_row rows[] = {
    {.name = "kv.guest",
     .arity = -FIRST_ARGUMENT,
     .flags =
         ROW_NOSCRIPT | ROW_NO_AUTH | ROW_ANY_TIME | ROW_FAST | ROW_ALLOW_BUSY | ROW_SKIP_SLOWLOG,
     .group = "connection",
     .since = "0.9",
     .complexity = "O(N), N arguments",
     .summary = "Passes a connection's state to another shard; only servers send it",
     .syntax = "order:integer number:integer [argument...]",
     .redis = HANDLER(.refusal = "only servers send KV.GUEST", .id = REDIS_KV_GUEST)},
};

const struct command_rows guest_rows = COMMAND_ROWS(rows);

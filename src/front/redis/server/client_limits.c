/*
 * Closes the connections of clients that are beyond one of Redis's limits:
 *
 *     timeout                     no request for so long; who waits, subscribes or monitors stays
 *     client-output-buffer-limit  unread replies; pubsub.c checks the messages of subscribers
 *     maxmemory-clients           the buffers of all clients together; the largest ones go first
 */
#include "front/front.h"
#include "front/redis/execute.h"
#include "node/node.h"

enum { CHECK_MS = 100 };

static bool is_idle(const struct client_connection *connection, uint64_t now_us)
{
    const struct redis_connection *redis = redis_of(connection);
    char letters[FEATURES_MAX];
    const uint64_t timeout_ms = connection->node->options.client_timeout_ms;
    return timeout_ms != 0 && now_us - redis->active_us >= timeout_ms * 1000 &&
           redis->wait == NULL && features_listened(redis, letters) == 0;
}

static size_t buffers_size(const struct redis_connection *redis)
{
    return send_buffer_size(&redis->connection->out) + redis->received.size +
           redis->transaction.queued.commands.size + redis->transaction.queued.bytes.size;
}

static void cut(struct client_connection *connection, const char *parameter)
{
    char address[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, address);
    TRACE(&connection->node->trace, TRACE_WARN,
          "closing the connection of %s, whose buffers are beyond %s", address, parameter);
    connection_abort(connection);
}

/* Checks the limits of each client. Returns the largest one if all together have too much. */
static struct client_connection *check_all(struct kvapp_node *node)
{
    const struct kept_parameters *kept = &node->front->redis->kept;
    const struct list *connections = &node->front->connections;
    struct client_connection *largest = NULL;
    uint64_t size = 0;
    for (struct list *at = connections->next; at != connections; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        if (connection->protocol != &redis_protocol || connection->stream == NULL ||
            connection->closing) {
            continue;
        }
        struct redis_connection *redis = redis_of(connection);
        if (!pubsub_has_subscriptions(redis) &&
            output_limit_is_broken(&kept->normal, send_buffer_size(&connection->out),
                                   shared_now_ms(&node->shared), &redis->behind_since_ms)) {
            cut(connection, "client-output-buffer-limit");
        } else if (is_idle(connection, io_now_us(node->io))) {
            connection_end(connection);
        } else if (!redis->is_never_evicted) {
            size += buffers_size(redis);
            if (largest == NULL || buffers_size(redis) > buffers_size(redis_of(largest))) {
                largest = connection;
            }
        }
    }
    const uint64_t size_max = kept_clients_memory(kept, memory_limit_max(&node->memory));
    return size_max != 0 && size > size_max ? largest : NULL;
}

static void step(struct kvapp_node *node)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    struct redis_server *server = node->front->redis;
    const struct kept_parameters *kept = &server->kept;
    const bool has_limits = node->options.client_timeout_ms != 0 || kept->normal.hard != 0 ||
                            kept->normal.soft != 0 || kept->clients_memory != 0;
    if (!has_limits || now_ms < server->limits_check_ms) {
        return;
    }
    struct client_connection *largest = check_all(node);
    if (largest == NULL) {
        server->limits_check_ms = now_ms + CHECK_MS;
    } else {
        cut(largest, "maxmemory-clients");
        node->shared.more_work = true; /* The next turn sees whether that was enough. */
    }
}

static void init(struct kvapp_node *node)
{
    kept_init(node->front->redis);
}

static void done(struct kvapp_node *node)
{
    kept_done(&node->front->redis->kept);
}

const struct redis_feature client_limits_feature = {.init = init, .step = step, .done = done};

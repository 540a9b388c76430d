/*
 * Closes the connections of clients that exceed one of Redis's limits:
 *
 *     timeout                     idle time; blocked clients, subscribers and monitors are exempt
 *     client-output-buffer-limit  unread replies; pubsub.c checks the messages of subscribers
 *     maxmemory-clients           the buffers of all clients together; the largest ones go first
 *
 * Replicas have limits of their own: redis/replicas/replica.c.
 */
#include "redis/replicas/replication.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum { CHECK_MS = 100 };

static bool is_idle(const struct client_connection *connection, uint64_t now_us)
{
    const struct redis_connection *redis = redis_of(connection);
    char letters[HOOK_SETS_MAX];
    const uint64_t timeout_ms = connection->front->options->client_timeout_ms;
    const uint64_t active_us =
        connection->ahead.size > 0 && connection->active_us > redis->active_us
            ? connection->active_us
            : redis->active_us;
    return timeout_ms != 0 && now_us - active_us >= timeout_ms * 1000 && redis->wait == NULL &&
           hooks_listened(redis, letters) == 0 && !connection->is_guest;
}

static size_t buffers_size(const struct redis_connection *redis)
{
    return send_buffer_size(&redis->connection->out) + redis->received.size +
           redis->connection->ahead.size + redis->transaction.queued.commands.size +
           redis->transaction.queued.bytes.size;
}

static void cut(struct client_connection *connection, const char *parameter)
{
    TRACE(connection->front->trace, TRACE_WARN, "disconnecting client %s: its buffers exceed %s",
          connection_peer(connection).text, parameter);
    connection_abort(connection);
}

/* A client that maxmemory-clients may disconnect. */
struct candidate {
    size_t size;
    struct redis_connection *redis;
};

static int compare_largest_first(const void *one, const void *other)
{
    const struct candidate *a = one;
    const struct candidate *b = other;
    if (a->size != b->size) {
        return a->size > b->size ? -1 : 1;
    }
    return a->redis->connection->id < b->redis->connection->id ? -1 : 1;
}

/* Disconnects the largest clients, until their buffers make up `excess` bytes. */
static void cut_largest(struct buf *candidates, uint64_t excess)
{
    struct candidate *all = (struct candidate *)candidates->data;
    const size_t count = candidates->size / sizeof *all;
    qsort(all, count, sizeof *all, compare_largest_first);
    uint64_t freed = 0;
    for (size_t i = 0; i < count && freed < excess; i++) {
        cut(all[i].redis->connection, "maxmemory-clients");
        freed += all[i].size;
    }
}

/* Checks the limits of each client, and that of all together. */
static void check_all(struct front *front)
{
    const struct kept_parameters *kept = &front->redis->kept;
    const struct list *connections = &front->clients->connections;
    const uint64_t size_max = kept_clients_memory(kept, view_memory(front->node).max);
    struct buf candidates = {0};
    uint64_t size = 0;
    LIST_EACH (struct client_connection, connection, connections, link) {
        if (connection->protocol != &redis_protocol || !connection_is_open(connection) ||
            is_replica(redis_of(connection))) {
            continue;
        }
        struct redis_connection *redis = redis_of(connection);
        if (!pubsub_has_subscriptions(redis) &&
            output_limit_is_broken(&kept->normal, send_buffer_size(&connection->out),
                                   front_now_ms(front), &redis->behind_since_ms)) {
            cut(connection, "client-output-buffer-limit");
        } else if (is_idle(connection, io_now_us(front->io))) {
            connection_end(connection);
        } else if (size_max != 0 && !redis->is_never_evicted && buffers_size(redis) > 0) {
            const struct candidate candidate = {.size = buffers_size(redis), .redis = redis};
            buf_append(&candidates, &candidate, sizeof candidate);
            size += candidate.size;
        }
    }
    if (size > size_max) {
        cut_largest(&candidates, size - size_max);
    }
    buf_done(&candidates);
}

static void step(struct front *front)
{
    const uint64_t now_ms = front_now_ms(front);
    struct redis_server *server = front->redis;
    const struct kept_parameters *kept = &server->kept;
    const bool has_limits = front->options->client_timeout_ms != 0 || kept->normal.hard != 0 ||
                            kept->normal.soft != 0 || kept->clients_memory != 0;
    if (has_limits && now_ms >= server->limits_check_ms) {
        server->limits_check_ms = now_ms + CHECK_MS;
        check_all(front);
    }
}

static void done(struct front *front)
{
    kept_done(&front->redis->kept);
}

const struct redis_hooks client_limits_hooks = {.init = kept_init, .step = step, .done = done};

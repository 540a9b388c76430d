/*
 * Keeps a long pipeline in one batch. The kernel delivers a pipeline in chunks. If the first chunk
 * became a batch of its own, the others would wait for its reply, which costs a round trip between
 * servers, or two at a follower.
 *
 * So a long batch waits for the other chunks of this turn. If its bytes end within a request, the
 * client is still sending, and the batch waits up to GAP_MS for more. It waits again only if it has
 * grown meanwhile, so its size limits also bound the delay. Short batches never wait.
 */
#include "redis/connection.h"

enum {
    LONG_BATCH_COMMANDS = LIMIT(128, 4),
    GAP_MS = 3,
};

static void wake_at(struct redis_server *server, uint64_t deadline_ms)
{
    if (server->gather_ms == 0 || deadline_ms < server->gather_ms) {
        server->gather_ms = deadline_ms;
    }
}

static bool is_over(struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    if (redis->received.size - redis->decoded_size > redis->gather_size ||
        redis_wait_is_due(connection)) {
        return true;
    }
    wake_at(connection->front->redis, redis->deadline_ms);
    return false;
}

void redis_gather(struct client_connection *connection, size_t partial_size)
{
    static const struct redis_wait wait = {
        .is_over = is_over, .end = redis_mark_ready, .delays_stop = true};
    struct front *front = connection->front;
    struct redis_connection *redis = redis_of(connection);
    /* In the timing modes for demonstrations, the next turn is a whole period away. */
    if (redis->batch.store_count < LONG_BATCH_COMMANDS || front->config->timing.paced) {
        return;
    }
    redis->gather_size = partial_size;
    redis_wait(connection, &wait, front_now_ms(front) + (partial_size > 0 ? GAP_MS : 0));
    wake_at(front->redis, redis->deadline_ms);
}

uint64_t redis_next_us(struct kvapp_node *node)
{
    const uint64_t gather_ms = front_of(node)->redis->gather_ms;
    return gather_ms == 0 ? UINT64_MAX : 1000 * gather_ms;
}

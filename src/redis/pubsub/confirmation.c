#include "redis/pubsub/confirmation.h"

#include "base/amounts.h"
#include "redis/pubsub/pubsub.h"
#include "server/connections/front.h"

enum { CONFIRMATION_MS = 1000, PEEKED_MAX = 4096 };

bool changes_subscriptions(const struct command_row *row)
{
    const enum redis_id id = redis_id(row);
    return id == REDIS_SUBSCRIBE || id == REDIS_PSUBSCRIBE || id == REDIS_SSUBSCRIBE ||
           id == REDIS_UNSUBSCRIBE || id == REDIS_PUNSUBSCRIBE || id == REDIS_SUNSUBSCRIBE;
}

static bool is_overdue(const struct client_connection *connection)
{
    const struct pubsub_client *client = redis_of(connection)->pubsub;
    return client->is_waiting &&
           front_now_ms(connection->front) >= client->oldest_ms + CONFIRMATION_MS;
}

/* A server that has missed the deadline of the oldest subscription does not delay the others. */
static bool is_known_everywhere(struct client_connection *connection)
{
    const struct pubsub_client *client = redis_of(connection)->pubsub;
    return redis_is_mirrored(connection) &&
           pubsub_peers_know(connection->front, client->version,
                             is_overdue(connection) ? client->oldest_version : 0);
}

static bool may_confirm(struct client_connection *connection)
{
    return front_now_ms(connection->front) >= redis_of(connection)->deadline_ms ||
           is_known_everywhere(connection);
}

/* Whether the next request joins the wait. None does once the oldest confirmation is due, or a
 * stream of requests could postpone it forever. */
static bool may_take_next(struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    struct slice bytes = buf_slice(&redis->received);
    if (bytes.size == redis->decoded_size || is_overdue(connection) ||
        pubsub_peers_know(connection->front, redis->pubsub->oldest_version, 0)) {
        return false;
    }
    bytes = slice_after(bytes, redis->decoded_size);
    bytes.size = least(bytes.size, PEEKED_MAX);
    struct resp_decoder decoder = {0};
    struct resp_request request;
    size_t size;
    const struct command_row *row =
        resp_decode(&decoder, bytes, &request, &size) == 0 && request.count > 0
            ? redis_find(redis_index_of(connection->front), &request)
            : NULL;
    resp_decoder_done(&decoder);
    return row != NULL && changes_subscriptions(row);
}

static bool may_continue(struct client_connection *connection)
{
    return may_confirm(connection) || may_take_next(connection);
}

/* Sends the confirmations, and after them the messages that have come meanwhile. If that is too
 * early, the connection only takes its next request. */
static void end_wait(struct client_connection *connection)
{
    struct pubsub_client *client = redis_of(connection)->pubsub;
    client->is_waiting = !may_confirm(connection);
    redis_answer_late(connection); /* with no text, since the reply is held */
    if (!client->is_waiting) {
        pubsub_confirm(client);
        pubsub_send_held(client);
    }
}

static void hold_reply(const struct handler_call *call)
{
    static const struct redis_wait for_servers = {.is_over = may_continue, .end = end_wait};
    buf_append_slice(&call->redis->pubsub->held, buf_slice(call->writer->out));
    buf_clear(call->writer->out);
    redis_wait(call->connection, &for_servers, front_now_ms(call->front) + CONFIRMATION_MS);
    node_wake(call->front->node); /* The next request may have arrived already. */
}

void confirmation_begin(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    const struct subscriptions *subscriptions = &pubsub_of(call->front)->subscriptions;
    redis->pubsub->version = subscriptions->version;
    if (redis->pubsub->is_waiting) {
        hold_reply(call);
    } else if (redis->is_executing_local || is_known_everywhere(call->connection)) {
        pubsub_confirm(redis->pubsub);
        redis->batch.is_complete = true; /* Messages must not come before the confirmation. */
    } else {
        redis->pubsub->is_waiting = true;
        redis->pubsub->oldest_version = subscriptions->version;
        redis->pubsub->oldest_ms = front_now_ms(call->front);
        hold_reply(call);
    }
}

void confirmation_keep_order(const struct handler_call *call)
{
    const struct pubsub_client *client = call->redis->pubsub;
    if (client != NULL && client->is_waiting && call->redis->wait == NULL) {
        call->writer->out->size = call->redis->request.is_silent ? 0 : call->writer->out->size;
        hold_reply(call);
    }
}

/*
 * Redis's group "pubsub". pubsub.c delivers the messages.
 *
 * A SUBSCRIBE is confirmed when all connected servers know of it, or after a second. So whoever
 * publishes after the confirmation, on any server, reaches the subscriber. Within EXEC nothing can
 * wait, so there the confirmation comes at once.
 */
#include "front/redis/pubsub.h"

#include "base/glob.h"
#include "front/front.h"
#include "front/redis/execute.h"
#include "node/node.h"

enum { CONFIRMATION_MS = 1000 };

static struct subscriptions *subscriptions_of(const struct client_connection *connection)
{
    return &connection->node->front->redis->pubsub.subscriptions;
}

/* ---- the state of a connection ---- */

bool pubsub_has_subscriptions(const struct redis_connection *redis)
{
    const struct pubsub_client *client = redis->pubsub;
    uint32_t count = 0;
    for (size_t kind = 0; client != NULL && kind < CHANNEL_KINDS; kind++) {
        count += client->subscriber.counts[kind];
    }
    return count > 0;
}

void pubsub_update_mode(struct redis_connection *redis)
{
    if (redis->mode != REDIS_MODE_MULTI) {
        redis->mode = pubsub_has_subscriptions(redis) && redis->version < 3 ? REDIS_MODE_SUBSCRIBED
                                                                            : REDIS_MODE_NORMAL;
    }
}

void pubsub_reset(struct redis_connection *redis)
{
    if (redis->pubsub != NULL) {
        subscriptions_remove_all(subscriptions_of(redis->connection), &redis->pubsub->subscriber);
        redis->connection->node->shared.more_work = true;
    }
    pubsub_update_mode(redis);
}

bool pubsub_allows(const struct command_row *row)
{
    switch (redis_id(row)) {
    case REDIS_PING:
    case REDIS_PSUBSCRIBE:
    case REDIS_PUNSUBSCRIBE:
    case REDIS_QUIT:
    case REDIS_RESET:
    case REDIS_SSUBSCRIBE:
    case REDIS_SUBSCRIBE:
    case REDIS_SUNSUBSCRIBE:
    case REDIS_UNSUBSCRIBE:
        return true;
    default:
        return false;
    }
}

/* ---- subscribing ---- */

/* Appends a confirmation with the number of subscriptions. Shard channels are counted apart. */
static void put_confirmation(const struct subscriber *subscriber, enum channel_kind kind,
                             const char *what, const struct slice *name,
                             const struct resp_writer *writer)
{
    const uint32_t *counts = subscriber->counts;
    resp_push(writer, 3);
    resp_bulk_string(writer, what);
    if (name == NULL) {
        resp_null(writer);
    } else {
        resp_bulk(writer, *name);
    }
    resp_integer(writer, kind == CHANNEL_SHARD ? counts[CHANNEL_SHARD]
                                               : counts[CHANNEL_PLAIN] + counts[CHANNEL_PATTERN]);
}

static void subscribe(struct client_connection *connection, enum channel_kind kind,
                      const char *what, const struct resp_request *request,
                      const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct subscriptions *subscriptions = subscriptions_of(connection);
    struct subscriber *subscriber = &pubsub_client_of(redis)->subscriber;
    const struct slice *names = request->arguments + 1;
    const size_t count = request->count - 1;
    for (size_t i = 0; i < count; i++) {
        if (names[i].size > CHANNEL_NAME_MAX) {
            resp_error(writer, "ERR a channel or pattern can have at most %d bytes",
                       CHANNEL_NAME_MAX);
            return;
        }
    }
    if (!subscriptions_have_room(subscriptions, subscriber, names, count)) {
        resp_error(writer,
                   "ERR too many subscriptions: a client can have %d, and a server %d with %d MiB "
                   "of names",
                   SUBSCRIPTIONS_CLIENT_MAX, SUBSCRIPTIONS_MAX, SUBSCRIPTION_NAMES_MAX >> 20);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        subscriptions_add(subscriptions, subscriber, kind, names[i]);
        put_confirmation(subscriber, kind, what, &names[i], writer);
    }
    redis->pubsub->version = subscriptions->version;
    if (redis->is_executing_local || pubsub_peers_know(connection->node, subscriptions->version)) {
        pubsub_confirm(redis->pubsub);
    }
    pubsub_update_mode(redis);
    connection->node->shared.more_work = true; /* pubsub_step tells the other servers. */
}

static void unsubscribe(struct client_connection *connection, enum channel_kind kind,
                        const char *what, const struct resp_request *request,
                        const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct subscriptions *subscriptions = subscriptions_of(connection);
    struct subscriber *subscriber = &pubsub_client_of(redis)->subscriber;
    for (size_t i = 1; i < request->count; i++) {
        subscriptions_remove(subscriptions, subscriber, kind, request->arguments[i]);
        put_confirmation(subscriber, kind, what, &request->arguments[i], writer);
    }
    if (request->count == 1 && subscriber->counts[kind] == 0) {
        put_confirmation(subscriber, kind, what, NULL, writer);
    }
    const struct subscription *first = NULL;
    while (request->count == 1 && (first = subscriber_first(subscriber, kind)) != NULL) {
        /* The channel exists until the next pubsub_step. */
        const struct slice name = channel_name(first->channel);
        subscriptions_remove(subscriptions, subscriber, kind, name);
        put_confirmation(subscriber, kind, what, &name, writer);
    }
    pubsub_update_mode(redis);
    connection->node->shared.more_work = true;
}

void cmd_subscribe(struct client_connection *connection, const struct resp_request *request,
                   const struct resp_writer *writer)
{
    subscribe(connection, CHANNEL_PLAIN, "subscribe", request, writer);
}

void cmd_psubscribe(struct client_connection *connection, const struct resp_request *request,
                    const struct resp_writer *writer)
{
    subscribe(connection, CHANNEL_PATTERN, "psubscribe", request, writer);
}

void cmd_ssubscribe(struct client_connection *connection, const struct resp_request *request,
                    const struct resp_writer *writer)
{
    subscribe(connection, CHANNEL_SHARD, "ssubscribe", request, writer);
}

void cmd_unsubscribe(struct client_connection *connection, const struct resp_request *request,
                     const struct resp_writer *writer)
{
    unsubscribe(connection, CHANNEL_PLAIN, "unsubscribe", request, writer);
}

void cmd_punsubscribe(struct client_connection *connection, const struct resp_request *request,
                      const struct resp_writer *writer)
{
    unsubscribe(connection, CHANNEL_PATTERN, "punsubscribe", request, writer);
}

void cmd_sunsubscribe(struct client_connection *connection, const struct resp_request *request,
                      const struct resp_writer *writer)
{
    unsubscribe(connection, CHANNEL_SHARD, "sunsubscribe", request, writer);
}

/* ---- publishing ---- */

void cmd_publish(struct client_connection *connection, const struct resp_request *request,
                 const struct resp_writer *writer)
{
    resp_integer(writer, (int64_t)pubsub_publish(connection->node, CHANNEL_PLAIN,
                                                 request->arguments[1], request->arguments[2]));
}

void cmd_spublish(struct client_connection *connection, const struct resp_request *request,
                  const struct resp_writer *writer)
{
    resp_integer(writer, (int64_t)pubsub_publish(connection->node, CHANNEL_SHARD,
                                                 request->arguments[1], request->arguments[2]));
}

/* ---- taking requests ---- */

void pubsub_add_confirmation(struct redis_connection *redis, struct buf *bytes)
{
    const bool reply_off = redis->reply_off;
    const unsigned reply_skip = redis->reply_skip;
    redis->reply_off = false;
    redis->reply_skip = 0;
    pipeline_batch_add_bytes(&redis->batch, redis, bytes);
    redis->reply_off = reply_off;
    redis->reply_skip = reply_skip;
}

static void wait_with(struct redis_connection *redis, enum redis_state state)
{
    struct kvapp_node *node = redis->connection->node;
    redis->state = state;
    redis->deadline_ms = shared_now_ms(&node->shared) + CONFIRMATION_MS;
    list_push(&node->front->redis->pubsub.waiting, &redis->waiting);
}

static enum redis_taken take_subscribe(struct client_connection *connection,
                                       const struct command_row *row,
                                       const struct resp_request *request,
                                       const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->batch.replies.size > 0) {
        return REDIS_NEXT_BATCH; /* Its replies come before the first message. */
    }
    redis_execute(connection, row, request, writer);
    if (writer->out->data[0] == '-') {
        return REDIS_TAKEN;
    }
    if (pubsub_peers_know(connection->node, redis->pubsub->version)) {
        pubsub_add_confirmation(redis, writer->out);
        redis->batch.is_complete = true; /* Messages must not come before the confirmation. */
    } else {
        buf_append_slice(&redis->pubsub->held, buf_slice(writer->out));
        buf_clear(writer->out);
        wait_with(redis, REDIS_WAITING_FOR_SUBSCRIPTION);
    }
    return REDIS_TAKEN;
}

static enum redis_taken take_publish(struct client_connection *connection,
                                     const struct command_row *row,
                                     const struct resp_request *request,
                                     const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->pubsub != NULL && redis->batch.replies.size > 0) {
        return REDIS_NEXT_BATCH; /* The client may get the message, after these replies. */
    }
    if (redis->batch.command_count > 0) {
        /* Subscribers must see the effects of the writes before the message. */
        pipeline_batch_add_local(&redis->batch, redis, request, REPLY_LOCAL);
        return REDIS_TAKEN;
    }
    if (!pubsub_is_busy(connection->node)) {
        redis_execute(connection, row, request, writer);
        return REDIS_TAKEN;
    }
    if (redis->batch.replies.size == 0) {
        wait_with(redis, REDIS_WAITING_TO_PUBLISH);
        connection->node->shared.more_work = true;
    }
    return REDIS_NEXT_BATCH;
}

enum redis_taken pubsub_take(struct client_connection *connection, const struct command_row *row,
                             const struct resp_request *request, const struct resp_writer *writer)
{
    switch (redis_id(row)) {
    case REDIS_PSUBSCRIBE:
    case REDIS_SSUBSCRIBE:
    case REDIS_SUBSCRIBE:
        return take_subscribe(connection, row, request, writer);
    case REDIS_PUBLISH:
    case REDIS_SPUBLISH:
        return take_publish(connection, row, request, writer);
    case REDIS_PUNSUBSCRIBE:
    case REDIS_SUNSUBSCRIBE:
    case REDIS_UNSUBSCRIBE:
        redis_execute(connection, row, request, writer);
        pubsub_add_confirmation(redis_of(connection), writer->out);
        return REDIS_TAKEN;
    default:
        redis_execute(connection, row, request, writer);
        return REDIS_TAKEN;
    }
}

/* ---- PUBSUB ---- */

static void put_channels(const struct client_connection *connection, enum channel_kind kind,
                         const struct resp_request *request, const struct resp_writer *writer)
{
    const struct list *all = &subscriptions_of(connection)->active[kind];
    if (request->count > 3) {
        resp_error(writer,
                   "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try PUBSUB "
                   "HELP.",
                   (int)request->arguments[1].size, (const char *)request->arguments[1].data);
        return;
    }
    struct glob *glob = request->count == 3 ? glob_new(request->arguments[2]) : NULL;
    struct buf names = {0};
    const struct resp_writer name_writer = {.out = &names, .version = writer->version};
    size_t count = 0;
    for (const struct list *at = all->next; at != all; at = at->next) {
        const struct channel *channel = CONTAINER_OF(at, struct channel, active);
        if (glob == NULL || glob_fits(glob, channel_name(channel))) {
            resp_bulk(&name_writer, channel_name(channel));
            count++;
        }
    }
    glob_free(glob);
    resp_array(writer, count);
    buf_append_slice(writer->out, buf_slice(&names));
    buf_done(&names);
}

static void put_counts(const struct client_connection *connection, enum channel_kind kind,
                       const struct resp_request *request, const struct resp_writer *writer)
{
    resp_array(writer, 2 * (request->count - 2));
    for (size_t i = 2; i < request->count; i++) {
        const struct slice name = request->arguments[i];
        resp_bulk(writer, name);
        resp_integer(writer,
                     (int64_t)subscriptions_count(subscriptions_of(connection), kind, name));
    }
}

void cmd_pubsub_channels(struct client_connection *connection, const struct resp_request *request,
                         const struct resp_writer *writer)
{
    put_channels(connection, CHANNEL_PLAIN, request, writer);
}

void cmd_pubsub_shardchannels(struct client_connection *connection,
                              const struct resp_request *request, const struct resp_writer *writer)
{
    put_channels(connection, CHANNEL_SHARD, request, writer);
}

void cmd_pubsub_numsub(struct client_connection *connection, const struct resp_request *request,
                       const struct resp_writer *writer)
{
    put_counts(connection, CHANNEL_PLAIN, request, writer);
}

void cmd_pubsub_shardnumsub(struct client_connection *connection,
                            const struct resp_request *request, const struct resp_writer *writer)
{
    put_counts(connection, CHANNEL_SHARD, request, writer);
}

void cmd_pubsub_numpat(struct client_connection *connection, const struct resp_request *request,
                       const struct resp_writer *writer)
{
    (void)request;
    resp_integer(writer, (int64_t)subscriptions_of(connection)->active_count[CHANNEL_PATTERN]);
}

#include "front/redis/pubsub/pubsub.h"

#include "base/memory.h"
#include "front/front.h"
#include "front/redis/connection.h"
#include "front/redis/large/large.h"

#include <stdlib.h>

enum {
    BEHIND_SIZE = 1024 * 1024, /* Clients with more unread bytes than this are looked at, */
    CHECK_MS = 100,            /* so often. */
    SHARES = 8, /* All of them together may use so many shares of the memory (memory_limit.h). */
    COPIED_MAX = 1024,         /* Larger messages are stored once for all subscribers. */
    TEXT_CAPACITY = 16 * 1024, /* bytes that buffers keep when they are empty */
    QUEUE_CAPACITY = 64 * 1024,
    /* Limits for one turn, so that other clients do not wait for long. */
    WORK_MAX = 20 * 1000, /* messages handed to clients; each WORK_BYTES count like another one */
    WORK_BYTES = 256,
    SENDS_MAX = 128,                  /* clients to which messages are sent, */
    SENDS_SIZE_MAX = 4 * 1024 * 1024, /* and how many bytes */
};

static const uint64_t UNREAD_ALL_MAX = 1024 * 1024 * 1024; /* bytes, of all that are behind */

static struct pubsub *pubsub_of(const struct front *front)
{
    return &front->redis->pubsub;
}

/* ---- clients ---- */

struct pubsub_client *pubsub_client_of(struct redis_connection *redis)
{
    if (redis->pubsub == NULL) {
        redis->pubsub = memory_new(1, sizeof *redis->pubsub);
        redis->pubsub->redis = redis;
        subscriber_init(&redis->pubsub->subscriber);
        list_init(&redis->pubsub->unsent);
        list_init(&redis->pubsub->behind);
    }
    return redis->pubsub;
}

void pubsub_confirm(struct pubsub_client *client)
{
    const struct front *front = client->redis->connection->front;
    const uint64_t here = kv_applied_index(view_keys(front->node));
    const uint64_t elsewhere = pubsub_of(front)->applied_elsewhere;
    subscriber_confirm(&client->subscriber, here > elsewhere ? here : elsewhere);
}

static void leave_behind(struct pubsub *pubsub, struct pubsub_client *client)
{
    if (!list_empty(&client->behind)) {
        list_remove(&client->behind);
        pubsub->behind_count--;
        client->behind_since_ms = 0;
    }
}

void pubsub_client_free(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    struct pubsub_client *client = redis->pubsub;
    if (client == NULL) {
        return;
    }
    struct pubsub *pubsub = pubsub_of(redis->connection->front);
    subscriptions_remove_all(&pubsub->subscriptions, &client->subscriber);
    list_remove(&client->unsent);
    leave_behind(pubsub, client);
    buf_done(&client->held);
    free(client);
    redis->pubsub = NULL;
}

/* Returns how many bytes of messages the client has not read. Replies do not count: they may be
 * large, and a client that does not read them has to wait with its requests. */
static size_t unread_size(const struct pubsub_client *client)
{
    const size_t unsent = send_buffer_size(&client->redis->connection->out);
    return (unsent < client->sent_size ? unsent : client->sent_size) + client->held.size;
}

/* Counts a message that is about to be added. */
static void count_message(struct pubsub_client *client, size_t size)
{
    const bool has_read_all = send_buffer_size(&client->redis->connection->out) == 0;
    client->sent_size = (has_read_all ? client->held.size : client->sent_size) + size;
}

static const struct output_limit *limit_of(const struct pubsub_client *client)
{
    return &client->redis->connection->front->redis->kept.pubsub;
}

static bool is_behind(const struct output_limit *limit, size_t unread)
{
    return unread > BEHIND_SIZE || (limit->soft != 0 && unread >= limit->soft);
}

/* Notes that a client has much to read. pubsub_step closes its connection if that is too much. */
static void check_unread(struct pubsub *pubsub, struct pubsub_client *client)
{
    const struct output_limit *limit = limit_of(client);
    const size_t unread = unread_size(client);
    if (is_behind(limit, unread) && list_empty(&client->behind)) {
        list_push(&pubsub->behind, &client->behind);
        pubsub->behind_count++;
    }
    client->is_cut = limit->hard != 0 && unread >= limit->hard;
}

static void cut(struct front *front, struct pubsub_client *client)
{
    struct client_connection *connection = client->redis->connection;
    char address[ADDRESS_SIZE_MAX];
    if (connection->stream == NULL || connection->closing) {
        return;
    }
    io_stream_peer(connection->stream, address);
    TRACE(front->trace, TRACE_WARN,
          "closing the connection of %s, which does not read the messages of its subscriptions",
          address);
    client->is_cut = true;
    subscriptions_remove_all(&pubsub_of(front)->subscriptions, &client->subscriber);
    connection_abort(connection);
}

/* Returns the memory that a client's unread messages take. Shared ones hardly count. */
static size_t own_size(const struct pubsub_client *client)
{
    return unread_size(client) - client->redis->connection->out.shared_size;
}

/* Returns how many bytes each client may have now, so that all together do not take too much. */
static size_t fair_share(const struct front *front)
{
    const struct pubsub *pubsub = pubsub_of(front);
    const uint64_t most = memory_limit_share(front->limit, UNREAD_ALL_MAX / SHARES) * SHARES;
    uint64_t size = 0;
    for (const struct list *at = pubsub->behind.next; at != &pubsub->behind; at = at->next) {
        size += own_size(CONTAINER_OF(at, struct pubsub_client, behind));
    }
    return size > most ? most / pubsub->behind_count : SIZE_MAX;
}

/* Looks at the clients that have much to read. */
static void check_behind(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    const uint64_t now_ms = front_now_ms(front);
    if (list_empty(&pubsub->behind) || now_ms < pubsub->check_ms) {
        return;
    }
    pubsub->check_ms = now_ms + CHECK_MS;
    const size_t share = fair_share(front);
    struct list *at = pubsub->behind.next;
    while (at != &pubsub->behind) {
        struct pubsub_client *client = CONTAINER_OF(at, struct pubsub_client, behind);
        at = at->next;
        const size_t unread = unread_size(client);
        if (!is_behind(limit_of(client), unread)) {
            leave_behind(pubsub, client);
        } else if (own_size(client) > share ||
                   output_limit_is_broken(limit_of(client), unread, now_ms,
                                          &client->behind_since_ms)) {
            cut(front, client);
        }
    }
}

/* ---- handing a message to clients ---- */

/* A message as clients get it. RESP3 only changes the first byte. */
struct encoded_message {
    struct slice bytes;
    struct shared_bytes *shared[2]; /* for RESP2 and RESP3, once one client needs it */
};

static uint8_t first_byte(const struct redis_connection *redis)
{
    return redis->version < 3 ? '*' : '>';
}

static void append_message(const struct redis_connection *redis,
                           const struct encoded_message *message, struct buf *out)
{
    const size_t at = out->size;
    buf_append_slice(out, message->bytes);
    out->data[at] = first_byte(redis);
}

static void share_message(const struct redis_connection *redis, struct encoded_message *message)
{
    struct shared_bytes **shared = &message->shared[redis->version < 3 ? 0 : 1];
    if (*shared == NULL) {
        *shared = shared_bytes_new(message->bytes.size);
        memcpy((*shared)->data, message->bytes.data, message->bytes.size);
        (*shared)->data[0] = first_byte(redis);
    }
    send_buffer_share(
        &redis->connection->out,
        (struct shared_slice){*shared, slice_of((*shared)->data, message->bytes.size)});
}

/* Whether messages would now stand before a confirmation or within the reply to an EXEC. */
static bool must_hold(const struct pubsub_client *client)
{
    return client->held.size > 0 || client->redis->is_executing_local;
}

static bool is_gone(const struct pubsub_client *client)
{
    const struct client_connection *connection = client->redis->connection;
    return client->is_cut || connection->stream == NULL || connection->closing;
}

/* A client has got something, which pubsub_step sends. */
static void note_unsent(struct pubsub *pubsub, struct pubsub_client *client)
{
    if (list_empty(&client->unsent)) {
        list_push(&pubsub->unsent, &client->unsent);
    }
    check_unread(pubsub, client);
}

/* Cuts the client off if there is no memory for its own copy of a large message. */
static bool overflows(struct pubsub_client *client, size_t size)
{
    struct front *front = client->redis->connection->front;
    if (size <= COPIED_MAX || client_memory_pressure(front->memory) != PRESSURE_CRITICAL) {
        return false;
    }
    note_unsent(pubsub_of(front), client);
    client->is_cut = true;
    node_wake(front->node);
    return true;
}

void pubsub_send(struct pubsub_client *client, struct slice bytes)
{
    struct front *front = client->redis->connection->front;
    struct send_buffer *out = &client->redis->connection->out;
    if (is_gone(client) || overflows(client, bytes.size)) {
        return;
    }
    count_message(client, bytes.size);
    if (must_hold(client)) {
        buf_append_slice(&client->held, bytes);
    } else {
        buf_append_slice(send_buffer_begin(out), bytes);
        send_buffer_end(out);
    }
    note_unsent(pubsub_of(front), client);
    node_wake(front->node);
}

static void deliver(struct front *front, struct pubsub_client *client,
                    struct encoded_message *message)
{
    const struct redis_connection *redis = client->redis;
    struct send_buffer *out = &redis->connection->out;
    if (is_gone(client) || (must_hold(client) && overflows(client, message->bytes.size))) {
        return;
    }
    count_message(client, message->bytes.size);
    if (must_hold(client)) {
        append_message(redis, message, &client->held);
    } else if (message->bytes.size > COPIED_MAX) {
        share_message(redis, message);
    } else {
        append_message(redis, message, send_buffer_begin(out));
        send_buffer_end(out);
    }
    note_unsent(pubsub_of(front), client);
}

static void encode_message(const struct channel *receiver, const struct publication *publication,
                           struct buf *out)
{
    const struct resp_writer writer = {.out = out, .version = 2};
    buf_clear(out);
    if (receiver->kind == CHANNEL_PATTERN) {
        resp_array(&writer, 4);
        resp_bulk_string(&writer, "pmessage");
        resp_bulk(&writer, channel_name(receiver));
    } else {
        resp_array(&writer, 3);
        resp_bulk_string(&writer, publication->kind == CHANNEL_SHARD ? "smessage" : "message");
    }
    resp_bulk(&writer, publication->channel);
    resp_bulk(&writer, publication->message);
}

/* Hands a message to this server's subscribers of one channel or pattern. */
static void deliver_all(struct front *front, const struct channel *receiver,
                        enum message_source source, const struct publication *publication)
{
    struct pubsub *pubsub = pubsub_of(front);
    if (receiver->subscriber_count == 0) {
        return;
    }
    encode_message(receiver, publication, &pubsub->text);
    struct encoded_message encoded = {.bytes = buf_slice(&pubsub->text)};
    const struct list *all = &receiver->subscriptions;
    for (const struct list *at = all->next; at != all; at = at->next) {
        const struct subscription *subscription = CONTAINER_OF(at, struct subscription, of_channel);
        if (source != FROM_LOG || publication->index > subscription->after_index) {
            deliver(front, CONTAINER_OF(subscription->subscriber, struct pubsub_client, subscriber),
                    &encoded);
        }
    }
    for (size_t i = 0; i < 2; i++) {
        if (encoded.shared[i] != NULL) {
            shared_bytes_release(encoded.shared[i]);
        }
    }
    pubsub->work += receiver->subscriber_count * (1 + encoded.bytes.size / WORK_BYTES);
    buf_clear(&pubsub->text);
    buf_shrink(&pubsub->text, TEXT_CAPACITY);
}

/* ---- publishing ---- */

/* Publishes to the clients of this server. */
static uint64_t publish_here(struct front *front, enum message_source source,
                             const struct publication *publication)
{
    struct pubsub *pubsub = pubsub_of(front);
    const struct channel *receiver = NULL;
    uint64_t count = 0;
    while ((receiver = subscriptions_match(&pubsub->subscriptions, publication->kind,
                                           publication->channel, receiver)) != NULL) {
        count += receiver->subscriber_count;
        for (struct list *at = receiver->remotes.next; at != &receiver->remotes; at = at->next) {
            const struct remote_channel *remote =
                CONTAINER_OF(at, struct remote_channel, of_channel);
            CONTAINER_OF(remote->server, struct pubsub_remote, server)->receivers +=
                remote->subscriber_count;
        }
        deliver_all(front, receiver, source, publication);
    }
    pubsub->work += 1 + pubsub->subscriptions.active_count[CHANNEL_PATTERN] / 16;
    return count;
}

static uint64_t publish_everywhere(struct front *front, const struct publication *publication)
{
    const struct list *remotes = &pubsub_of(front)->remotes;
    for (const struct list *at = remotes->next; at != remotes; at = at->next) {
        CONTAINER_OF(at, struct pubsub_remote, link)->receivers = 0;
    }
    uint64_t count = publish_here(front, FROM_HERE, publication);
    for (const struct list *at = remotes->next; at != remotes; at = at->next) {
        const struct pubsub_remote *remote = CONTAINER_OF(at, struct pubsub_remote, link);
        if (remote->receivers > 0 && pubsub_peers_send(front, remote->id, *publication)) {
            count += remote->receivers;
        }
    }
    node_wake(front->node); /* pubsub_step sends the messages. */
    return count;
}

/* A message in the queue. Its channel and its text follow. */
struct queued_message {
    enum message_source source;
    uint64_t sender;
    struct publication publication; /* Only the sizes of its slices are valid. */
};

void pubsub_queue(struct front *front, enum message_source source, uint64_t sender,
                  const struct publication *publication)
{
    struct pubsub *pubsub = pubsub_of(front);
    const struct queued_message queued = {source, sender, *publication};
    buf_append(&pubsub->queue, &queued, sizeof queued);
    buf_append_slice(&pubsub->queue, publication->channel);
    buf_append_slice(&pubsub->queue, publication->message);
    pubsub->queued_scripts += source == FROM_SCRIPT;
}

/* Notes for a server that its messages up to this one were handed to clients. */
static void note_progress(struct pubsub *pubsub, uint64_t id, uint64_t position)
{
    for (struct list *at = pubsub->remotes.next; at != &pubsub->remotes; at = at->next) {
        struct pubsub_remote *remote = CONTAINER_OF(at, struct pubsub_remote, link);
        if (remote->id == id) {
            remote->owes_progress = true;
            remote->progress.position = position;
        }
    }
}

/* Messages for other servers wait in the queue while too many are on their way. If it is full, they
 * are published anyway, and a server that lags too far misses them. */
static bool queue_has_room(const struct front *front)
{
    const struct pubsub *pubsub = pubsub_of(front);
    return pubsub->queue.size - pubsub->queue_at <= 2 * client_memory_request_max(front->node);
}

static void publish_queued(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    while (pubsub->queue_at < pubsub->queue.size && pubsub->work < WORK_MAX) {
        struct queued_message queued;
        struct publication *publication = &queued.publication;
        memcpy(&queued, pubsub->queue.data + pubsub->queue_at, sizeof queued);
        if (queued.source == FROM_SCRIPT && pubsub_peers_are_full(front) && queue_has_room(front)) {
            break; /* A turn after their next progress continues. */
        }
        publication->channel.data = pubsub->queue.data + pubsub->queue_at + sizeof queued;
        publication->message.data = slice_end(publication->channel);
        pubsub->queue_at += sizeof queued + publication->channel.size + publication->message.size;
        if (queued.source == FROM_SCRIPT) {
            (void)publish_everywhere(front, publication);
            pubsub->queued_scripts--;
        } else if (queued.source != FROM_NOWHERE) {
            (void)publish_here(front, queued.source, publication);
        }
        note_progress(pubsub, queued.sender, publication->position);
    }
    if (pubsub->work >= WORK_MAX) {
        node_wake(front->node);
    }
    if (pubsub->queue_at >= pubsub->queue.size / 2) {
        buf_consume(&pubsub->queue, pubsub->queue_at);
        buf_shrink(&pubsub->queue, QUEUE_CAPACITY);
        pubsub->queue_at = 0;
    }
}

uint64_t pubsub_publish(struct front *front, enum channel_kind kind, struct slice channel,
                        struct slice message)
{
    const struct publication publication = {.kind = kind, .channel = channel, .message = message};
    publish_queued(front); /* A script before the request may have published something. */
    if (!pubsub_is_congested(front) || !queue_has_room(front)) {
        return publish_everywhere(front, &publication);
    }
    /* Only a request in a transaction or after a write gets here, since it cannot wait. */
    pubsub_queue(front, FROM_SCRIPT, 0, &publication);
    return subscriptions_receivers(&pubsub_of(front)->subscriptions, kind, channel);
}

bool pubsub_is_congested(struct front *front)
{
    return pubsub_of(front)->queued_scripts > 0 || pubsub_peers_are_full(front);
}

bool pubsub_is_busy(struct front *front)
{
    return pubsub_of(front)->work >= WORK_MAX || pubsub_is_congested(front);
}

/* ---- the turn ---- */

/* Sends messages to some of the clients that have got any. */
static void send_messages(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    size_t size = 0;
    for (size_t i = 0; i < SENDS_MAX && size < SENDS_SIZE_MAX && !list_empty(&pubsub->unsent);
         i++) {
        struct pubsub_client *client =
            CONTAINER_OF(list_pop(&pubsub->unsent), struct pubsub_client, unsent);
        struct client_connection *connection = client->redis->connection;
        if (client->is_cut) {
            cut(front, client);
            continue;
        }
        if (client->held.size > 0 && !client->is_waiting && !connection->closing &&
            connection->stream != NULL) {
            buf_append_slice(send_buffer_begin(&connection->out), buf_slice(&client->held));
            send_buffer_end(&connection->out);
            buf_done(&client->held);
        }
        size += send_buffer_size(&connection->out);
        connection_mark_dirty(connection);
    }
    if (!list_empty(&pubsub->unsent)) {
        node_wake(front->node);
    }
}

void pubsub_step(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    pubsub->work = 0;
    script_messages_step(front);
    publish_queued(front);
    pubsub_peers_step(front);
    send_messages(front);
    check_behind(front);
}

void pubsub_init(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    subscriptions_init(&pubsub->subscriptions);
    list_init(&pubsub->unsent);
    list_init(&pubsub->behind);
    list_init(&pubsub->remotes);
    list_init(&pubsub->lost);
    script_messages_init(front);
}

void pubsub_done(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    pubsub_peers_done(front);
    subscriptions_done(&pubsub->subscriptions);
    script_messages_done(front);
    buf_done(&pubsub->queue);
    buf_done(&pubsub->text);
}

#include "front/redis/pubsub.h"

#include "base/memory.h"
#include "front/front.h"
#include "front/redis/connection.h"
#include "node/node.h"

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

static struct pubsub *pubsub_of(const struct kvapp_node *node)
{
    return &node->front->redis->pubsub;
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

static void leave_behind(struct pubsub *pubsub, struct pubsub_client *client)
{
    if (!list_empty(&client->behind)) {
        list_remove(&client->behind);
        pubsub->behind_count--;
        client->behind_since_ms = 0;
    }
}

void pubsub_client_free(struct redis_connection *redis)
{
    struct pubsub_client *client = redis->pubsub;
    if (client == NULL) {
        return;
    }
    struct pubsub *pubsub = pubsub_of(redis->connection->node);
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
    return &client->redis->connection->node->front->redis->kept.pubsub;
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

static void cut(struct kvapp_node *node, struct pubsub_client *client)
{
    struct client_connection *connection = client->redis->connection;
    char address[ADDRESS_SIZE_MAX];
    if (connection->stream == NULL || connection->closing) {
        return;
    }
    io_stream_peer(connection->stream, address);
    TRACE(&node->trace, TRACE_WARN,
          "closing the connection of %s, which does not read the messages of its subscriptions",
          address);
    client->is_cut = true;
    subscriptions_remove_all(&pubsub_of(node)->subscriptions, &client->subscriber);
    connection_abort(connection);
}

/* Returns the memory that a client's unread messages take. Shared ones hardly count. */
static size_t own_size(const struct pubsub_client *client)
{
    return unread_size(client) - client->redis->connection->out.shared_size;
}

/* Returns how many bytes each client may have now, so that all together do not take too much. */
static size_t fair_share(const struct kvapp_node *node)
{
    const struct pubsub *pubsub = pubsub_of(node);
    const uint64_t most = memory_limit_share(&node->memory, UNREAD_ALL_MAX / SHARES) * SHARES;
    uint64_t size = 0;
    for (const struct list *at = pubsub->behind.next; at != &pubsub->behind; at = at->next) {
        size += own_size(CONTAINER_OF(at, struct pubsub_client, behind));
    }
    return size > most ? most / pubsub->behind_count : SIZE_MAX;
}

/* Looks at the clients that have much to read. */
static void check_behind(struct kvapp_node *node)
{
    struct pubsub *pubsub = pubsub_of(node);
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (list_empty(&pubsub->behind) || now_ms < pubsub->check_ms) {
        return;
    }
    pubsub->check_ms = now_ms + CHECK_MS;
    const size_t share = fair_share(node);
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
            cut(node, client);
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
        *shared = shared_bytes_new(message->bytes);
        (*shared)->data[0] = first_byte(redis);
    }
    send_buffer_share(&redis->connection->out, *shared);
}

/* Whether messages would now stand before a confirmation or within the reply to an EXEC. */
static bool must_hold(const struct pubsub_client *client)
{
    return client->held.size > 0 || client->redis->is_executing_local ||
           client->redis->state == REDIS_WAITING_FOR_SUBSCRIPTION;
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

void pubsub_send(struct pubsub_client *client, struct slice bytes)
{
    struct kvapp_node *node = client->redis->connection->node;
    struct send_buffer *out = &client->redis->connection->out;
    if (is_gone(client)) {
        return;
    }
    count_message(client, bytes.size);
    if (must_hold(client)) {
        buf_append_slice(&client->held, bytes);
    } else {
        buf_append_slice(send_buffer_begin(out), bytes);
        send_buffer_end(out);
    }
    note_unsent(pubsub_of(node), client);
    node->shared.more_work = true;
}

static void deliver(struct kvapp_node *node, struct pubsub_client *client,
                    struct encoded_message *message)
{
    const struct redis_connection *redis = client->redis;
    struct send_buffer *out = &redis->connection->out;
    if (is_gone(client)) {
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
    note_unsent(pubsub_of(node), client);
}

static void encode_message(const struct channel *receiver, enum channel_kind kind,
                           struct slice channel, struct slice message, struct buf *out)
{
    const struct resp_writer writer = {.out = out, .version = 2};
    buf_clear(out);
    if (receiver->kind == CHANNEL_PATTERN) {
        resp_array(&writer, 4);
        resp_bulk_string(&writer, "pmessage");
        resp_bulk(&writer, channel_name(receiver));
    } else {
        resp_array(&writer, 3);
        resp_bulk_string(&writer, kind == CHANNEL_SHARD ? "smessage" : "message");
    }
    resp_bulk(&writer, channel);
    resp_bulk(&writer, message);
}

/* Hands a message to this server's subscribers of one channel or pattern. */
static void deliver_all(struct kvapp_node *node, const struct channel *receiver,
                        enum channel_kind kind, struct slice channel, struct slice message)
{
    struct pubsub *pubsub = pubsub_of(node);
    if (receiver->subscriber_count == 0) {
        return;
    }
    encode_message(receiver, kind, channel, message, &pubsub->text);
    struct encoded_message encoded = {.bytes = buf_slice(&pubsub->text)};
    const struct list *all = &receiver->subscriptions;
    for (const struct list *at = all->next; at != all; at = at->next) {
        struct subscriber *subscriber =
            CONTAINER_OF(at, struct subscription, of_channel)->subscriber;
        deliver(node, CONTAINER_OF(subscriber, struct pubsub_client, subscriber), &encoded);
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
static uint64_t publish_here(struct kvapp_node *node, enum channel_kind kind, struct slice channel,
                             struct slice message)
{
    struct pubsub *pubsub = pubsub_of(node);
    const struct channel *receiver = NULL;
    uint64_t count = 0;
    while ((receiver = subscriptions_match(&pubsub->subscriptions, kind, channel, receiver)) !=
           NULL) {
        count += receiver->subscriber_count;
        for (struct list *at = receiver->remotes.next; at != &receiver->remotes; at = at->next) {
            const struct remote_channel *remote =
                CONTAINER_OF(at, struct remote_channel, of_channel);
            CONTAINER_OF(remote->server, struct pubsub_remote, server)->receivers +=
                remote->subscriber_count;
        }
        deliver_all(node, receiver, kind, channel, message);
    }
    pubsub->work += 1 + pubsub->subscriptions.active_count[CHANNEL_PATTERN] / 16;
    return count;
}

uint64_t pubsub_publish(struct kvapp_node *node, enum channel_kind kind, struct slice channel,
                        struct slice message)
{
    const struct list *remotes = &pubsub_of(node)->remotes;
    for (const struct list *at = remotes->next; at != remotes; at = at->next) {
        CONTAINER_OF(at, struct pubsub_remote, link)->receivers = 0;
    }
    uint64_t count = publish_here(node, kind, channel, message);
    for (const struct list *at = remotes->next; at != remotes; at = at->next) {
        const struct pubsub_remote *remote = CONTAINER_OF(at, struct pubsub_remote, link);
        const struct publication publication = {
            .kind = kind, .channel = channel, .message = message};
        if (remote->receivers > 0 && pubsub_peers_send(node, remote->id, publication)) {
            count += remote->receivers;
        }
    }
    node->shared.more_work = true; /* pubsub_step sends the messages. */
    return count;
}

void pubsub_queue(struct kvapp_node *node, uint64_t from, const struct publication *publication)
{
    struct pubsub *pubsub = pubsub_of(node);
    buf_put_u64(&pubsub->queue, from);
    buf_put_u64(&pubsub->queue, publication->position);
    buf_put_u32(&pubsub->queue, publication->kind);
    buf_put_sized(&pubsub->queue, publication->channel);
    buf_put_sized(&pubsub->queue, publication->message);
    pubsub->queued_scripts += from == 0;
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

static void publish_queued(struct kvapp_node *node)
{
    struct pubsub *pubsub = pubsub_of(node);
    while (pubsub->queue_at < pubsub->queue.size && pubsub->work < WORK_MAX) {
        struct reader reader = reader_of(
            slice_of(pubsub->queue.data + pubsub->queue_at, pubsub->queue.size - pubsub->queue_at));
        const uint64_t from = reader_u64(&reader);
        const uint64_t position = reader_u64(&reader);
        const enum channel_kind kind = (enum channel_kind)reader_u32(&reader);
        const struct slice channel = reader_sized(&reader);
        const struct slice message = reader_sized(&reader);
        CHECK(!reader.failed);
        if (from == 0 && pubsub_peers_are_full(node)) {
            break; /* A turn after their next progress continues. */
        }
        pubsub->queue_at = pubsub->queue.size - reader.left;
        if (from == 0) {
            (void)pubsub_publish(node, kind, channel, message);
            pubsub->queued_scripts--;
        } else {
            (void)publish_here(node, kind, channel, message);
            note_progress(pubsub, from, position);
        }
    }
    node->shared.more_work = node->shared.more_work || pubsub->work >= WORK_MAX;
    if (pubsub->queue_at >= pubsub->queue.size / 2) {
        buf_consume(&pubsub->queue, pubsub->queue_at);
        buf_shrink(&pubsub->queue, QUEUE_CAPACITY);
        pubsub->queue_at = 0;
    }
}

bool pubsub_is_busy(struct kvapp_node *node)
{
    const struct pubsub *pubsub = pubsub_of(node);
    return pubsub->work >= WORK_MAX || pubsub->queued_scripts > 0 || pubsub_peers_are_full(node);
}

/* ---- messages of scripts ---- */

/* A script whose entry is not applied yet. */
struct publishing_script {
    struct request request;
    struct buf messages;
};

static void on_script_done(struct caller *caller, const struct request *request,
                           const struct result *result)
{
    struct publishing_script *script = (struct publishing_script *)(uintptr_t)request->id;
    struct reader reader = reader_of(buf_slice(&script->messages));
    while (result->reply.status == 0 && reader.left > 0) {
        struct publication publication = {.kind = (enum channel_kind)reader_u32(&reader)};
        publication.channel = reader_sized(&reader);
        publication.message = reader_sized(&reader);
        pubsub_queue(caller->node, 0, &publication);
    }
    script->request.term = request->term;
    script->request.caller->on_done(script->request.caller, &script->request, result);
    buf_done(&script->messages);
    free(script);
}

struct request pubsub_publish_later(struct kvapp_node *node, const struct request *request,
                                    struct buf *messages)
{
    struct publishing_script *script = memory_new(1, sizeof *script);
    script->request = *request;
    script->messages = *messages;
    *messages = (struct buf){0};
    struct request wrapped = *request;
    wrapped.caller = &pubsub_of(node)->scripts;
    wrapped.id = (uintptr_t)script;
    return wrapped;
}

/* ---- the turn ---- */

/* Sends messages to some of the clients that have got any. */
static void send_messages(struct kvapp_node *node)
{
    struct pubsub *pubsub = pubsub_of(node);
    size_t size = 0;
    for (size_t i = 0; i < SENDS_MAX && size < SENDS_SIZE_MAX && !list_empty(&pubsub->unsent);
         i++) {
        struct pubsub_client *client =
            CONTAINER_OF(list_pop(&pubsub->unsent), struct pubsub_client, unsent);
        struct client_connection *connection = client->redis->connection;
        if (client->is_cut) {
            cut(node, client);
            continue;
        }
        if (client->held.size > 0 && client->redis->state != REDIS_WAITING_FOR_SUBSCRIPTION &&
            !connection->closing && connection->stream != NULL) {
            buf_append_slice(send_buffer_begin(&connection->out), buf_slice(&client->held));
            send_buffer_end(&connection->out);
            buf_done(&client->held);
        }
        size += send_buffer_size(&connection->out);
        connection_mark_dirty(connection);
    }
    node->shared.more_work = node->shared.more_work || !list_empty(&pubsub->unsent);
}

/* Confirms subscriptions that the other servers know. */
static void confirm(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    struct pubsub_client *client = redis->pubsub;
    list_remove(&redis->waiting);
    redis->state = REDIS_IDLE;
    pubsub_add_confirmation(redis, &client->held);
    redis_reply_without_store(connection, 0);
    redis_mark_ready(connection);
}

static void check_waiting(struct kvapp_node *node)
{
    struct pubsub *pubsub = pubsub_of(node);
    if (list_empty(&pubsub->waiting)) {
        return;
    }
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const bool is_busy = pubsub_is_busy(node);
    struct list *at = pubsub->waiting.next;
    while (at != &pubsub->waiting) {
        struct redis_connection *redis = CONTAINER_OF(at, struct redis_connection, waiting);
        at = at->next;
        if (redis->state == REDIS_WAITING_TO_PUBLISH && !is_busy) {
            list_remove(&redis->waiting);
            redis->state = REDIS_IDLE;
            redis_mark_ready(redis->connection);
        } else if (redis->state == REDIS_WAITING_FOR_SUBSCRIPTION &&
                   (now_ms >= redis->deadline_ms ||
                    pubsub_peers_know(node, redis->pubsub->version))) {
            confirm(redis->connection);
        }
    }
}

void pubsub_step(struct kvapp_node *node)
{
    struct pubsub *pubsub = pubsub_of(node);
    pubsub->work = 0;
    publish_queued(node);
    pubsub_peers_step(node);
    check_waiting(node);
    send_messages(node);
    check_behind(node);
}

void pubsub_init(struct kvapp_node *node)
{
    struct pubsub *pubsub = pubsub_of(node);
    subscriptions_init(&pubsub->subscriptions);
    list_init(&pubsub->unsent);
    list_init(&pubsub->behind);
    list_init(&pubsub->waiting);
    list_init(&pubsub->remotes);
    list_init(&pubsub->lost);
    caller_init(&pubsub->scripts, node, on_script_done);
    pubsub->scripts.has_many_clients = true;
    node->peers->events = &pubsub_peer_events;
}

void pubsub_done(struct kvapp_node *node)
{
    struct pubsub *pubsub = pubsub_of(node);
    pubsub_peers_done(node);
    subscriptions_done(&pubsub->subscriptions);
    caller_done(&pubsub->scripts);
    buf_done(&pubsub->queue);
    buf_done(&pubsub->text);
}

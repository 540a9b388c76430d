/*
 * Hands messages to subscribers, and disconnects those that do not read them.
 *
 * `client-output-buffer-limit` must not disconnect a subscriber only because a message is large. So
 * large messages do not count while the subscriber reads, up to EXEMPT_MESSAGES times the size of
 * the largest one. Once it has stalled, everything counts, except that the largest message cannot
 * break the hard limit.
 */
#include "redis/pubsub/pubsub.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "redis/connection.h"
#include "server/connections/front.h"
#include "server/logins/current_rules.h"

#include <stdlib.h>

enum {
    BEHIND_SIZE = 1024 * 1024, /* Clients with more unread bytes than this are looked at, */
    CHECK_MS = 100,            /* so often. */
    SHARES = 8, /* All of them together may use so many shares of the memory (memory/account.h). */
    COPIED_MAX = 1024,            /* Larger messages are stored once for all subscribers. */
    LARGE_SIZE = 2 * 1024 * 1024, /* A message above this, or above an output limit, is large. */
    EXEMPT_MESSAGES = 3,
    STALLED_US = 3 * 1000 * 1000, /* without progress of a send */
    /* Limits for one turn, so that other clients do not wait for long. */
    WORK_BYTES = 256,                 /* count like another message in pubsub.work */
    SENDS_MAX = 128,                  /* clients to which messages are sent, */
    SENDS_SIZE_MAX = 4 * 1024 * 1024, /* and how many bytes */
};

static const uint64_t UNREAD_ALL_MAX = 1024 * 1024 * 1024; /* bytes, of all that are behind */

/* ---- held messages ---- */

static size_t held_size(const struct pubsub_client *client)
{
    return client->held.size + client->held_shared_size;
}

static struct send_buffer_insert *held_inserts(const struct pubsub_client *client,
                                               size_t *ret_count)
{
    *ret_count = client->held_inserts.size / sizeof(struct send_buffer_insert);
    return (void *)client->held_inserts.data;
}

static void drop_held(struct pubsub_client *client)
{
    size_t count;
    const struct send_buffer_insert *inserts = held_inserts(client, &count);
    for (size_t i = 0; i < count; i++) {
        shared_bytes_release(inserts[i].shared.owner);
    }
    buf_done(&client->held_inserts);
    buf_done(&client->held);
    client->held_shared_size = 0;
}

void pubsub_send_held(struct pubsub_client *client)
{
    if (client->awaits_rules) {
        return;
    }
    struct send_buffer *out = &client->redis->connection->out;
    size_t count;
    const struct send_buffer_insert *inserts = held_inserts(client, &count);
    for (size_t i = 0, at = 0; i <= count; i++) {
        const size_t end = i < count ? inserts[i].at : client->held.size;
        buf_append(send_buffer_begin(out), client->held.data + at, end - at);
        send_buffer_end(out);
        at = end;
        if (i < count) {
            send_buffer_share(out, inserts[i].shared);
        }
    }
    drop_held(client);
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

    subscriber_confirm(&client->subscriber, larger(here, pubsub_of(front)->applied_elsewhere));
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
    drop_held(client);
    free(client);
    redis->pubsub = NULL;
}

/* Returns how many bytes of messages the client has not read. Replies do not count: they may be
 * large, and a client that does not read them has to wait with its requests. */
static size_t unread_size(const struct pubsub_client *client)
{
    const size_t unsent = send_buffer_size(&client->redis->connection->out);
    return least(unsent, client->sent_size) + held_size(client);
}

static const struct output_limit *limit_of(const struct pubsub_client *client)
{
    return &client->redis->connection->front->redis->kept.pubsub;
}

static bool is_large(const struct output_limit *limit, size_t size)
{
    return size > LARGE_SIZE || (limit->hard != 0 && size >= limit->hard) ||
           (limit->soft != 0 && size >= limit->soft);
}

/* Counts a message that is about to be added. Only shared messages may exceed the limits. */
static void count_message(struct pubsub_client *client, size_t size, bool is_shared)
{
    const bool has_read_all = send_buffer_size(&client->redis->connection->out) == 0;
    const size_t unread = unread_size(client);
    const size_t large_size = is_shared && is_large(limit_of(client), size) ? size : 0;
    const size_t largest_size = least(client->largest_size, unread);
    client->large_size = least(client->large_size, unread) + large_size;
    client->largest_size = large_size > largest_size ? large_size : largest_size;
    client->sent_size = (has_read_all ? held_size(client) : client->sent_size) + size;
}

static bool has_stalled(const struct pubsub_client *client)
{
    const struct send_buffer *out = &client->redis->connection->out;
    return out->is_sending && io_now_us(out->io) - out->send_began_us >= STALLED_US;
}

/* Returns the unread bytes that count for the limits. `stalled_exempt`: the bytes that are exempt
 * even if the client has stalled. */
static size_t counted_size(const struct pubsub_client *client, size_t stalled_exempt)
{
    const size_t exempt = least(client->large_size, EXEMPT_MESSAGES * client->largest_size);
    return minus(unread_size(client), exempt > 0 && has_stalled(client) ? stalled_exempt : exempt);
}

static bool breaks_hard_limit(const struct pubsub_client *client)
{
    const uint64_t hard = limit_of(client)->hard;
    return hard != 0 && counted_size(client, client->largest_size) >= hard;
}

static bool breaks_soft_limit(struct pubsub_client *client, uint64_t now_ms)
{
    struct output_limit soft = *limit_of(client);
    soft.hard = 0;
    return output_limit_is_broken(&soft, counted_size(client, 0), now_ms, &client->behind_since_ms);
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
    client->is_cut = breaks_hard_limit(client);
}

static void cut(struct front *front, struct pubsub_client *client)
{
    struct client_connection *connection = client->redis->connection;
    if (!connection_is_open(connection)) {
        return;
    }
    TRACE(front->trace, TRACE_WARN,
          "disconnecting client %s: the subscriber is not reading its messages fast enough, or "
          "there is no memory for them",
          connection_peer(connection).text);
    client->is_cut = true;
    subscriptions_remove_all(&pubsub_of(front)->subscriptions, &client->subscriber);
    connection_abort(connection);
}

/* Returns the memory that a client's unread messages take. Shared ones hardly count. */
static size_t own_size(const struct pubsub_client *client)
{
    return minus(unread_size(client),
                 client->redis->connection->out.shared_size + client->held_shared_size);
}

/* Returns how many bytes each client may have now, so that all together do not take too much. */
static size_t fair_share(const struct front *front)
{
    const struct pubsub *pubsub = pubsub_of(front);
    const uint64_t most = memory_share(front->memory, UNREAD_ALL_MAX / SHARES) * SHARES;
    uint64_t size = 0;
    LIST_EACH (struct pubsub_client, client, &pubsub->behind, behind) {
        size += own_size(client);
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
        if (!is_behind(limit_of(client), unread_size(client))) {
            leave_behind(pubsub, client);
        } else if (own_size(client) > share || breaks_hard_limit(client) ||
                   breaks_soft_limit(client, now_ms)) {
            cut(front, client);
        }
    }
}

/* ---- handing a message to clients ---- */

/*
 * A message as clients get it. RESP3 only changes the first byte. A message with an owner is not
 * copied: `bytes` only has what goes around its channel and its text.
 */
struct encoded_message {
    struct slice bytes;
    struct shared_bytes *shared[2]; /* copies for RESP2 and RESP3, once one client needs them */
    struct send_buffer_insert inserts[2];
    size_t insert_count;
    size_t size; /* with the inserts */
};

static uint8_t first_byte(const struct redis_connection *redis)
{
    return pubsub_version(redis) < 3 ? '*' : '>';
}

static void share_message(const struct redis_connection *redis, struct encoded_message *message)
{
    struct shared_bytes **shared = &message->shared[pubsub_version(redis) < 3 ? 0 : 1];
    if (*shared == NULL) {
        *shared = shared_bytes_new(message->bytes.size);
        memcpy((*shared)->data, message->bytes.data, message->bytes.size);
        (*shared)->data[0] = first_byte(redis);
    }
    send_buffer_share(
        &redis->connection->out,
        (struct shared_slice){*shared, slice_of((*shared)->data, message->bytes.size)});
}

static void append_bytes(const struct redis_connection *redis,
                         const struct encoded_message *message, struct buf *out)
{
    const size_t at = out->size;
    buf_append_slice(out, message->bytes);
    out->data[at] = first_byte(redis);
}

static void hold_message(struct pubsub_client *client, const struct encoded_message *message)
{
    for (size_t i = 0; i < message->insert_count; i++) {
        struct send_buffer_insert insert = message->inserts[i];
        insert.at += client->held.size;
        insert.shared.owner->references++;
        buf_append(&client->held_inserts, &insert, sizeof insert);
        client->held_shared_size += insert.shared.bytes.size;
    }
    append_bytes(client->redis, message, &client->held);
}

/* Whether messages would now stand before a confirmation or within the reply to an EXEC. */
static bool must_hold(const struct pubsub_client *client)
{
    return client->held.size > 0 || client->redis->is_executing_local || client->awaits_rules;
}

static bool is_gone(const struct pubsub_client *client)
{
    return client->is_cut || !connection_is_open(client->redis->connection);
}

/* A client has got something, which pubsub_step sends. */
static void note_unsent(struct pubsub *pubsub, struct pubsub_client *client)
{
    if (list_empty(&client->unsent)) {
        list_push(&pubsub->unsent, &client->unsent);
    }
    check_unread(pubsub, client);
}

static void cut_in_this_turn(struct front *front, struct pubsub_client *client)
{
    note_unsent(pubsub_of(front), client);
    client->is_cut = true;
    node_wake(front->node);
}

void pubsub_cut_subscribers(struct front *front, enum channel_kind kind, struct slice channel)
{
    struct subscriptions *subscriptions = &pubsub_of(front)->subscriptions;
    const struct channel *receiver = NULL;
    while ((receiver = subscriptions_match(subscriptions, kind, channel, receiver)) != NULL) {
        const struct list *all = &receiver->subscriptions;
        LIST_EACH (struct subscription, subscription, all, of_channel) {
            struct subscriber *one = subscription->subscriber;
            cut_in_this_turn(front, CONTAINER_OF(one, struct pubsub_client, subscriber));
        }
    }
}

/* Cuts the client off if there is no memory for its own copy of a large message. */
static bool overflows(struct pubsub_client *client, size_t size)
{
    struct front *front = client->redis->connection->front;
    if (size <= COPIED_MAX ||
        (memory_pressure(front->memory) != PRESSURE_CRITICAL &&
         (size <= LARGE_SIZE || size <= memory_request_room(front->memory)))) {
        return false;
    }
    cut_in_this_turn(front, client);
    return true;
}

void pubsub_check_rules(struct pubsub_client *client)
{
    struct front *front = client->redis->connection->front;
    if (!rules_are_current(front) && !client->awaits_rules) {
        client->awaits_rules = true;
        list_move_node(&pubsub_of(front)->awaiting_rules, &client->unsent);
        connection_mark_dirty(client->redis->connection); /* for its earlier messages */
    }
}

void pubsub_send(struct pubsub_client *client, struct slice bytes)
{
    struct front *front = client->redis->connection->front;
    struct send_buffer *out = &client->redis->connection->out;
    if (is_gone(client) || overflows(client, bytes.size)) {
        return;
    }
    count_message(client, bytes.size, false);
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
    pubsub_check_rules(client);
    const bool is_held = must_hold(client);
    const size_t copied_size = out->is_holding ? message->size : is_held ? message->bytes.size : 0;
    if (is_gone(client) || overflows(client, copied_size)) {
        return;
    }
    count_message(client, message->size, message->size > COPIED_MAX);
    if (is_held) {
        hold_message(client, message);
    } else if (message->insert_count > 0) {
        hold_message(client, message);
        pubsub_send_held(client);
    } else if (message->size > COPIED_MAX) {
        share_message(redis, message);
    } else {
        append_bytes(redis, message, send_buffer_begin(out));
        send_buffer_end(out);
    }
    note_unsent(pubsub_of(front), client);
}

/* Appends a bulk string, or leaves its bytes with their owner. */
static void put_bulk(struct shared_slice bulk, struct encoded_message *encoded,
                     const struct resp_writer *writer)
{
    if (bulk.owner == NULL || bulk.bytes.size <= COPIED_MAX) {
        resp_bulk(writer, bulk.bytes);
        return;
    }
    buf_print(writer->out, "$%zu\r\n", bulk.bytes.size);
    encoded->inserts[encoded->insert_count++] =
        (struct send_buffer_insert){bulk, writer->out->size};
    encoded->size += bulk.bytes.size;
    buf_print(writer->out, "\r\n");
}

static struct encoded_message encode_message(const struct channel *receiver,
                                             const struct pubsub_message *message, struct buf *out)
{
    const struct publication *publication = &message->publication;
    const struct resp_writer writer = {.out = out, .version = 2};
    struct encoded_message encoded = {0};
    buf_clear(out);
    if (receiver->kind == CHANNEL_PATTERN) {
        resp_array(&writer, 4);
        resp_bulk_string(&writer, "pmessage");
        resp_bulk(&writer, channel_name(receiver));
    } else {
        resp_array(&writer, 3);
        resp_bulk_string(&writer, publication->kind == CHANNEL_SHARD ? "smessage" : "message");
    }
    put_bulk((struct shared_slice){message->owner, publication->channel}, &encoded, &writer);
    put_bulk((struct shared_slice){message->owner, publication->message}, &encoded, &writer);
    encoded.bytes = buf_slice(out);
    encoded.size += out->size;
    return encoded;
}

void pubsub_deliver(struct front *front, const struct channel *receiver,
                    const struct pubsub_message *message)
{
    struct pubsub *pubsub = pubsub_of(front);
    struct encoded_message encoded = encode_message(receiver, message, &pubsub->text);
    const struct list *all = &receiver->subscriptions;
    /* A guest's client gets all other messages from its own server. */
    const bool stays_in_shard = message->source == FROM_EVENTS || receiver->kind == CHANNEL_SHARD;
    LIST_EACH (const struct subscription, subscription, all, of_channel) {
        struct pubsub_client *client =
            CONTAINER_OF(subscription->subscriber, struct pubsub_client, subscriber);
        if ((message->source != FROM_LOG ||
             message->publication.index > subscription->after_index) &&
            (stays_in_shard || client->redis->guest == NULL)) {
            deliver(front, client, &encoded);
        }
    }
    for (size_t i = 0; i < 2; i++) {
        if (encoded.shared[i] != NULL) {
            shared_bytes_release(encoded.shared[i]);
        }
    }
    pubsub->work += receiver->subscriber_count * (1 + encoded.size / WORK_BYTES);
    redis_clear_buffer(&pubsub->text);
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
        if (client->held.size > 0 && !client->is_waiting && connection_is_open(connection)) {
            pubsub_send_held(client);
        }
        size += send_buffer_size(&connection->out);
        connection_mark_dirty(connection);
    }
    if (!list_empty(&pubsub->unsent)) {
        node_wake(front->node);
    }
}

static void end_waits_for_rules(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    while (!list_empty(&pubsub->awaiting_rules) &&
           (rules_are_current(front) || rules_are_overdue(front))) {
        struct pubsub_client *client =
            CONTAINER_OF(list_pop(&pubsub->awaiting_rules), struct pubsub_client, unsent);
        client->awaits_rules = false;
        if (rules_are_current(front)) {
            list_push(&pubsub->unsent, &client->unsent);
        } else {
            drop_held(client);
            connection_abort(client->redis->connection);
        }
    }
}

void pubsub_clients_step(struct front *front)
{
    end_waits_for_rules(front);
    send_messages(front);
    check_behind(front);
}

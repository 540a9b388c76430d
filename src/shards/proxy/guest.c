/*
 * The owner's end of a tunnel: an ordinary Redis connection, whose stream is the tunnel.
 *
 * A link is bound to the term in which this server has accepted it as the leader. When that ends,
 * the link is closed, and nothing that its guests reply is passed on any more. The other server
 * then resumes their rounds at the next leader.
 */
#include "shards/proxy/internal.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "redis/pubsub/pubsub.h"
#include "redis/state/resp/resp_client.h"

#include <stdlib.h>

/* After a larger send, the connection may have more to write when that completes. */
enum { QUIET_SEND_MAX = LIMIT(16 * 1024, 256) };

bool guests_may_serve(const struct link *link)
{
    const struct kvapp_node *node = link->server->host.node;
    return view_is_serving(node) && view_is_leader(node) && view_term(node) == link->term;
}

static void mark_due(struct guest *guest)
{
    if (list_empty(&guest->due)) {
        list_push(&guest->proxy->due_guests, &guest->due);
    }
}

/* ---- closing ---- */

static void detach(struct guest *guest)
{
    hash_table_remove(&guest->proxy->guests, &guest->node);
    list_move_node(&guest->proxy->closing_guests, &guest->at);
    list_remove(&guest->due);
    buf_done(&guest->input);
    guest->link = NULL;
}

static void close_guest(struct guest *guest)
{
    detach(guest);
    connection_abort(guest->connection);
}

void guests_close(struct link *link)
{
    while (!list_empty(&link->guests)) {
        close_guest(CONTAINER_OF(link->guests.next, struct guest, at));
    }
}

void guest_free(struct guest *guest)
{
    CHECK(guest->link == NULL);
    redis_of(guest->connection)->guest = NULL;
    list_remove(&guest->at);
    buf_done(&guest->receipts);
    inquiry_forget(guest);
    free(guest);
}

/* ---- replies ---- */

static void send_bytes(struct guest *guest, struct slice bytes)
{
    directory_tell(guest->link); /* It explains a MOVED, and shows what a reply lacks. */
    proxy_send(guest->link, &(struct tunnel_message){.tunnel = guest->node.hash,
                                                     .kind = TUNNEL_DATA,
                                                     .grant = (uint32_t)guest->ungranted,
                                                     .bytes = bytes});
    guest->credit -= bytes.size;
    guest->ungranted = 0;
}

static void send_replies(struct guest *guest)
{
    while (guest->stream.send != NULL && guest->credit > 0 && guests_may_serve(guest->link)) {
        if (send_buffer_size(&guest->link->out) > LINK_BACKLOG_MAX) {
            mark_due(guest); /* The end of the link's send causes a turn. */
            return;
        }
        const struct slice bytes = virtual_stream_take(&guest->stream, guest->credit);
        if (bytes.size == 0) {
            return;
        }
        send_bytes(guest, bytes);
    }
}

static void on_change(struct virtual_stream *stream)
{
    struct guest *guest = CONTAINER_OF(stream, struct guest, stream);
    if (guest->link == NULL) {
        return;
    }
    if (stream->is_closed) {
        if (guests_may_serve(guest->link)) {
            proxy_send(guest->link,
                       &(struct tunnel_message){.tunnel = guest->node.hash, .kind = TUNNEL_CLOSE});
        }
        detach(guest);
        return;
    }
    send_replies(guest);
    mark_due(guest);
    /* Usually the send can complete in whichever turn comes next. */
    const struct client_connection *connection = guest->connection;
    if (guest->input.size > 0 || connection->ended || connection->paused ||
        connection->out.is_holding || send_buffer_size(&connection->out) > QUIET_SEND_MAX) {
        node_wake(connection->front->node);
    }
}

/* ---- requests ---- */

static void deliver(struct guest *guest, struct slice bytes)
{
    guest->ungranted += bytes.size;
    guest->stream.receive->on_done(guest->stream.receive, bytes, 0);
    if (guest->link != NULL && guest->ungranted >= TUNNEL_REQUEST_WINDOW / 2) {
        send_bytes(guest, slice_of(NULL, 0));
    }
}

static void begin_round(struct guest *guest, const struct tunnel_round *round)
{
    guest->round = *round;
    guest->first_request = redis_of(guest->connection)->request_count - guest->control_count;
    guest->awaits_fence = round->is_resumed;
    guest->asked_ms = guest->deadline_ms = 0;
    guest->lacks_receipts[false] = guest->lacks_receipts[true] = false;
    guest->replayed_size = 0;
    buf_done(&guest->receipts);
    guest_set_context(guest, round->context);
}

static void take_requests(struct guest *guest, struct slice bytes)
{
    if (bytes.size > 0 && guest->stream.receive != NULL && guest->input.size == 0 &&
        !guest->awaits_fence) {
        deliver(guest, bytes);
    } else {
        buf_append_slice(&guest->input, bytes);
        mark_due(guest);
    }
}

void guest_expect_ids(struct guest *guest)
{
    guest->owes_ids = true;
    mark_due(guest);
}

static void push_ids(struct guest *guest)
{
    const struct caller *caller = &guest->connection->caller;
    const struct slice ids = waits_fixed_ids(caller);
    guest->owes_ids = caller->wait != 0 && !waits_is_blocked(caller);
    if (guest->owes_ids) {
        mark_due(guest); /* The end of its read causes a turn. */
    } else if (ids.size > 0) {
        struct buf push = {0};
        buf_print(&push, GUEST_FIXED_IDS);
        request_add(&push, ids);
        pubsub_send(pubsub_client_of(redis_of(guest->connection)), buf_slice(&push));
        buf_done(&push);
    }
}

static void step(struct guest *guest)
{
    if (guest->owes_ids) {
        push_ids(guest);
    }
    send_replies(guest);
    virtual_stream_complete(&guest->stream);
    if (guest->awaits_fence && !resume_begin(guest)) {
        mark_due(guest);
        proxy_poll(guest->proxy);
        return;
    }
    if (guest->input.size > 0 && guest->stream.receive != NULL) {
        struct buf input = {0};
        buf_move(&input, &guest->input);
        deliver(guest, buf_slice(&input));
        buf_done(&input);
        node_wake(guest->connection->front->node);
    }
}

void guests_step(struct proxy *proxy)
{
    EACH_LINK (proxy->server, link) {
        if (link->process != 0 && !link->is_outbound && link->state == LINK_UP &&
            !guests_may_serve(link)) {
            link_close(link, NULL);
        }
    }
    struct list due;
    list_init(&due);
    list_move(&due, &proxy->due_guests);
    LIST_DRAIN (struct guest, guest, &due, due) {
        step(guest);
    }
}

/* ---- messages ---- */

static void open_guest(struct link *link, const struct tunnel_message *message)
{
    struct front *front = front_of(link->server->host.node);
    login_update(front);
    struct account *account = accounts_find(&front->users->accounts, message->user);
    char text[ADDRESS_SIZE_MAX];
    struct io_address address = {0};
    text_copy(text, sizeof text, message->address);
    (void)io_address_parse(text, &address);
    struct guest *guest = memory_new(1, sizeof *guest);
    virtual_stream_init(&guest->stream, front->io, &address, on_change);
    guest->connection = account == NULL
                            ? NULL
                            : connection_admit_guest(front, guest->stream.stream, &redis_protocol);
    if (guest->connection == NULL) {
        const char *error = account == NULL
                                ? "TRYAGAIN the key's shard does not know this user yet"
                                : "OOM the key's shard has no memory left for another client";
        proxy_send(link, &(struct tunnel_message){.tunnel = message->tunnel,
                                                  .kind = TUNNEL_CLOSE,
                                                  .bytes = slice_of_string(error)});
        io_stream_close(front->io, guest->stream.stream, NULL);
        free(guest);
        return;
    }
    struct redis_connection *redis = redis_of(guest->connection);
    login_as(guest->connection, account);
    redis->guest = guest;
    redis->may_span_slots = true;
    buf_append_slice(&redis->name, message->bytes);
    guest->proxy = link->server->proxy;
    guest->link = link;
    guest->process = link->process;
    guest->credit = TUNNEL_REPLY_WINDOW;
    list_init(&guest->due);
    list_push_new(&link->guests, &guest->at);
    hash_table_insert(&guest->proxy->guests, &guest->node, message->tunnel);
}

int guests_take_message(struct link *link, const struct tunnel_message *message)
{
    struct hash_node *node = hash_table_find(&link->server->proxy->guests, message->tunnel);
    struct guest *guest = node == NULL ? NULL : CONTAINER_OF(node, struct guest, node);
    if (!guests_may_serve(link)) {
        return 0; /* guests_step closes the link. */
    }
    if (guest == NULL) {
        if (message->kind == TUNNEL_OPEN) {
            open_guest(link, message);
        }
        return 0;
    }
    if (guest->link != link || message->kind == TUNNEL_OPEN ||
        guest->input.size + message->bytes.size > TUNNEL_REQUEST_WINDOW) {
        return KV_ERR_MALFORMED;
    }
    if (message->kind == TUNNEL_CLOSE) {
        close_guest(guest);
        return 0;
    }
    guest->credit += message->grant;
    if (message->kind == TUNNEL_UNBLOCK) {
        (void)waits_unblock(&guest->connection->caller, message->bytes);
        return 0;
    }
    if (message->kind == TUNNEL_ROUND) {
        begin_round(guest, &message->round);
    }
    if (guest->stream.send != NULL) {
        mark_due(guest);
    }
    take_requests(guest, message->bytes);
    return 0;
}

/*
 * Publish/subscribe with the other servers. Each server sends only on the connection that it
 * opened, so a subscription on server 1 and a message for it take these paths:
 *
 *     1 ──── Subscriptions: 1 client listens to "news" ────► 2
 *     1 ◄─── PubsubProgress: I know ──────────────────────── 2    1 confirms the SUBSCRIBE
 *     1 ◄─── Publication: "news", "hello" ────────────────── 2    a client of 2 publishes
 *     1 ──── PubsubProgress: my clients have it ───────────► 2
 *
 * When the connection from a server closes, its subscriptions are forgotten. The next connection
 * begins with all of them. A witness has no clients, so it sends nothing and ignores what it gets.
 *
 * A large message shares the connection with Raft's messages, which must not wait for it. So it
 * stays in the peer's backlog and is sent in parts, WINDOW_PARTS ahead of the receiver's progress.
 * Later messages queue up after it, which keeps their order.
 *
 * There is no second connection for large messages, because it would need its own handshake, and
 * messages would have to be ordered across the two connections.
 */
#include "redis/pubsub/pubsub.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "redis/connection.h"
#include "redis/state/message_limit.h"
#include "server/connections/front.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    CHANGES_SIZE = 64 * 1024,         /* bytes of changes in one message, about */
    CHANGES_ON_WAY_MAX = 1024 * 1024, /* Raft's messages should not wait behind more than that. */
    ON_WAY_FULL = 1024 * 1024,        /* bytes on the way to a server after which clients wait, */
    ON_WAY_MAX = 8 * 1024 * 1024,     /* and after which messages are dropped */
    STALLED_MS = 1000,                /* how long clients wait for a server without progress */
    SETTLED_MAX = 10 * 1000,          /* channels in one turn */
    PUBLICATION_COST = 64,            /* bytes for which a message counts besides its own */
    PART_SIZE = LIMIT(128 * 1024, 2048),
    WINDOW_PARTS = 6,
};

STATIC_CHECK((WINDOW_PARTS + 1) * (PART_SIZE + PUBLICATION_COST) < ON_WAY_FULL,
             "one large message does not make other publishers wait");

static struct pubsub_remote *find_remote(struct pubsub *pubsub, uint64_t id)
{
    LIST_EACH (struct pubsub_remote, remote, &pubsub->remotes, link) {
        if (remote->id == id) {
            return remote;
        }
    }
    return NULL;
}

/* ---- connections to other servers ---- */

/* Returns the place of a server that is connected; with the id 0 a free place. NULL: there is none.
 */
static struct pubsub_peer *find_peer(struct pubsub *pubsub, uint64_t id)
{
    for (size_t i = 0; i < pubsub->peer_count; i++) {
        if (pubsub->peers[i].id == id) {
            return &pubsub->peers[i];
        }
    }
    if (id == 0 && pubsub->peer_count < OUTBOUNDS_MAX) {
        return &pubsub->peers[pubsub->peer_count++];
    }
    return NULL;
}

void pubsub_peers_disconnected(struct front *front, uint64_t id)
{
    struct pubsub_peer *peer = id == 0 ? NULL : find_peer(pubsub_of(front), id);
    if (peer != NULL) {
        subscriptions_end_changes(&peer->cursor);
        message_queue_done(&peer->backlog);
        *peer = (struct pubsub_peer){0};
    }
}

void pubsub_peers_connected(struct front *front, uint64_t id)
{
    struct pubsub *pubsub = pubsub_of(front);
    struct subscriptions *subscriptions = &pubsub->subscriptions;
    pubsub_peers_disconnected(front, id);
    struct pubsub_remote *remote = find_remote(pubsub, id);
    if (remote != NULL && remote->progress.position != 0) {
        remote->owes_progress = true; /* The last report may have been lost. */
    }
    struct pubsub_peer *peer = find_peer(pubsub, 0);
    if (peer == NULL) {
        return;
    }
    if (subscriptions->version < UINT32_MAX) {
        /* Versions start at random, so that no confirmation to an earlier process fits. */
        subscriptions->version += ((uint64_t)io_random(front->io) >> 2) + UINT32_MAX;
    }
    subscriptions->version++;
    *peer = (struct pubsub_peer){
        .id = id,
        .is_new = true,
        .first_version = subscriptions->version,
    };
    subscriptions_begin_changes(subscriptions, &peer->cursor);
}

/* The role is only known from the peer's own connection, which may come later than this server's.
 * A peer that has confirmed anything is a data member. */
static void drop_if_witness(struct front *front, const struct pubsub_peer *peer)
{
    if (peer->id != 0 && peer->known_version == 0 &&
        view_of_member(front->node, peer->id).is_witness) {
        pubsub_peers_disconnected(front, peer->id);
    }
}

/* Sends one message with changes. Returns true if the server has been told everything. */
static bool tell_changes(struct subscriptions *subscriptions, struct pubsub_peer *peer,
                         struct send_buffer *out)
{
    struct buf changes = {0};
    struct subscriptions_message message = {.is_first = peer->is_new};
    const struct channel *channel = NULL;
    while (changes.size < CHANGES_SIZE &&
           (channel = subscriptions_next_change(subscriptions, &peer->cursor)) != NULL) {
        const struct subscription_change change = {
            .subscribers = channel->subscriber_count,
            .kind = channel->kind,
            .name = channel_name(channel),
        };
        subscription_change_encode(&change, &changes);
        message.count++;
    }
    message.changes = buf_slice(&changes);
    message.tag = channel == NULL ? subscriptions->version : 0;
    subscriptions_message_encode(&message, send_buffer_begin(out));
    send_buffer_end(out);
    buf_done(&changes);
    peer->is_new = false;
    return channel == NULL;
}

static void tell_peer(struct front *front, struct pubsub_peer *peer)
{
    struct subscriptions *subscriptions = &pubsub_of(front)->subscriptions;
    while (peer->told_version != subscriptions->version) {
        struct send_buffer *out = peers_send_buffer(front->peers, peer->id);
        if (out == NULL || send_buffer_size(out) > CHANGES_ON_WAY_MAX) {
            return; /* A later turn continues. */
        }
        if (tell_changes(subscriptions, peer, out)) {
            peer->told_version = subscriptions->version;
        }
    }
}

static uint64_t on_way(const struct pubsub_peer *peer)
{
    return peer->sent_position - peer->known_position;
}

static uint64_t cost_of(const struct publication *publication)
{
    return PUBLICATION_COST + publication->channel.size + publication->message.size;
}

static void send_one(struct pubsub_peer *peer, struct publication publication,
                     struct send_buffer *out)
{
    peer->sent_position += cost_of(&publication);
    publication.position = peer->sent_position;
    publication_encode(&publication, send_buffer_begin(out));
    send_buffer_end(out);
}

/* Returns the bytes that a new message would wait for. The oldest message of the backlog does not
 * count, so that other publishers continue while one large message is being sent. */
static uint64_t load_of(const struct pubsub_peer *peer)
{
    struct pubsub_message oldest;
    return message_queue_peek(&peer->backlog, &oldest)
               ? on_way(peer) + peer->backlog.size - pubsub_message_size(&oldest)
               : on_way(peer);
}

/* Logged messages are small enough for one frame, and only that has their index. */
static bool needs_parts(const struct front *front, const struct pubsub_message *message)
{
    return pubsub_message_size(message) > pubsub_of(front)->part_size &&
           message->publication.index == 0;
}

/* Sends as much of the backlog as the window allows. A turn after the next progress continues. */
static void send_backlog(struct front *front, struct pubsub_peer *peer)
{
    const size_t part_size = pubsub_of(front)->part_size;
    struct pubsub_message message;
    while (message_queue_peek(&peer->backlog, &message) && !peer->is_new &&
           on_way(peer) < WINDOW_PARTS * part_size) {
        struct send_buffer *out = peers_send_buffer(front->peers, peer->id);
        if (out == NULL) {
            return;
        }
        struct publication part = message.publication;
        if (peer->backlog_sent > 0) {
            (void)publication_split(&message.publication, peer->backlog_sent);
        }
        if (peer->backlog_sent > 0 || needs_parts(front, &message)) {
            part = publication_split(&message.publication, part_size);
        }
        send_one(peer, part, out);
        peer->backlog_sent += part.channel.size + part.message.size;
        if (!part.is_continued) {
            peer->backlog_sent = 0;
            message_queue_pop(&peer->backlog);
        }
    }
}

bool pubsub_peers_send(struct front *front, uint64_t id, const struct pubsub_message *message)
{
    struct pubsub_peer *peer = find_peer(pubsub_of(front), id);
    if (peer == NULL || load_of(peer) > ON_WAY_MAX) {
        return false;
    }
    if (needs_parts(front, message) || peer->backlog.size > 0) {
        message_queue_push(&peer->backlog, *message);
        return true;
    }
    struct send_buffer *out = peers_send_buffer(front->peers, id);
    if (out != NULL) {
        send_one(peer, message->publication, out);
    }
    return out != NULL;
}

bool pubsub_peers_know(const struct front *front, uint64_t version, uint64_t ignored_below)
{
    const struct pubsub *pubsub = pubsub_of(front);
    for (size_t i = 0; i < pubsub->peer_count; i++) {
        const uint64_t known = pubsub->peers[i].known_version;
        if (pubsub->peers[i].id != 0 && known < version && known >= ignored_below) {
            return false;
        }
    }
    return true;
}

bool pubsub_peers_are_full(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    bool are_full = false;
    for (size_t i = 0; i < pubsub->peer_count; i++) {
        struct pubsub_peer *peer = &pubsub->peers[i];
        if (peer->id == 0 || load_of(peer) <= ON_WAY_FULL) {
            peer->full_since_ms = 0;
            continue;
        }
        if (peer->full_since_ms == 0) {
            peer->full_since_ms = front_now_ms(front);
        }
        are_full = are_full || front_now_ms(front) - peer->full_since_ms < STALLED_MS;
    }
    return are_full;
}

static int take_progress(struct front *front, uint64_t from, struct slice payload)
{
    struct pubsub *pubsub = pubsub_of(front);
    struct pubsub_progress progress;
    int err = pubsub_progress_decode(payload, &progress);
    struct pubsub_peer *peer = err == 0 ? find_peer(pubsub, from) : NULL;
    if (peer == NULL) {
        return err;
    }
    pubsub->applied_elsewhere = larger(pubsub->applied_elsewhere, progress.applied);
    if (progress.tag >= peer->first_version && progress.tag <= pubsub->subscriptions.version &&
        progress.tag > peer->known_version) {
        peer->known_version = progress.tag;
    }
    if (progress.position <= peer->sent_position && progress.position > peer->known_position) {
        peer->known_position = progress.position;
        peer->full_since_ms = 0;
    }
    return 0;
}

/* ---- connections from other servers ---- */

static void drop_parts(struct pubsub_remote *remote)
{
    message_parts_done(&remote->parts);
    remote->part_position = 0;
}

void pubsub_peers_lost(struct front *front, uint64_t id)
{
    struct pubsub *pubsub = pubsub_of(front);
    struct pubsub_remote *remote = find_remote(pubsub, id);
    if (remote != NULL) {
        list_move_node(&pubsub->lost, &remote->link);
    }
}

static int take_subscriptions(struct front *front, uint64_t from, struct slice payload)
{
    struct pubsub *pubsub = pubsub_of(front);
    struct subscriptions_message message;
    int err = subscriptions_message_decode(payload, &message);
    if (err != 0) {
        return err;
    }
    if (message.is_first) {
        pubsub_peers_lost(front, from);
        struct pubsub_remote *remote = memory_new(1, sizeof *remote);
        remote->id = from;
        remote_server_init(&remote->server);
        list_push_new(&pubsub->remotes, &remote->link);
        if (find_peer(pubsub, from) == NULL) {
            pubsub_peers_connected(
                front, from); /* drop_if_witness may have seen the role before a restart. */
        }
    }
    struct pubsub_remote *remote = find_remote(pubsub, from);
    if (remote == NULL) {
        return 0; /* The message came on a connection that is closed. */
    }
    struct reader changes = reader_of(message.changes);
    struct subscription_change change;
    while (subscription_change_next(&changes, &change)) {
        subscriptions_set_remote(&pubsub->subscriptions, &remote->server, &change);
    }
    if (message.tag != 0) {
        remote->progress.tag = message.tag;
        remote->owes_progress = true;
    }
    return 0;
}

/* Appends a part to those before it. Returns false if they were lost with a connection, or if
 * there is no memory for the message. */
static bool add_part(struct front *front, struct pubsub_remote *remote,
                     const struct publication *part)
{
    if (!part->continues) {
        drop_parts(remote);
    } else if (remote->part_position == 0 ||
               remote->part_position + cost_of(part) != part->position) {
        return false;
    }
    if (remote->parts.bytes.size > PUBLICATION_SIZE_MAX && !pubsub_has_room_for_part(front, part)) {
        TRACE(front->trace, TRACE_WARN,
              "dropped a large pub/sub message from node %" PRIu64
              ": not enough memory; publish smaller messages, or add memory",
              remote->id);
        pubsub_cut_subscribers(front, part->kind, message_parts_channel(&remote->parts));
        return false;
    }
    remote->part_position = part->position;
    return message_parts_add(&remote->parts, part, PUBLISHED_SIZE_MAX);
}

/* Each part counts as progress, since the sender waits for that before it sends more. */
static void take_part(struct front *front, uint64_t from, const struct publication *part)
{
    struct pubsub_remote *remote = find_remote(pubsub_of(front), from);
    struct pubsub_message message = {
        .publication = {.position = part->position, .kind = part->kind},
        .source = FROM_NOWHERE,
        .sender = from,
    };
    if (remote != NULL && !add_part(front, remote, part)) {
        drop_parts(remote);
    } else if (remote != NULL && !part->is_continued) {
        message_parts_finish(&remote->parts, &message);
        message.source = FROM_HERE;
        drop_parts(remote);
    }
    if (from == view_leader(front->node)) {
        script_messages_defer(front);
    }
    script_messages_receive(front, message);
    pubsub_message_unref(&message);
}

static int take_publication(struct front *front, uint64_t from, struct slice payload)
{
    struct publication publication;
    int err = publication_decode(payload, &publication);
    if (err == 0 && (publication.is_continued || publication.continues)) {
        take_part(front, from, &publication);
    } else if (err == 0) {
        script_messages_receive(front, (struct pubsub_message){.publication = publication,
                                                               .source = FROM_HERE,
                                                               .sender = from});
    }
    return err;
}

int pubsub_peers_take_message(struct front *front, uint64_t from, const struct frame *frame)
{
    if (front->config->is_witness) {
        return 0;
    }
    switch (frame->type) {
    case FRAME_SUBSCRIPTIONS:
        /* Subscriptions are void if their connection was lost meanwhile. */
        return inbound_is_connected(front->peers, from)
                   ? take_subscriptions(front, from, frame->payload)
                   : 0;
    case FRAME_PUBLICATION:
        return take_publication(front, from, frame->payload);
    default:
        return take_progress(front, from, frame->payload);
    }
}

static void tell_progress(struct front *front, struct pubsub_remote *remote)
{
    struct send_buffer *out =
        remote->owes_progress ? peers_reply_buffer(front->peers, remote->id) : NULL;
    if (out != NULL) {
        remote->progress.applied = kv_applied_index(view_keys(front->node));
        pubsub_progress_encode(&remote->progress, send_buffer_begin(out));
        send_buffer_end(out);
        remote->owes_progress = false;
    }
}

/* Forgets a part of what lost servers have said. Returns true when nothing is left. */
static bool forget_lost(struct pubsub *pubsub)
{
    while (!list_empty(&pubsub->lost)) {
        struct pubsub_remote *remote = CONTAINER_OF(pubsub->lost.next, struct pubsub_remote, link);
        if (!subscriptions_forget_remote(&pubsub->subscriptions, &remote->server, SETTLED_MAX)) {
            return false;
        }
        list_remove(&remote->link);
        drop_parts(remote);
        free(remote);
    }
    return true;
}

/* ---- the turn ---- */

void pubsub_peers_step(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    for (size_t i = 0; i < pubsub->peer_count; i++) {
        drop_if_witness(front, &pubsub->peers[i]);
        if (pubsub->peers[i].id != 0) {
            tell_peer(front, &pubsub->peers[i]);
            send_backlog(front, &pubsub->peers[i]);
        }
    }
    LIST_EACH (struct pubsub_remote, remote, &pubsub->remotes, link) {
        tell_progress(front, remote);
    }
    if (!forget_lost(pubsub) || !subscriptions_settle(&pubsub->subscriptions, SETTLED_MAX)) {
        node_wake(front->node);
    }
}

size_t pubsub_peers_memory(const struct front *front)
{
    const struct pubsub *pubsub = pubsub_of(front);
    size_t size = 0;
    for (size_t i = 0; i < pubsub->peer_count; i++) { /* Backlogs share their large messages. */
        size = pubsub->peers[i].backlog.size > size ? pubsub->peers[i].backlog.size : size;
    }
    LIST_EACH (struct pubsub_remote, remote, &pubsub->remotes, link) {
        size += remote->parts.bytes.size;
    }
    return size;
}

void pubsub_peers_init(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    list_init(&pubsub->remotes);
    list_init(&pubsub->lost);
    pubsub->part_size = PART_SIZE;
}

void pubsub_peers_done(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    for (size_t i = 0; i < pubsub->peer_count; i++) {
        pubsub_peers_disconnected(front, pubsub->peers[i].id);
    }
    list_move(&pubsub->lost, &pubsub->remotes);
    while (!forget_lost(pubsub)) {
    }
}

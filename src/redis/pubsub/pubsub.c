#include "redis/pubsub/pubsub.h"

#include "redis/connection.h"
#include "server/connections/front.h"
#include "server/route.h"

/* Messages handed to clients in one turn, so that other clients do not wait for long. */
enum { WORK_MAX = 20 * 1000 };

/* ---- publishing ---- */

uint64_t pubsub_publish_here(struct front *front, const struct pubsub_message *message)
{
    const struct publication *publication = &message->publication;
    struct pubsub *pubsub = pubsub_of(front);
    const struct channel *receiver = NULL;
    const uint64_t tried = pubsub->subscriptions.patterns.tried;
    uint64_t count = 0;
    while ((receiver = subscriptions_match(&pubsub->subscriptions, publication->kind,
                                           publication->channel, receiver)) != NULL) {
        count += receiver->subscriber_count;
        LIST_EACH (const struct remote_channel, remote, &receiver->remotes, of_channel) {
            CONTAINER_OF(remote->server, struct pubsub_remote, server)->receivers +=
                remote->subscriber_count;
        }
        if (receiver->subscriber_count > 0) {
            pubsub_deliver(front, receiver, message);
        }
    }
    pubsub->work += 1 + pubsub->subscriptions.patterns.tried - tried;
    return count;
}

static uint64_t publish_everywhere(struct front *front, const struct pubsub_message *message)
{
    const struct list *remotes = &pubsub_of(front)->remotes;
    LIST_EACH (struct pubsub_remote, remote, remotes, link) {
        remote->receivers = 0;
    }
    uint64_t count = pubsub_publish_here(front, message);
    LIST_EACH (const struct pubsub_remote, remote, remotes, link) {
        /* The other side of a split stays connected for a while, but gets messages by a link. */
        if (remote->receivers > 0 && !peers_is_of_other_shard(front->peers, remote->id) &&
            pubsub_peers_send(front, remote->id, message)) {
            count += remote->receivers;
        }
    }
    if (front->shards->directory != NULL && message->source != FROM_SHARD &&
        message->publication.kind == CHANNEL_PLAIN) {
        pubsub_shards_send(front, message);
    }
    node_wake(front->node); /* pubsub_step sends the messages. */
    return count;
}

void pubsub_queue_message(struct front *front, const struct pubsub_message *message)
{
    message_queue_push(&pubsub_of(front)->queue, *message);
    pubsub_of(front)->queued_scripts += message->source == FROM_SCRIPT;
}

void pubsub_queue(struct front *front, enum message_source source,
                  const struct publication *publication)
{
    const struct pubsub_message message = {.publication = *publication, .source = source};
    pubsub_queue_message(front, &message);
}

/* Records that the messages of server `id` were delivered up to `position`. */
static void note_progress(struct pubsub *pubsub, uint64_t id, uint64_t position)
{
    LIST_EACH (struct pubsub_remote, remote, &pubsub->remotes, link) {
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
    return pubsub->queue.size <= 2 * front->memory->request_max;
}

static bool is_full(const struct pubsub *pubsub, uint64_t id)
{
    for (size_t i = 0; i < pubsub->peer_count; i++) {
        if (pubsub->peers[i].id == id) {
            return pubsub->peers[i].full_since_ms != 0;
        }
    }
    return false;
}

bool pubsub_awaits_server(struct front *front, const struct publication *publication)
{
    struct pubsub *pubsub = pubsub_of(front);
    if (!pubsub_peers_are_full(front)) {
        return false;
    }
    const struct channel *receiver = NULL;
    while ((receiver = subscriptions_match(&pubsub->subscriptions, publication->kind,
                                           publication->channel, receiver)) != NULL) {
        LIST_EACH (const struct remote_channel, remote, &receiver->remotes, of_channel) {
            if (is_full(pubsub, CONTAINER_OF(remote->server, struct pubsub_remote, server)->id)) {
                return true;
            }
        }
    }
    return false;
}

static bool must_wait(struct front *front, const struct pubsub_message *message)
{
    const enum message_source source = message->source;
    return ((source == FROM_SCRIPT || source == FROM_SHARD) &&
            pubsub_awaits_server(front, &message->publication)) ||
           (source == FROM_SCRIPT && pubsub_shards_are_full(front));
}

static void publish_queued(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    struct pubsub_message message;
    while (pubsub->work < WORK_MAX && message_queue_peek(&pubsub->queue, &message)) {
        if (must_wait(front, &message) && queue_has_room(front)) {
            break; /* A turn after their next progress continues. */
        }
        if (message.source == FROM_SCRIPT || message.source == FROM_SHARD) {
            (void)publish_everywhere(front, &message);
            pubsub->queued_scripts -= message.source == FROM_SCRIPT;
        } else if (message.source == FROM_EVENTS) {
            if (!pubsub_publish_event(front, &message.publication)) {
                continue;
            }
        } else if (message.source != FROM_NOWHERE) {
            (void)pubsub_publish_here(front, &message);
        }
        note_progress(pubsub, message.sender, message.publication.position);
        message_queue_pop(&pubsub->queue);
    }
    if (pubsub->work >= WORK_MAX) {
        node_wake(front->node);
    }
}

uint64_t pubsub_publish(struct front *front, struct pubsub_message message)
{
    publish_queued(front); /* A script before the request may have published something. */
    if ((pubsub_is_busy(front) || must_wait(front, &message)) && queue_has_room(front)) {
        /* Only a request in a transaction or after a write gets here, since it cannot wait. */
        pubsub_queue_message(front, &message);
        return subscriptions_receivers(&pubsub_of(front)->subscriptions, message.publication.kind,
                                       message.publication.channel);
    }
    pubsub_message_ref(&message);
    const uint64_t count = publish_everywhere(front, &message);
    pubsub_message_unref(&message);
    return count;
}

bool pubsub_is_congested(struct front *front)
{
    return pubsub_of(front)->queued_scripts > 0 || pubsub_peers_are_full(front) ||
           pubsub_shards_are_full(front);
}

bool pubsub_is_busy(struct front *front)
{
    return pubsub_of(front)->work >= WORK_MAX || pubsub_of(front)->queued_scripts > 0 ||
           pubsub_shards_are_full(front);
}

size_t pubsub_memory(const struct front *front)
{
    const struct pubsub *pubsub = pubsub_of(front);
    return pubsub->queue.size + pubsub->scripts.waiting.size + pubsub->scripts.deferred.size +
           pubsub_peers_memory(front) + pubsub_shards_memory(front);
}

/* The next frame arrives before this is asked again. Without room for it, memory would become
 * critical, and unrelated clients would be disconnected. */
bool pubsub_has_room_for_part(const struct front *front, const struct publication *part)
{
    return memory_request_room(front->memory) >=
           part->channel.size + part->message.size + FRAME_SIZE_MAX;
}

/* ---- the turn ---- */

void pubsub_step(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    pubsub->work = 0;
    script_messages_step(front);
    publish_queued(front);
    pubsub_peers_step(front);
    pubsub_shards_step(front);
    pubsub_clients_step(front);
}

void pubsub_init(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    subscriptions_init(&pubsub->subscriptions);
    list_init(&pubsub->unsent);
    list_init(&pubsub->awaiting_rules);
    list_init(&pubsub->behind);
    pubsub_peers_init(front);
    pubsub_shards_init(front);
}

void pubsub_done(struct front *front)
{
    struct pubsub *pubsub = pubsub_of(front);
    pubsub_peers_done(front);
    pubsub_shards_done(front);
    subscriptions_done(&pubsub->subscriptions);
    script_messages_done(front);
    message_queue_done(&pubsub->queue);
    buf_done(&pubsub->text);
}

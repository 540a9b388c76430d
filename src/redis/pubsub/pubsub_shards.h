/*
 * PUBLISH between shards. A server sends each message to one member of every other shard, which
 * publishes it there as if one of its own clients had. So a message arrives at most once.
 *
 * Messages wait in a backlog for each shard, and enter the link in parts, so that the link's
 * heartbeats never wait long. Publishers wait for a slow shard only while it makes progress.
 *
 * For PUBSUB and the reply to PUBLISH, a server also gets the subscriber counts of each other
 * shard. They are a heartbeat old, and incomplete above 64 KiB, so they never decide where a
 * message goes.
 */
#ifndef REDIS_PUBSUB_PUBSUB_SHARDS_H
#define REDIS_PUBSUB_PUBSUB_SHARDS_H

#include "redis/pubsub/message_queue.h"
#include "redis/state/subscriptions.h"

struct front;
struct kvapp_node;

struct shard_backlog {
    struct message_queue queue;
    uint64_t link;        /* on which the oldest message is being sent, */
    size_t sent_size;     /* and how many of its bytes have been */
    uint64_t progress_ms; /* when a part was last sent, or the queue was empty */
};

struct pubsub_shards {
    /* Set by the feature shards. Returns the buffer of this server's link to another shard, and
     * that link's number; NULL if the link is down. */
    struct send_buffer *(*link_to)(struct front *front, unsigned shard, uint64_t *ret_link);
    struct shard_backlog backlogs[SHARDS_MAX];
    bool has_backlog;
    struct buf arriving; /* for each link with an incomplete message: struct arriving_message */
    struct subscriptions
        foreign; /* those of the other shards, each of which counts as one server */
    struct remote_server subscribers_of[SHARDS_MAX];
};

void pubsub_shards_send(struct front *front, const struct pubsub_message *message);

/* Whether a shard has to catch up before clients should publish more. */
bool pubsub_shards_are_full(const struct front *front);

void pubsub_shards_init(struct front *front);
void pubsub_shards_step(struct front *front);
size_t pubsub_shards_memory(const struct front *front);
void pubsub_shards_done(struct front *front);

/* For src/shards: a part of a message has arrived on the link with this number, or that link is
 * closed. The first returns as a frame_reader_fn does. */
int pubsub_shards_receive(struct kvapp_node *node, uint64_t link, struct slice payload);
void pubsub_shards_forget(struct kvapp_node *node, uint64_t link);

/* For src/shards: appends a FRAME_SUBSCRIPTIONS with the counts of this shard, takes the payload of
 * another shard's, or forgets that. */
void pubsub_shards_put_counts(const struct front *front, struct buf *out);
int pubsub_shards_take_counts(struct front *front, unsigned shard, struct slice payload);
void pubsub_shards_forget_counts(struct front *front, unsigned shard);

#endif

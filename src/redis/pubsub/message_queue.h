/*
 * Published messages on their way through a server, and a queue for them.
 *
 * A large message is stored once. Queues, the connections to other servers and the send buffers of
 * subscribers all hold references to that copy. A small message is copied, which is faster.
 */
#ifndef REDIS_PUBSUB_MESSAGE_QUEUE_H
#define REDIS_PUBSUB_MESSAGE_QUEUE_H

#include "base/limits.h"
#include "base/shared_bytes.h"
#include "wire/peer_frames/pubsub.h"

enum { MESSAGE_COPIED_MAX = LIMIT(64 * 1024, 2048) }; /* bytes; larger messages get an owner */

/* Where a message comes from, which decides who gets it. */
enum message_source {
    FROM_SCRIPT,  /* or a PUBLISH of this server: for the subscribers of all servers */
    FROM_SHARD,   /* another shard: for the subscribers of all servers of this one */
    FROM_HERE,    /* for those of this server */
    FROM_LOG,     /* for those of this server that had subscribed before the message's entry */
    FROM_EVENTS,  /* It holds the keyspace events of an entry: pubsub_events.c. */
    FROM_NOWHERE, /* for nobody: it only reports progress to its sender */
};

struct pubsub_message {
    struct publication publication;
    struct shared_bytes *owner; /* holds the channel and the text; NULL: they are borrowed */
    enum message_source source;
    uint64_t sender;      /* the server that has sent it, and waits for progress; 0: none */
    uint64_t received_ms; /* only set for messages that wait in script_messages.c */
};

/* Returns the bytes of channel and text. */
static inline size_t pubsub_message_size(const struct pubsub_message *message)
{
    return message->publication.channel.size + message->publication.message.size;
}

/* Takes a reference to the message's owner. A large message without one is first copied to a new
 * owner. Each call needs a pubsub_message_unref. */
void pubsub_message_ref(struct pubsub_message *message);
void pubsub_message_unref(const struct pubsub_message *message);

/* A zero-initialised queue is empty. */
struct message_queue {
    struct buf records; /* struct pubsub_message; without an owner, its channel and text follow */
    size_t at;          /* offset of the oldest record */
    size_t size;        /* bytes of the queued records, including those that owners hold */
};

void message_queue_done(struct message_queue *queue);
void message_queue_push(struct message_queue *queue, struct pubsub_message message);

/* Returns false if the queue is empty. The oldest message is valid until the queue changes. */
bool message_queue_peek(const struct message_queue *queue, struct pubsub_message *ret_message);
void message_queue_pop(struct message_queue *queue);

/* Joins the parts of a message from another server. Zero-initialised, it has none. */
struct message_parts {
    struct buf bytes;    /* room for a struct shared_bytes, the channel, the text */
    size_t channel_size; /* so far */
};

void message_parts_done(struct message_parts *parts);

/* Appends a part. Returns false if it continues the channel after the text has begun, or if the
 * message would exceed `size_max`. */
bool message_parts_add(struct message_parts *parts, const struct publication *part,
                       size_t size_max);

/* Returns what has arrived of the channel. There must be a part. */
struct slice message_parts_channel(const struct message_parts *parts);

/* Moves the joined channel and text into `message`, without a copy. The caller must call
 * pubsub_message_unref. */
void message_parts_finish(struct message_parts *parts, struct pubsub_message *message);

#endif

/*
 * Publish/subscribe between servers. Each server tells the others what its clients have subscribed
 * to, and sends them the messages for their subscribers. docs/reference/peer-protocol.md has the
 * layouts.
 */
#ifndef WIRE_PEER_FRAMES_PUBSUB_H
#define WIRE_PEER_FRAMES_PUBSUB_H

#include "wire/native_frames/frame.h"

enum channel_kind {
    CHANNEL_PLAIN,
    CHANNEL_PATTERN,
    CHANNEL_SHARD,
    CHANNEL_KINDS,
};

/* How many subscribers the sender has for one channel or pattern now. */
struct subscription_change {
    uint32_t subscribers;
    enum channel_kind kind;
    struct slice name;
};

struct subscriptions_message {
    uint64_t tag;         /* 0: needs no reply, since more changes follow */
    bool is_first;        /* first on a connection: replaces all earlier changes */
    uint32_t count;       /* of changes */
    struct slice changes; /* encoded; subscription_change_next reads them */
};

/* A published message. */
struct publication {
    uint64_t position; /* number of bytes that the sender has published to the receiver so far */
    enum channel_kind kind; /* not CHANNEL_PATTERN */
    struct slice channel;
    struct slice message;
    uint64_t index;  /* of the log entry that contains this script message; 0: none */
    uint32_t number; /* of the message in that entry, from 0 */
    /* A message above PUBLICATION_SIZE_MAX is split into parts, each with a chunk of its channel
     * and text. */
    bool is_continued; /* The next publication has more of the message. */
    bool continues;    /* The previous publication has the bytes before these. */
};

enum {
    PUBLICATION_SIZE_MAX = FRAME_SIZE_MAX - 32, /* bytes of channel and message in one frame */
};

/* What the sender has processed of what the receiver sent. */
struct pubsub_progress {
    uint64_t tag;      /* of the newest struct subscriptions_message; 0: none */
    uint64_t position; /* of the newest publication */
    uint64_t applied;  /* the sender's applied index; 0: the receiver is too old to be told */
};

/* These follow the rules of native.h. */
void subscription_change_encode(const struct subscription_change *change, struct buf *out);
/* Reads the next change of a message that was decoded. Returns false at the end. */
bool subscription_change_next(struct reader *changes, struct subscription_change *ret_change);
void subscriptions_message_encode(const struct subscriptions_message *message, struct buf *out);
int subscriptions_message_decode(struct slice payload, struct subscriptions_message *ret_message);
void publication_encode(const struct publication *publication, struct buf *out);
int publication_decode(struct slice payload, struct publication *ret_publication);
/* Removes the first `size` bytes of channel and message from `rest`, or all if it has fewer, and
 * returns them as a part. */
struct publication publication_split(struct publication *rest, size_t size);
void pubsub_progress_encode(const struct pubsub_progress *progress, struct buf *out);
int pubsub_progress_decode(struct slice payload, struct pubsub_progress *ret_progress);

#endif

/*
 * The messages that a script publishes are normally part of its entry. If they are too large, or a
 * member runs too old a version, the leader instead keeps them until the entry is applied.
 * redis/pubsub/script_messages.h describes how messages reach subscribers.
 */
#ifndef CLUSTER_SCRIPT_QUEUE_UNLOGGED_MESSAGES_H
#define CLUSTER_SCRIPT_QUEUE_UNLOGGED_MESSAGES_H

#include "cluster/requests/request.h"

struct front;

typedef void messages_publish(struct front *front, struct buf *messages);

struct unlogged_messages {
    struct caller caller; /* of the scripts whose messages are kept */
    messages_publish *publish;
};

void unlogged_messages_init(struct unlogged_messages *unlogged, struct kvapp_node *node,
                            messages_publish *publish);
void unlogged_messages_done(struct unlogged_messages *unlogged);

/* If `messages` (struct script_state) cannot be logged, takes ownership of them and leaves the
 * buffer empty. The request then gets another caller, which publishes them if it succeeds. */
void unlogged_messages_take(struct unlogged_messages *unlogged, struct buf *messages,
                            struct request *request);

#endif

/*
 * The messages that scripts publish. Only the leader runs a script, and it may die as soon as the
 * script's entry is committed. So the entry also contains the messages, which can reach a server by
 * two paths:
 *
 *     the leader applies the entry ──► Publication ──► a server with subscribers
 *     that server applies the entry itself
 *
 * A message is identified by the index of its entry and its number within the entry, and is
 * delivered only if it is newer than the last one. The first path loses messages during a partition
 * or a pause, but the log still has them. So a Publication waits until its entry is applied, and
 * later Publications queue up after it. A Publication is delivered only if the log does not supply
 * its message: when a snapshot replaces the entry, or while the server cannot store or apply
 * entries. Earlier messages whose Publication is missing are then lost, since the log would supply
 * them out of order.
 *
 * Messages are not logged if a member runs too old a version, or if the messages of one request
 * exceed LOGGED_MESSAGES_SIZE_MAX bytes. They then take only the first path.
 *
 * A large message takes the first path in parts, so the log could overtake it. While parts arrive,
 * messages from the log are therefore deferred until their own Publication has arrived, too.
 */
#ifndef REDIS_PUBSUB_SCRIPT_MESSAGES_H
#define REDIS_PUBSUB_SCRIPT_MESSAGES_H

#include "redis/pubsub/message_queue.h"

struct front;

struct message_id {
    uint64_t index;
    uint64_t number;
};

struct script_messages {
    struct message_id newest;      /* the last logged message that was delivered or skipped */
    uint64_t early_count;          /* messages that were delivered before their entry was applied */
    struct message_queue waiting;  /* Publications of other servers */
    struct message_queue deferred; /* messages from the log */
    uint64_t defer_until_ms;
};

void script_messages_done(struct front *front);

/* Leader: queues the messages of a script (struct script_state) that its entry does not contain.
 * Takes ownership of them, and leaves the buffer empty. */
void script_messages_queue_unlogged(struct front *front, struct buf *messages);

/* Queues a Publication from another server, after those that are already waiting. */
void script_messages_receive(struct front *front, struct pubsub_message message);

/* Notes that a part of a large message has arrived from the leader. */
void script_messages_defer(struct front *front);

/* Queues the Publications that need not wait any longer. */
void script_messages_step(struct front *front);

#endif

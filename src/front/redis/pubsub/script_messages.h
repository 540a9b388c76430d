/*
 * The messages that scripts publish. Only the leader runs a script, and it may die as soon as the
 * script's entry is committed. So the entry has the messages, too, and they can take two ways:
 *
 *     the leader applies the entry ──► Publication ──► a server with subscribers
 *     that server applies the entry itself
 *
 * A message is known by the index of its entry and its number there, and is delivered only if it is
 * newer than the last one. The first way loses messages in a partition or a pause, and the log
 * still has them. So a Publication waits until its entry is applied, and later Publications wait
 * behind it. It is delivered only if the log does not bring it: when a snapshot replaces the entry,
 * or while the server cannot store or apply entries. Earlier messages whose Publication is missing
 * are then lost, since the log would bring them out of order.
 *
 * Messages are not logged if a member is too old for that, or if those of one request have more
 * than LOGGED_MESSAGES_SIZE_MAX bytes. Then there is only the first way.
 *
 * A large message takes that way in parts, so the log could overtake it. While parts arrive,
 * messages from the log are therefore deferred until their own Publication has arrived, too.
 */
#ifndef FRONT_REDIS_PUBSUB_SCRIPT_MESSAGES_H
#define FRONT_REDIS_PUBSUB_SCRIPT_MESSAGES_H

#include "front/redis/pubsub/message_queue.h"
#include "node/request.h"

struct front;
struct kvapp_node;

struct message_id {
    uint64_t index;
    uint64_t number;
};

struct script_messages {
    struct caller caller;          /* of scripts whose messages are not logged */
    struct message_id newest;      /* the last logged message that was delivered or skipped */
    uint64_t early_count;          /* messages that were delivered before their entry was applied */
    struct message_queue waiting;  /* Publications of other servers */
    struct message_queue deferred; /* messages from the log */
    uint64_t defer_until_ms;
};

void script_messages_init(struct front *front);
void script_messages_done(struct front *front);

/*
 * Leader: returns what the script's entry must have of `messages` (struct script_state). If they
 * cannot be logged, takes their memory and gives the request another caller, which publishes them
 * when the entry is applied.
 */
struct slice script_messages_stage(struct kvapp_node *node, struct buf *messages,
                                   struct request *request);

/* Queues a Publication of another server, behind those that wait. */
void script_messages_receive(struct front *front, struct pubsub_message message);

/* Notes that a part of a large message has arrived from the leader. */
void script_messages_defer(struct front *front);

/* Queues the Publications that need not wait any longer. */
void script_messages_step(struct front *front);

#endif

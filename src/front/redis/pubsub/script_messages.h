/*
 * The messages that scripts publish. Only the leader runs a script, and it may die as soon as the
 * script's entry is committed. So the entry has the messages, too, and they can take two ways:
 *
 *     the leader applies the entry ──► Publication ──► a server with subscribers
 *     that server applies the entry ──► the messages that it has not got that way
 *
 * The first way is the quick one, and also reaches a server that lags behind. A message is known by
 * the index of its entry and its number there, so subscribers get it once.
 *
 * Messages are not logged if a member is too old for that, or if those of one request have more
 * than LOGGED_MESSAGES_SIZE_MAX bytes. Then there is only the first way.
 */
#ifndef FRONT_REDIS_PUBSUB_SCRIPT_MESSAGES_H
#define FRONT_REDIS_PUBSUB_SCRIPT_MESSAGES_H

#include "node/request.h"
#include "wire/pubsub.h"

struct entry;

struct script_messages {
    struct caller caller; /* of scripts whose messages are not logged */
    /* The messages that have come before their entries were applied, the oldest first, from
     * `received_at` on: struct message_id. */
    struct buf received;
    size_t received_at;
    uint64_t forgotten_index; /* There were too many: all up to this entry count as received. */
};

void script_messages_init(struct kvapp_node *node);
void script_messages_done(struct kvapp_node *node);

/*
 * Leader: returns what the script's entry must have of `messages` (struct script_state). If they
 * cannot be logged, takes their memory and gives the request another caller, which publishes them
 * when the entry is applied.
 */
struct slice script_messages_stage(struct kvapp_node *node, struct buf *messages,
                                   struct request *request);

/* See `publish` in node/callbacks.h. */
void script_messages_applied(struct kvapp_node *node, const struct entry *entry);

/* Another server has sent a message. Returns false if subscribers have it from the log. */
bool script_messages_receive(struct kvapp_node *node, const struct publication *publication);

#endif

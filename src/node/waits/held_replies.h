/*
 * Replies to writes that have stored something for which clients wait.
 *
 *     RPUSH is applied ─► BLPOP of a waiting client is applied ─► reply to RPUSH
 *
 * So a client that has the reply finds the element taken, as in Redis. A reply is held for a second
 * at most. The same must hold within a pipeline, whose requests share an entry. So the leader ends
 * such an entry after the first write to a key for which a client waits.
 */
#ifndef NODE_WAITS_HELD_REPLIES_H
#define NODE_WAITS_HELD_REPLIES_H

#include "node/request.h"

struct kvapp_node;
struct wait_queue;

struct held_replies {
    struct list all; /* struct held_reply */
};

/* Keeps the reply to a write, because of the entry `cause`. node/user_changes.h does that,
 * too. */
void held_replies_hold(struct held_replies *replies, uint64_t cause, const struct request *request,
                       const struct reply *reply);

/* Sends the replies whose cause is before the entry `oldest`, and those whose time is up. */
void held_replies_release(struct held_replies *replies, uint64_t oldest);

/* Keeps the reply to a write. `cause`: the entry for which waits are being served. Returns false if
 * the reply need not be held. */
bool held_replies_add(struct kvapp_node *node, uint64_t cause, const struct request *request,
                      const struct reply *reply);

/* Sends the replies that need not be held any longer, because no waiting client is being given an
 * element of their entries. */
void held_replies_step(struct wait_queue *queue);

/*
 * Sends the replies to scripts, since a later script publishes, and its message must not overtake
 * them. Redisson's schedulers learn the time of the next job from both, and believe what comes
 * last.
 */
void held_replies_release_scripts(struct wait_queue *queue);

/* Returns `command`. If it is a pipeline that must not be logged as one entry, returns its first
 * part, in `scratch`. */
struct slice held_replies_cut(const struct wait_queue *queue, struct slice command,
                              struct buf *scratch);

#endif

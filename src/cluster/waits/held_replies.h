/*
 * Delays the reply to a write that adds elements for which clients are blocked.
 *
 *     RPUSH is applied ─► BLPOP of a waiting client is applied ─► reply to RPUSH
 *
 * As in Redis, the element has therefore been taken by the time that the writer gets its reply. A
 * reply is held for a second at most. The same must hold within a pipeline, whose requests share an
 * entry. So the leader ends such an entry after the first write to a key for which a client waits.
 */
#ifndef CLUSTER_WAITS_HELD_REPLIES_H
#define CLUSTER_WAITS_HELD_REPLIES_H

#include "cluster/requests/request.h"

struct kvapp_node;
struct wait_queue;

struct held_replies {
    struct list all; /* struct held_reply */
};

/* Holds the reply to a write on account of the entry `cause`, for at most `duration_ms`. Also used
 * by cluster/propose/user_changes.h. */
void held_replies_hold(struct held_replies *replies, uint64_t cause, const struct request *request,
                       const struct reply *reply, uint64_t duration_ms);

/* Sends the replies whose cause is before the entry `oldest`, and those whose time is up. */
void held_replies_release(struct held_replies *replies, uint64_t oldest);

/* Holds the reply to a write. `cause`: the entry for which waits are being served. Returns false if
 * the reply need not be held. */
bool held_replies_add(struct kvapp_node *node, uint64_t cause, const struct request *request,
                      const struct reply *reply);

/* Sends the held replies whose entries have no elements left to deliver to blocked clients. */
void held_replies_step(struct wait_queue *queue);

/*
 * Sends the held replies to scripts before a later script publishes, so that its message cannot
 * overtake them. Redisson's schedulers learn the time of the next job from both, and use whichever
 * arrives last.
 */
void held_replies_release_scripts(struct wait_queue *queue);

/* Returns `command`. If it is a pipeline that must not be logged as one entry, returns its first
 * part, in `scratch`. */
struct slice held_replies_cut(const struct wait_queue *queue, struct slice command,
                              struct buf *scratch);

#endif

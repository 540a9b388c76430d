/*
 * Proposed writes whose callers have no reply yet: a ring by log index. A request enters when its
 * entry is proposed. It leaves exactly once: when the entry is applied, when its deadline has
 * passed, or when this server loses leadership before the entry is committed (see below).
 */
#ifndef CLUSTER_WRITES_PENDING_WRITES_H
#define CLUSTER_WRITES_PENDING_WRITES_H

#include "cluster/requests/request.h"

#include <stdint.h>

struct entry;
struct kvapp_node;

struct pending_writes {
    struct request *ring; /* slot = index & (size - 1); a slot without a caller is free */
    uint64_t size;        /* slots of the ring, a power of two; it doubles when they are full */
    uint64_t capacity;    /* the largest size */
    uint64_t oldest;      /* No request waits for an entry with a lower index. */
    uint64_t end;         /* one past the newest index that ever had a request */
};

void pending_writes_init(struct pending_writes *writes, uint64_t capacity);
void pending_writes_done(struct pending_writes *writes);

/* `index` must be higher than every index that was added before, and there must be room for it
 * (pending_writes_room). */
void pending_writes_add(struct pending_writes *writes, uint64_t index,
                        const struct request *request);
uint64_t pending_writes_room(const struct pending_writes *writes, uint64_t next_index);

/* Removes the request that waits for `index`; false: there is none. */
bool pending_writes_take(struct pending_writes *writes, uint64_t index,
                         struct request *ret_request);

/* Removes the oldest request if its deadline is at or before now_ms (UINT64_MAX: any). */
bool pending_writes_take_overdue(struct pending_writes *writes, uint64_t now_ms,
                                 struct request *ret_request);

bool pending_writes_empty(const struct pending_writes *writes);

extern const char leadership_lost_sentence[]; /* The outcome of a write is unknown. */

/* Call it when this server loses leadership. Requests with waits_for_outcome become orphaned
 * writes. Other requests end with an unknown outcome if their index is `first` or higher; those
 * with a lower index get a short time to be applied. */
void pending_writes_lose_leadership(struct kvapp_node *node, uint64_t first);
/* Ends the requests whose deadline has passed. */
void pending_writes_expire(struct kvapp_node *node);

/* ---- orphaned writes ---- */

/*
 * Writes that this server had proposed but not yet applied when it lost leadership. A later leader
 * may or may not commit them. This server learns the outcome from its own log:
 *
 *     the entry with the write's index and term is applied ─► the client gets its reply
 *     one of a later term is applied first ─► the write never will be: it may be sent again
 *
 * Truncation of the entry from this server's log proves nothing: another server may still have it.
 */

struct orphaned_writes {
    struct buf writes; /* struct orphaned_write, by term and index */
    size_t ended;      /* bytes of the writes at the front that have ended */
    uint64_t skips;    /* apply->skips when the first was added */
};

void orphaned_writes_add(struct kvapp_node *node, uint64_t index, const struct request *request);

/* Ends the orphaned writes whose outcome the applied entry decides. Call it only while there are
 * orphaned writes. */
void orphaned_writes_applied(struct kvapp_node *node, const struct entry *entry,
                             const struct reply *reply);

/* Ends the writes whose deadline has passed. Their outcome stays unknown. */
void orphaned_writes_expire(struct orphaned_writes *orphans, uint64_t now_ms);

static inline bool orphaned_writes_none(const struct orphaned_writes *orphans)
{
    return orphans->writes.size == 0;
}

#endif

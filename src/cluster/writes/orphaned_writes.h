/*
 * Writes that this server had proposed but not yet applied when it lost leadership. A later leader
 * may or may not commit them. This server learns the outcome from its own log:
 *
 *     the entry with the write's index and term is applied ─► the client gets its reply
 *     one of a later term is applied first ─► the write never will be: it may be sent again
 *
 * Truncation of the entry from this server's log proves nothing: another server may still have it.
 */
#ifndef CLUSTER_WRITES_ORPHANED_WRITES_H
#define CLUSTER_WRITES_ORPHANED_WRITES_H

#include "cluster/requests/request.h"

struct entry;
struct kvapp_node;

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

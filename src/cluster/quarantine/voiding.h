/*
 * The leader's side of the quarantine: it decides from the members' reports whether an entry is
 * voided.
 *
 *     a majority is held, and no member can have applied the entry ──► HOLD
 *         ├─ every member obeys the HOLD, and still has not applied it ──► VOID
 *         └─ a member has applied it; or the proof is gone, and no majority is held ──► RELEASE
 */
#ifndef CLUSTER_QUARANTINE_VOIDING_H
#define CLUSTER_QUARANTINE_VOIDING_H

#include "cluster/quarantine/quarantine.h"

/* What is reported about an entry by all servers that were members at its index or later. The
 * fields that name a server have the id of one such server, or 0. */
struct testimony {
    uint64_t applied_by;  /* a server whose current state contains the entry */
    uint64_t finished_by; /* a server that has applied the entry at some time */
    uint64_t absent;
    uint64_t doubtful;   /* a server that has DOUBT_OWN */
    uint64_t lacks_hold; /* a server that reports, but does not obey the HOLD yet */
    bool covers_removed; /* A server proves that no removed server has applied the entry. */
};

/* `hold_index` is that of the HOLD, or 0. */
struct testimony voiding_testimony(const struct kvapp_node *node, uint64_t index,
                                   uint64_t hold_index);

/* Whether no server can have applied the entry so far. */
static inline bool testimony_is_proof(const struct testimony *testimony)
{
    return testimony->finished_by == 0 && testimony->absent == 0 && testimony->doubtful == 0 &&
           testimony->covers_removed;
}

/* Whether a majority of the data voters is held at the entry, and no member's state contains it. */
bool voiding_has_majority(const struct kvapp_node *node, uint64_t index);

/* Whether the held entry has been read, and has a command that is not void already. */
bool voiding_is_possible(const struct quarantine *quarantine);

/* Leader: logs the next decision, if one is due. */
void voiding_step(struct kvapp_node *node);

#endif

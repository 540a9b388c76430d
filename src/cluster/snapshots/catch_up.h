/*
 * Lets a data member catch up after the data has been too large for it. The log leads through that
 * peak, so the member skips it, and asks the leader for a new snapshot once the data fits again.
 *
 *     member ── CopyRequest, with each heartbeat ──► leader
 *            ◄─ CopyResponse: the sizes of the state and of its next snapshot
 *
 *   - A follower asks while its disk has no room for a snapshot, even without its old log.
 *     discard.h then makes room for the new one.
 *   - A learner always asks. While the data does not fit its memory, it takes no entries and no
 *     snapshots. So it is not promoted, and never runs out of memory in the middle of an entry.
 *     The exception is a quarantine of an entry that it has: quarantine_needs_decision.
 *
 * Voters that keep up send nothing.
 */
#ifndef CLUSTER_SNAPSHOTS_CATCH_UP_H
#define CLUSTER_SNAPSHOTS_CATCH_UP_H

#include "wire/peer_frames/peer.h"

struct kvapp_node;

struct catch_up {
    struct copy_response leader; /* the newest one; zeroed until there is one */
    uint64_t request_ms;         /* when to send the next request */
    uint64_t wanted_index;       /* which the snapshot must cover; 0: none is requested */
    uint64_t wanted_ms;          /* the earliest time to request a newer one */
    bool is_too_small;           /* learner: The data does not fit now. */
    bool skips_log;              /* learner: The data has not fitted at some point. */
};

/* Call it once a turn. */
void catch_up_step(struct kvapp_node *node);
void catch_up_hear(struct kvapp_node *node, const struct copy_response *response);

/* Whether this server takes no entries until it has a new snapshot. */
bool catch_up_awaits_snapshot(const struct kvapp_node *node);
/* Whether the snapshot at this index may be too large for this server's memory. */
bool catch_up_refuses_offer(const struct kvapp_node *node, uint64_t index);

/* Writes why this server is too small, and the remedy. Returns false if it is not. */
bool catch_up_explain(const struct kvapp_node *node, char *text, size_t size);

#endif

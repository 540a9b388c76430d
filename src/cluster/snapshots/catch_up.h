/*
 * Lets a data member catch up after the data has been too large for it. The log leads through that
 * peak, so the member skips it, and asks the leader for a new snapshot once the data fits again.
 *
 *     member ── CopyRequest: its share of the machine ──► leader
 *            ◄─ CopyResponse: the sizes of the state, the indexes and the next snapshot
 *
 *   - A follower whose disk has no room for a snapshot, even without its old log, waits for a
 *     smaller one. discard.h then makes room for it.
 *   - A learner takes no entries and no snapshots while the data does not fit its memory. So it is
 *     not promoted, and never runs out of memory in the middle of an entry. The exception is a
 *     quarantine of an entry that it has: quarantine_needs_decision.
 *   - A voter stores the log in any case, because the quorum may depend on it, also for the
 *     evictions that it waits for. If it runs out of memory, it stops between two entries, or gives
 *     up the snapshot that it is loading. The new snapshot then replaces its state.
 *
 * These members ask with each heartbeat, and the others once a second.
 */
#ifndef CLUSTER_SNAPSHOTS_CATCH_UP_H
#define CLUSTER_SNAPSHOTS_CATCH_UP_H

#include "wire/peer_frames/peer.h"

struct kvapp_node;

struct catch_up {
    struct copy_response leader; /* the newest one; zeroed until there is one */
    uint64_t request_ms;         /* when the last request was sent; 0: one is due */
    uint64_t wanted_index;       /* which the snapshot must cover; 0: none is requested */
    uint64_t wanted_ms;          /* the earliest time to request a newer one */
    bool is_too_small;           /* learner: The data does not fit now. */
    bool skips_log;              /* learner: The data has not fitted at some point. */
    bool has_warned;
    uint64_t heard_ms;          /* when `leader` arrived */
    uint64_t found_ms;          /* when this server first knew a leader */
    uint64_t missed_index;      /* the commit index when this server last returned to the cluster */
    uint64_t stopped_index;     /* the entry before which it has stopped last */
    uint64_t replacement_index; /* as wanted_index, for a server that keeps taking entries */
};

/* Call it once a turn. */
void catch_up_step(struct kvapp_node *node);
void catch_up_hear(struct kvapp_node *node, const struct copy_response *response);

/* Whether this server takes no entries until it has a new snapshot. */
bool catch_up_awaits_snapshot(const struct kvapp_node *node);
/* Whether a new learner waits for the first response. A short log could otherwise get it promoted
 * before it knows the size of the data. */
bool catch_up_awaits_sizes(const struct kvapp_node *node);
/* Whether the snapshot at this index may be too large for this server's memory. */
bool catch_up_refuses_offer(const struct kvapp_node *node, uint64_t index);

/* Call it while memory_is_overfull. Returns true if the next entry, which was logged at this time,
 * must not be applied now. */
bool catch_up_stops_before(struct kvapp_node *node, uint64_t time_ms);
/* Whether this server has stopped there, or is about to. A leader could get no snapshot. */
bool catch_up_forbids_leading(const struct kvapp_node *node);

/* Whether this server waits for a snapshot that replaces its state, and this index would do. */
static inline bool catch_up_wants_replacement(const struct catch_up *catch_up, uint64_t index)
{
    return catch_up->replacement_index != 0 && index >= catch_up->replacement_index;
}

static inline const struct copy_response *catch_up_leader(const struct catch_up *catch_up)
{
    return &catch_up->leader;
}

/* Writes why this server is too small, and the remedy. Returns false if it is not. */
bool catch_up_explain(const struct kvapp_node *node, char *text, size_t size);

#endif

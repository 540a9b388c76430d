/*
 * What the leader knows about one follower: how much of its log is equal to the leader's, and which
 * appends are in flight.
 *
 *              a probe succeeded
 *     PROBE ────────────────────────────────────► STREAM
 *       ▲ one append at a time; where the logs       │ up to a window of appends in flight, each
 *       │ are equal is not known yet                 │ sent before the earlier ones are confirmed
 *       └────────────────────────────────────────────┘
 *       ▲      refused: a message was lost, or the follower's log differs
 *       │                                            │
 *       │ the snapshot is installed, or the          │ the next entry was compacted
 *       │ follower has the compacted entries         ▼ (also from PROBE)
 *       └──────────────────────────────────────── SNAPSHOT
 *                                                  only heartbeats, and one snapshot at a time
 *
 * A snapshot transfer that failed starts again at the next heartbeat, with the newest snapshot.
 *
 * When no append is in flight and the follower refuses one after its match index, it has lost
 * entries that it had acknowledged: its disk was replaced, or holds an older copy. The leader then
 * sets the match index to 0 and sends the entries again. That is safe, because it can only make the
 * leader count fewer servers: committed entries stay committed, and no entry is committed by a
 * server that lost it.
 *
 * Invariants: match < next. The window holds the last indexes of the appends in flight; they rise,
 * and are above match and below next. The window is empty in PROBE and SNAPSHOT.
 */
#ifndef RAFT_PROGRESS_H
#define RAFT_PROGRESS_H

#include <stddef.h>
#include <stdint.h>

enum progress_state {
    PROGRESS_PROBE,
    PROGRESS_STREAM,
    PROGRESS_SNAPSHOT,
};

struct progress {
    enum progress_state state;
    uint64_t probe_last; /* PROBE: the last entry of the append in flight; only heartbeats follow it
                            until a reply arrives; 0: none */
    uint64_t match; /* match index: entries up to here are durable on the follower and equal to the
                       leader's */
    uint64_t next;  /* the first entry of the next append; in SNAPSHOT it may begin earlier */
    /* the last entry in the snapshot that is being sent; 0: none. The transfer may continue even
     * after the follower can catch up from the log. */
    uint64_t sending;
    bool lost;      /* the follower lost acknowledged entries in this term */
    bool repairing; /* the follower's last reply said that it repairs its log and does not vote */
    uint64_t repair_heartbeats; /* for how many heartbeats the follower has been repairing its log
                                   although it is up to date */
    uint64_t last_contact_ms;   /* when the follower last replied in this term */
    uint64_t round;             /* the newest heartbeat round that the follower replied to */
    bool has_confirmed;         /* the follower had replied when the last read round ended */
    uint64_t lease_until_ms;    /* until then the follower votes for no other server; 0: none */

    uint64_t *window; /* a ring buffer; its memory belongs to the core */
    size_t window_capacity;
    size_t window_head;
    size_t window_count;
};

/* Resets the progress for a new leader, which assumes that the follower's log ends before
 * `next`. */
void progress_reset(struct progress *progress, uint64_t next, uint64_t now_ms);

/* Whether an append with entries may be sent now. */
bool progress_may_send(const struct progress *progress);

/* Notes that an append with entries up to `last` was sent. */
void progress_sent(struct progress *progress, uint64_t last);

/* Notes that the follower's log is equal to the leader's up to `prev`, and durable up to `match`.
 * Returns true if the match index rose. */
bool progress_succeeded(struct progress *progress, uint64_t prev, uint64_t match);

/* Whether the refusal of an append after `prev` counts. Returns false if it is outdated. Otherwise
 * the caller chooses where to continue and calls progress_probe. */
bool progress_refused(const struct progress *progress, uint64_t prev);
void progress_probe(struct progress *progress, uint64_t next);

/* Whether a refusal after `prev` shows that the follower lost acknowledged entries. */
bool progress_has_lost(const struct progress *progress, uint64_t prev);
/* Sets the match index to 0, because the follower lost acknowledged entries. The caller then calls
 * progress_probe. */
void progress_forget(struct progress *progress);

/* Enters SNAPSHOT, because the follower needs a snapshot. The entries after the snapshot begin at
 * `next`. */
void progress_snapshot(struct progress *progress, uint64_t next);

/* Returns the last index of the i-th oldest append in flight; i < window_count. */
uint64_t progress_in_flight(const struct progress *progress, size_t i);

#endif

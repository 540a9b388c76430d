/*
 * Lets a follower recover when its own log has filled the disk. The log can only be compacted after
 * a snapshot, for which there is no room. So the follower reverses the order:
 *
 *     no room for a snapshot ─► discard old snapshots and applied log ─► write or receive one
 *                               └───────────── takes no entries ───────────────┘
 *
 * It keeps running meanwhile: the state is in memory, and Raft keeps its last index and term, so it
 * votes as before. If it crashes before the new snapshot is durable, it has lost its log, and does
 * not vote until a leader has repaired it (raft/repair.c).
 *
 * No committed write depends on the discarded files, because the follower first needs proof that an
 * entry after its last one is committed. A quorum without this server has stored that entry, and so
 * all earlier ones. Since the follower takes no entries until it has a snapshot again, no quorum
 * counts on it later either. By the same rule, the followers that discard are never a majority: the
 * next one needs a commit for which the first ones do not count.
 *
 * If a majority of the disks is full, the leader refuses writes, so that proof would never come. So
 * from time to time a follower *stands aside*: it ignores entries for a moment, and has the leader
 * log an empty write, which the others may commit without it.
 *
 * Nothing is discarded unless the snapshot would fit afterwards.
 *
 * A witness cannot write a snapshot of its own, nor can a follower whose state is too large for its
 * disk (catch_up.h). They depend on the leader's snapshot, so two more conditions apply: every
 * other voter has stored their whole log, and they do not vote until that snapshot is durable.
 */
#ifndef CLUSTER_SNAPSHOTS_DISCARD_H
#define CLUSTER_SNAPSHOTS_DISCARD_H

#include <stdint.h>

struct kvapp_node;

struct discard {
    uint64_t aside_us;         /* until when this server stands aside */
    uint64_t next_aside_us;    /* when it does so again */
    uint64_t pause_us;         /* the last pause between those times; 0: it has not stood aside */
    uint64_t committed;        /* the highest index that a leader has reported as committed */
    uint64_t stored_by_others; /* see `stored_index` in struct copy_response */
    bool needs_leader;         /* Only the leader's snapshot can replace what was discarded last. */
    uint64_t offer_size;       /* of the leader's snapshot, if it found no room; else 0 */
    uint64_t offer_term;
    uint64_t offer_us;   /* when it was last offered */
    uint64_t check_us;   /* when to consider discarding next */
    uint64_t attempt_us; /* snapshot.began_us at the last discard */
    uint64_t needed;     /* size of a snapshot that would not fit even after a discard; 0: none */
    uint64_t room;       /* bytes that discarding would leave for it */
};

/* Call it once a turn. */
void discard_step(struct kvapp_node *node);

/* After a discard: whether this server may write its own snapshot. If the room was made for the
 * leader's snapshot, it is kept for that. */
bool discard_allows_snapshot(const struct kvapp_node *node);

/* Whether this server ignores all entries for a moment. */
bool discard_stands_aside(const struct kvapp_node *node);

/* Whether this server must neither vote nor campaign. */
bool discard_forbids_votes(const struct kvapp_node *node);

static inline void discard_note_stored(struct discard *discard, uint64_t index)
{
    discard->stored_by_others = index;
}

/* A leader says that the log is committed up to `index`. */
void discard_note_commit(struct discard *discard, uint64_t index);

/* The disk became full while a snapshot of this size was received. */
void discard_note_no_room(struct kvapp_node *node, uint64_t size);
/* Whether to refuse the leader's snapshot, because a transfer would fail for lack of space. */
bool discard_refuses_offer(struct kvapp_node *node, uint64_t size);
/* Whether this server needs a snapshot from the leader, and has no room for it yet. */
bool discard_awaits_room(const struct kvapp_node *node);

#endif

/*
 * Keeps the recent log on the disk, with a snapshot from before it, so that `kvapp undo` and `kvapp
 * rewind` can replay it. Raft compacts its log as usual, so members that lag still get a snapshot.
 *
 *     entries    ──────┬──────────────────┬────────────────┬─────────┬──────►
 *                      │ base             │ next base      │ older   │ newest snapshot
 *     kept             └─────────────────────────────────────────────────────
 *
 * The next base replaces the base once it is older than --undo-retention, or the log after it
 * exceeds --undo-retention-size. So however often snapshots are taken, at most two more are kept,
 * and about twice that much log. A restart finds both bases again, but restarts their age.
 *
 * The bases also advance if less space is free than they and their log occupy, plus the reserve of
 * compaction.h. So this log is given up before that of archives, and long before writes are
 * refused. A witness keeps none.
 */
#ifndef CLUSTER_SNAPSHOTS_UNDO_LOG_H
#define CLUSTER_SNAPSHOTS_UNDO_LOG_H

#include <stdint.h>

struct kvapp_node;

/* The bases are those of storage_snapshot_find_base. */
struct undo_log {
    uint64_t base;
    uint64_t next_base;
    uint64_t next_base_us; /* when it was chosen */
    uint64_t dropped;      /* No earlier base may be used. */
    uint64_t review_us;    /* when to review the bases next */
    uint64_t free;         /* bytes of the disk at the last review */
    bool is_started;
    bool has_warned; /* of a lack of space, since a base last reached its age or size */
};

/* Call it once a turn. */
void undo_log_step(struct kvapp_node *node);

/* Removes the files of the entries that Raft has compacted, unless they are kept. */
void undo_log_compact(struct kvapp_node *node);

/* The log up to `index` cannot be replayed, so the next compaction must not keep it. */
void undo_log_drop(struct undo_log *log, uint64_t index);

#endif

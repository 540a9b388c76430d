/*
 * Removes log entries that no server needs. This server itself needs only the entries after its
 * older snapshot (snapshot_create.c). Every server keeps more for archives (retention_limit), and a
 * leader for members that catch up:
 *
 *     entries    ──────────┬─────────────────────┬───────────────┬──────────►
 *                          │ snapshot that       │ older own     │ newest own
 *                          │ a member receives   │ snapshot      │ snapshot
 *     kept                 └──────────────────────────────────────────────────
 *
 * Without this, the entries after a snapshot could be gone when the snapshot has arrived, and the
 * member would need another snapshot, again and again. The same would happen to a connected member
 * that receives the log more slowly than snapshots are taken.
 *
 * If the disk cannot return some entries, the newest snapshot replaces them, and the log begins
 * after it (compaction_bridge). A snapshot holds no uncommitted entries. So if a leader cannot read
 * uncommitted entries, it steps down, and another leader replaces them.
 *
 * Three limits keep a member from filling the leader's disk. The log retained for it is at most
 * LIMIT_FACTOR times the size that triggers a snapshot. When the disk is nearly full
 * (retention_lacks_space), the leader keeps no segment just for members. It retains nothing for a
 * disconnected member, except briefly if the member disconnected during a snapshot transfer
 * (snapshot_send.c).
 *
 * A server that lacks space for its own files (small_disk.h) removes the log up to its newest
 * snapshot if that frees a segment.
 *
 * Removed entries are gone for Raft, but their files may stay on the disk for undo (undo_log.h).
 */
#include "cluster/snapshots/compaction.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/small_disk.h"
#include "cluster/interface/health.h"
#include "cluster/node.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/snapshots/undo_log.h"
#include "cluster/state_machine/replay.h"
#include "cluster/witness/witness.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    LIMIT_FACTOR = 4,
    RETRY_US = 1000 * 1000,
};

/* Returns the most bytes of log that are kept for a member. */
static uint64_t limit(const struct kvapp_node *node)
{
    uint64_t state = node_state_size(node);
    uint64_t least = node->options.snapshot_bytes;
    return LIMIT_FACTOR * (state > least ? state : least);
}

/* Returns the last entry that the member does not need from the log. UINT64_MAX: the leader keeps
 * no log for the member. */
static uint64_t reached_by(const struct kvapp_node *node, uint64_t id)
{
    struct peer_view peer;
    if (!shared_find_peer(&node->shared, id, &peer)) {
        return UINT64_MAX;
    }
    if (peer.snapshot_index == 0 && !peer.is_connected) {
        return UINT64_MAX;
    }
    const uint64_t index = larger(peer.snapshot_index, raft_match_index(node->core.raft, id));
    /* If the member's next entry was already removed, the member needs a snapshot, so there is no
     * reason to keep the later entries. */
    return index >= raft_base_index(node->core.raft) ? index : UINT64_MAX;
}

/* Whether the log after `index` may be kept for the member, although this server needs none up to
 * `unneeded`. Logs a warning when it may not. */
static bool may_keep(struct kvapp_node *node, uint64_t id, uint64_t index, uint64_t unneeded)
{
    const struct storage *storage = node->core.storage;
    const bool holds_segment =
        storage_compact_frees(storage, unneeded) && !storage_compact_frees(storage, index);
    char why[100];
    if (storage_is_full(storage) || (holds_segment && retention_lacks_space(node))) {
        (void)snprintf(why, sizeof why, "the disk is nearly full; free some space or enlarge it");
    } else if (storage_log_size(storage, index + 1) > limit(node)) {
        (void)snprintf(why, sizeof why,
                       "it exceeds %" PRIu64 " bytes; a higher, fixed --snapshot-rate may help",
                       limit(node));
    } else {
        return true;
    }
    node->compaction->given_up++;
    TRACE(&node->trace, TRACE_WARN,
          "the log from entry %" PRIu64 " is no longer retained for node %" PRIu64
          ", which is catching up and now needs a newer snapshot: %s",
          index + 1, id, why);
    return false;
}

/* Returns the last entry that can be removed, if this server needs none up to `index`. */
static uint64_t unneeded_by_members(struct kvapp_node *node, uint64_t index)
{
    if (node->core.role != RAFT_LEADER || MUTATION(trim_while_sending)) {
        return index;
    }
    uint64_t lowest = index;
    const struct raft_membership *membership = logged_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const uint64_t id = membership->members[i].id;
        const uint64_t reached = reached_by(node, id);
        if (reached < lowest && may_keep(node, id, reached, index)) {
            lowest = reached;
        }
    }
    return lowest;
}

/* Whether disk space is short, and compacting up to the newest snapshot would free a segment. */
static bool can_free_needed_space(const struct kvapp_node *node)
{
    const struct storage *storage = node->core.storage;
    return small_disk_lacks_space(node) &&
           storage_compact_frees(storage, storage_snapshot_newest(storage));
}

/* Returns the index up to which this server can compact its log. That is the older snapshot's, or
 * the newest snapshot's if disk space is short and the older one would free no segment. */
static uint64_t unneeded_here(const struct kvapp_node *node)
{
    const struct storage *storage = node->core.storage;
    const uint64_t oldest = storage_snapshot_oldest(storage);
    return can_free_needed_space(node) && !storage_compact_frees(storage, oldest)
               ? storage_snapshot_newest(storage)
               : oldest;
}

void compaction_run(struct kvapp_node *node)
{
    /* After a snapshot was received, the log begins after the older snapshot. */
    uint64_t base = raft_base_index(node->core.raft);
    uint64_t newest = storage_snapshot_newest(node->core.storage);
    if (storage_snapshot_is_missing(node->core.storage)) {
        return;
    }
    if (newest > node_stored_index(node)) {
        /* Not committed here yet: this server was elected while saving a received snapshot. */
        node->compaction->withheld = true;
        return;
    }
    uint64_t oldest = unneeded_here(node);
    uint64_t index =
        oldest > base ? unneeded_by_members(node, retention_limit(node, oldest)) : base;
    if (newest >= node->compaction->unreadable && node->compaction->unreadable > 0) {
        if (index < node->compaction->unreadable) {
            index = newest;
            node->compaction->given_up++;
        }
        undo_log_drop(node->undo_log, node->compaction->unreadable);
        node->compaction->unreadable = 0;
    }
    node->compaction->withheld = index < oldest;
    node->compaction->retry_us = io_now_us(node->io) + RETRY_US;
    step_compacted(node, index);
    undo_log_compact(node);
}

void compaction_force(struct kvapp_node *node, uint64_t index)
{
    node->compaction->given_up++;
    undo_log_drop(node->undo_log, index);
    step_compacted(node, index);
    undo_log_compact(node);
}

void compaction_bridge(struct kvapp_node *node, uint64_t index, const char *sentence)
{
    struct compaction *compaction = node->compaction;
    if (compaction->unreadable == 0) {
        TRACE(&node->trace, TRACE_WARN, "%s; %s", sentence,
              node->config.is_witness
                  ? "requesting a snapshot from the leader to replace them"
                  : "taking a snapshot for the members that need these entries");
    }
    compaction->unreadable = index > compaction->unreadable ? index : compaction->unreadable;
    (void)snapshot_ask(node);
}

/*
 * Followers that already have the unreadable entries may still commit them, so the leader waits for
 * an election timeout before it steps down. If it is elected again, it tries to read them again.
 */
static void step_down_when_stuck(struct kvapp_node *node)
{
    struct compaction *compaction = node->compaction;
    if (node->core.role != RAFT_LEADER && compaction->unreadable > node->core.commit_index) {
        compaction->unreadable = 0; /* The next leader commits or replaces these entries. */
    }
    if (compaction->unreadable <= node->core.commit_index) {
        compaction->stuck_ms = 0;
        return;
    }
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (compaction->stuck_ms == 0) {
        compaction->stuck_ms = now_ms;
    } else if (now_ms - compaction->stuck_ms > node->config.timing.election_max_ms) {
        TRACE(&node->trace, TRACE_WARN,
              "an entry up to %" PRIu64
              " cannot be read from the disk, and no quorum has stored it: this server steps down, "
              "so that another server can become the leader",
              compaction->unreadable);
        compaction->stuck_ms = 0;
        step_down(node);
    }
}

void compaction_step(struct kvapp_node *node)
{
    struct compaction *compaction = node->compaction;
    if (compaction->unreadable != 0) {
        step_down_when_stuck(node);
    } else {
        compaction->stuck_ms = 0;
    }
    undo_log_step(node);
    if ((compaction->withheld && io_now_us(node->io) >= compaction->retry_us) ||
        can_free_needed_space(node)) {
        compaction_run(node);
    }
}

/* ---- archives ---- */

/* Retention has its own limit, because FLUSHALL shrinks the limits that depend on the state just
 * when the log matters most. */

/* Free space is checked once a second, so this many segments must stay free beside a snapshot. */
enum { SPARE_SEGMENTS = 8 };

static void load(const struct kvapp_node *node, struct backup_summary *ret_backups)
{
    if (node->core.raft == NULL || node_kv(node) == NULL || node->shared.has_dropped_state) {
        *ret_backups = (struct backup_summary){0};
    } else {
        kv_backups(node_kv(node), ret_backups);
    }
}

uint64_t retention_reserve(const struct kvapp_node *node)
{
    return node_state_size(node) + SPARE_SEGMENTS * node->options.segment_size;
}

/* A disk that has become full refuses writes for a moment, so retention must end earlier. */
bool retention_lacks_space(const struct kvapp_node *node)
{
    uint64_t free;
    if (small_disk_lacks_space(node)) {
        return true;
    }
    return small_disk_read(node, &free) && free < retention_reserve(node);
}

/* Returns why the log after `index` cannot be retained, or NULL. */
static const char *obstacle(const struct kvapp_node *node, uint64_t index)
{
    if (storage_log_size(node->core.storage, index + 1) > node->options.archive_retention) {
        return "it is larger than --archive-retention";
    }
    return retention_lacks_space(node) ? "the disk is nearly full" : NULL;
}

static void report_drop(struct kvapp_node *node, const struct archive_note *note, const char *why)
{
    struct retention *retention = node->retention;
    if (retention->dropped_count > 0 && retention->dropped_position == note->position) {
        return;
    }
    retention->dropped_count++;
    retention->dropped_position = note->position;
    TRACE(&node->trace, TRACE_WARN,
          "the log after entry %" PRIu64 " is no longer retained for the archive in %s, because "
          "%s; unless another member has it, the archive needs a new base backup",
          note->position, note->place, why);
}

uint64_t retention_limit(struct kvapp_node *node, uint64_t index)
{
    const uint64_t base = raft_base_index(node->core.raft);
    struct backup_summary backups;
    load(node, &backups);
    uint64_t lowest = index;
    for (size_t i = 0; i < backups.archives.count; i++) {
        const struct archive_note *note = &backups.archives.notes[i];
        /* Entries after a gap are useless. But during a replay, a newer note may still follow. */
        const bool has_gap = note->position < base;
        if (has_gap && replay_is_done(node->replay)) {
            continue;
        }
        /* The entry at the position stays too: its checksum proves that the log continues the
         * archive. */
        const uint64_t wanted = larger(minus(note->position, 1), base);
        const char *why = wanted < index ? obstacle(node, wanted) : NULL;
        if (why == NULL) {
            lowest = least(lowest, wanted);
        } else if (!has_gap && note->position < index) {
            report_drop(node, note, why);
        }
    }
    return lowest;
}

void view_archive(struct kvapp_node *node, struct archive_view *ret_archive)
{
    struct backup_summary backups;
    load(node, &backups);
    *ret_archive = (struct archive_view){.dropped_count = node->retention->dropped_count};
    if (backups.archives.count == 0) {
        return;
    }
    const struct archive_note *note = &backups.archives.notes[0];
    ret_archive->note = *note;
    ret_archive->lag_ms = minus(cluster_clock_now_ms(node), note->complete_ms);
    /* In an idle cluster, a note may describe the mark just after the previous note. */
    ret_archive->is_overdue = ret_archive->lag_ms > 2 * note->every_ms + 3 * ARCHIVE_NOTE_MS;
    ret_archive->is_retained = note->position >= raft_base_index(node->core.raft);
    if (ret_archive->is_retained && node->core.storage != NULL) {
        ret_archive->pending_bytes = storage_log_size(node->core.storage, note->position + 1);
    }
}

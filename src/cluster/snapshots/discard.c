/*
 * Reasons for the design that discard.h describes:
 *
 * Every server keeps room for its next snapshot, but another program can take that room. Discarding
 * needs no new message or format. It cannot help if the logs of a majority end at the same entry
 * and have no room for another.
 */
#include "cluster/snapshots/discard.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/snapshots/snapshots.h"

#include <inttypes.h>

enum {
    KEPT_SEGMENTS = 2, /* the current one and the preallocated one */
    CHECK_US = 250 * 1000,
    /* A leader repeats a refused offer every second. */
    OFFER_US_MAX = 5 * 1000 * 1000,
    ASIDE_US = 1000 * 1000,
    PAUSE_US_MIN = 2 * 1000 * 1000,
    PAUSE_US_MAX = 16 * 1000 * 1000,
};

void discard_note_commit(struct discard *discard, uint64_t index)
{
    discard->committed = larger(discard->committed, index);
}

/* ---- snapshots from the leader ---- */

void discard_note_no_room(struct kvapp_node *node, uint64_t size)
{
    struct discard *discard = &node->snapshot->discard;
    discard->offer_size = size;
    discard->offer_term = raft_term(node->core.raft);
    discard->offer_us = io_now_us(node->io);
}

bool discard_awaits_room(const struct kvapp_node *node)
{
    const struct discard *discard = &node->snapshot->discard;
    return discard->offer_size != 0 && discard->offer_term == raft_term(node->core.raft) &&
           io_now_us(node->io) - discard->offer_us < OFFER_US_MAX;
}

/* Some file systems report too little free space, so it only counts once a write has failed. */
bool discard_refuses_offer(struct kvapp_node *node, uint64_t size)
{
    uint64_t free;
    const bool lacks_room = discard_awaits_room(node) && small_disk_read(node, &free) &&
                            size > free + small_disk_older_size(node->small_disk);
    if (lacks_room || storage_snapshot_is_discarding(node->core.storage)) {
        discard_note_no_room(node, size);
        return true;
    }
    node->snapshot->discard.offer_size = 0;
    return false;
}

/* ---- standing aside ---- */

bool discard_stands_aside(const struct kvapp_node *node)
{
    return node->snapshot->discard.aside_us != 0 &&
           io_now_us(node->io) < node->snapshot->discard.aside_us;
}

/* The pauses are random, since nothing is committed while several followers stand aside. They grow,
 * because each attempt delays writes if another server is down. */
static void stand_aside_if_due(struct kvapp_node *node)
{
    struct discard *discard = &node->snapshot->discard;
    const uint64_t now_us = io_now_us(node->io);
    if (now_us < discard->next_aside_us || node->core.role == RAFT_LEADER ||
        node->shared.state != NODE_SERVING) {
        return;
    }
    if (discard->pause_us != 0 && !disk_full_drops_entries(node->disk_full)) {
        discard->aside_us = now_us + ASIDE_US;
        snapshot_log_empty_write(node);
    }
    discard->pause_us = least(larger(2 * discard->pause_us, PAUSE_US_MIN), PAUSE_US_MAX);
    discard->next_aside_us = now_us + ASIDE_US + io_random(node->io) % discard->pause_us;
}

/* ---- discarding ---- */

/* Returns the size of the snapshot that has found no room, or 0. */
static uint64_t needed_size(const struct kvapp_node *node)
{
    if (discard_awaits_room(node)) {
        return node->snapshot->discard.offer_size;
    }
    return disk_is_full(node->disk_full) && node->snapshot->has_failed
               ? small_disk_snapshot_size(node)
               : 0;
}

/* Returns the space that a snapshot would have if only the log after `index` were left. */
static uint64_t room_after(const struct kvapp_node *node, uint64_t index, uint64_t free)
{
    const struct storage *storage = node->core.storage;
    const uint64_t segment = node->options.segment_size;
    struct storage_stats stats;
    storage_stats(storage, &stats);
    const uint64_t own = stats.segment_count * segment + storage_snapshot_newest_size(storage) +
                         small_disk_older_size(node->small_disk);
    return minus(free + own, KEPT_SEGMENTS * segment + storage_log_size(storage, index + 1));
}

/* Whether a quorum without this server has all that this server has acknowledged. */
static bool is_dispensable(const struct kvapp_node *node)
{
    const uint64_t committed = node->snapshot->discard.committed + MUTATION(discard_needed_log);
    return node->core.role != RAFT_LEADER && committed > raft_last_index(node->core.raft);
}

/* Whether this server needs neither its snapshots nor the log up to `index` for itself. */
static bool is_past(const struct kvapp_node *node, uint64_t index)
{
    const struct kv *kv = node_kv(node);
    return node->load->kv == NULL && !node->shared.has_dropped_state && !kv_is_suspended(kv) &&
           !quarantine_is_active(node->quarantine) && snapshot_is_allowed(node) &&
           index >= storage_snapshot_newest(node->core.storage) &&
           index >= raft_base_index(node->core.raft) &&
           raft_membership_at(node->core.raft, index)->count > 0;
}

static bool others_have_log(const struct kvapp_node *node)
{
    return node->snapshot->discard.stored_by_others >= raft_last_index(node->core.raft) ||
           MUTATION(discard_unstored_log);
}

bool discard_forbids_votes(const struct kvapp_node *node)
{
    return node->snapshot->discard.needs_leader &&
           storage_snapshot_is_missing(node->core.storage) && !MUTATION(vote_after_discard);
}

void discard_step(struct kvapp_node *node)
{
    struct discard *discard = &node->snapshot->discard;
    struct storage *storage = node->core.storage;
    const uint64_t size = needed_size(node);
    uint64_t free;
    if (size == 0) {
        discard->needed = 0;
        discard->pause_us = 0;
        return;
    }
    if (io_now_us(node->io) < discard->check_us || node->snapshot->state != SNAPSHOT_IDLE ||
        !storage_snapshot_may_discard(storage) || !small_disk_read(node, &free)) {
        return;
    }
    discard->check_us = io_now_us(node->io) + CHECK_US;
    const uint64_t index = least(node_progress(node), raft_durable_index(node->core.raft));
    discard->room = room_after(node, index, free);
    discard->needed = size > discard->room ? size : 0;
    if (storage_snapshot_is_missing(storage)) {
        /* This server's own snapshot has failed, perhaps because a broken transfer left a file. */
        if (discard->attempt_us != node->snapshot->began_us) {
            discard->attempt_us = node->snapshot->began_us;
            storage_snapshot_discard(storage, raft_base_index(node->core.raft));
        }
        return;
    }
    const bool needs_leader =
        node->config.is_witness || small_disk_snapshot_size(node) > discard->room;
    /* While the log has room, discarding only helps if two snapshots fit afterwards. */
    const bool is_urgent = storage_is_full(storage) || discard_awaits_room(node);
    if (size <= free + small_disk_older_size(node->small_disk) ||
        (is_urgent ? size : 2 * size) > discard->room || !is_past(node, index) ||
        (needs_leader && !others_have_log(node))) {
        return;
    }
    if (!is_dispensable(node)) {
        stand_aside_if_due(node);
        return;
    }
    TRACE(&node->trace, TRACE_WARN,
          "the disk has no room for a snapshot: discarding the old snapshots and the log up to "
          "entry %" PRIu64 ", which a quorum of other servers has stored",
          index);
    step_discarded(node, index);
    discard->needs_leader = needs_leader;
    discard->attempt_us = node->snapshot->began_us;
    node->snapshot->retry_us = 0;
}

bool discard_allows_snapshot(const struct kvapp_node *node)
{
    return !storage_snapshot_is_discarding(node->core.storage) &&
           (!discard_awaits_room(node) || node->snapshot->discard.needed != 0);
}

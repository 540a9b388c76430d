/*
 * Keeps the log, and therefore elections and reads, working when the disk is full. Also rejects
 * writes when memory is short (memory/account.h).
 *
 * The disk counts as full when the data has outgrown it (small_disk.h), or the log cannot get its
 * next segment (storage_is_full). The present segment's room must then last until there is space:
 *
 *     room │ deletes and other writes that need no space           │ elections     │
 *          └────────────────────────────────────────────────────────┴─ the reserve ─┘
 *
 *   - A leader transfers leadership to a server that may have space, and rejects puts. When only
 *     the reserve is left, it rejects all writes. Half of the reserve is for the entries by which
 *     keys expire, at most one a second. When that half is used up, too, reads fail as soon as a
 *     key should have expired, since they must not show it.
 *   - A follower takes no more entries than it can store. The leader sends them again, and answers
 *     the reads of the follower's clients.
 *   - If no connected majority has space, the leader rejects the same writes, even if its own disk
 *     has space.
 *   - Each server takes a snapshot as soon as the disk has room for one, and gives up its older one
 *     if it must. That frees segments, and the log reuses them (compaction.c). A follower
 *     that has no room for a snapshot discards its log first (discard.h).
 *
 * A leader also waits for the next segment before it uses the reserve, since the disk may turn out
 * to be full.
 *
 * If all disks are full, leadership would be passed around forever. So each server waits longer
 * after each transfer.
 *
 * A write that fails for lack of space in an existing file still stops the server, like any failed
 * write.
 */
#include "cluster/disk/disk_full.h"

#include "base/mutation.h"
#include "cluster/disk/small_disk.h"
#include "cluster/known_members.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/witness/witness.h"
#include "store/executor/executor.h"
#include "store/records/backups.h"

static const uint64_t PAUSE_MIN_US = 30ULL * 1000 * 1000;
/* The longest time until a server that has space again can lead and accept puts. */
static const uint64_t PAUSE_MAX_US = 300ULL * 1000 * 1000;

/* The age from which the report of another server is ignored. */
static const uint64_t REPORT_US_MAX = 10ULL * 1000 * 1000;
/* How long after receiving a snapshot a member may still report its disk as full. */
static const uint64_t RECOVERY_US = 2ULL * 1000 * 1000;

enum {
    RESERVE_SHARE = 8,         /* of a segment */
    ENTRY_OVERHEAD = 4 * 1024, /* bytes that an entry may take besides its command: an entry that is
                                  written alone fills a sector */
    UNSYNCED_EXTRA = 2 * 1024 * 1024, /* bytes beyond the log's cache, when memory is short */
    SMALL_ENTRY = 256,                /* no entry that only lets keys expire is larger */
    EXPIRY_PAUSE_US = 1000 * 1000,    /* the least time between two such entries */
    FULL_MIN_US = 500 * 1000,         /* how long the disk counts as full at least */
};

/* ---- room ---- */

static uint64_t reserve_of(const struct kvapp_node *node)
{
    return node->options.segment_size / RESERVE_SHARE;
}

/* Whether the log must take no writes for a moment: a snapshot needs the disk's space, or the
 * entries that a slow disk has not synced yet would use up the memory. */
static bool must_pause(const struct kvapp_node *node)
{
    if (node->small_disk->pauses_log) {
        return true;
    }
    if (memory_is_far_from_pressure(&node->memory) && !node->config.is_witness) {
        return false;
    }
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    const uint64_t usual = memory_log_cache_size(&node->memory) + UNSYNCED_EXTRA;
    return stats.cache_bytes >
               (node->config.is_witness ? larger(usual, WITNESS_UNSYNCED_SIZE) : usual) &&
           stats.durable_index < storage_last_index(node->core.storage);
}

static void measure(struct kvapp_node *node)
{
    struct disk_full *full = node->disk_full;
    const bool is_full = storage_is_full(node->core.storage) || full->is_full;
    /* When space is freed, a witness's log must not take it before the snapshot arrives. */
    full->is_paused = (!is_full || node->config.is_witness) && must_pause(node);
    const uint64_t room = storage_room(node->core.storage);
    const uint64_t reserve = reserve_of(node);
    full->room = room > reserve ? room - reserve : 0;
    /* A free segment takes any entry, even one that is larger than a segment minus the reserve. */
    full->has_free_segment = room >= node->options.segment_size;
}

bool disk_full_has_room(const struct disk_full *full, size_t size)
{
    return !full->is_paused && (full->has_free_segment || full->room >= size + ENTRY_OVERHEAD);
}

void disk_full_staged(struct disk_full *full, size_t size)
{
    full->has_free_segment = false;
    full->room -= size < full->room ? size : full->room;
}

uint64_t disk_full_expiry_us(const struct kvapp_node *node)
{
    if (!node->disk_full->is_full) {
        return 0;
    }
    return storage_room(node->core.storage) < reserve_of(node) / 2 ? UINT64_MAX
                                                                   : node->disk_full->expiry_us;
}

void disk_full_note_expiry(struct kvapp_node *node)
{
    node->disk_full->expiry_us = io_now_us(node->io) + EXPIRY_PAUSE_US;
}

bool disk_full_ignores(struct kvapp_node *node, size_t size)
{
    const uint64_t reserve = size <= SMALL_ENTRY ? reserve_of(node) / 2 : reserve_of(node);
    if (size > 0 && storage_snapshot_is_missing(node->core.storage) &&
        !MUTATION(log_without_snapshot)) {
        node->disk_full->has_ignored_entries = true;
        return true;
    }
    if ((node->disk_full->is_paused && size > SMALL_ENTRY) ||
        (size > 0 && discard_stands_aside(node))) {
        return true;
    }
    if (!node->disk_full->is_full || size == 0 ||
        storage_room(node->core.storage) >= size + reserve) {
        return false;
    }
    node->disk_full->has_ignored_entries = true;
    return true;
}

enum peer_disk disk_full_report(const struct disk_full *full)
{
    if (!full->is_full) {
        return PEER_DISK_HAS_SPACE;
    }
    return full->has_ignored_entries || !disk_full_has_room(full, 0) ? PEER_DISK_PACKED
                                                                     : PEER_DISK_FULL;
}

enum peer_disk disk_full_of_member(const struct kvapp_node *node, uint64_t id)
{
    for (size_t i = 0; i < MEMBERS_MAX && id != node->config.id; i++) {
        const struct memory_report *report = &memory_reports(&node->memory)->all[i];
        if (report->id == id && io_now_us(node->io) - report->heard_us < REPORT_US_MAX) {
            return report->disk;
        }
    }
    return id == node->config.id ? disk_full_report(node->disk_full) : PEER_DISK_HAS_SPACE;
}

static bool is_away(const struct kvapp_node *node, uint64_t id)
{
    return id != node->config.id && !member_takes_part(&node->shared, id);
}

/* A voter that gets a snapshot is making room, so writes wait for it instead of failing. */
static bool awaits_recovery(struct kvapp_node *node)
{
    const struct raft_membership *membership = newest_members(node);
    const uint64_t now_us = io_now_us(node->io);
    for (size_t i = 0; i < membership->count; i++) {
        struct peer_view peer;
        if (membership->members[i].voter &&
            shared_find_peer(&node->shared, membership->members[i].id, &peer) &&
            peer.is_connected && peer.has_transfer) {
            node->disk_full->recovery_us = now_us + RECOVERY_US;
        }
    }
    return now_us < node->disk_full->recovery_us;
}

/* Returns the best state that the disks of a connected majority have. */
static enum peer_disk look_at_quorum(struct kvapp_node *node)
{
    const struct raft_membership *membership = newest_members(node);
    size_t voters = 0;
    size_t counts[PEER_DISK_COUNT] = {0};
    for (size_t i = 0; i < membership->count; i++) {
        if (membership->members[i].voter) {
            counts[disk_full_of_member(node, membership->members[i].id)]++;
            voters++;
        }
    }
    if (counts[PEER_DISK_HAS_SPACE] == voters) {
        return PEER_DISK_HAS_SPACE;
    }
    const bool counts_away = awaits_recovery(node);
    for (size_t i = 0; i < membership->count && !counts_away; i++) {
        const uint64_t id = membership->members[i].id;
        if (membership->members[i].voter && is_away(node, id)) {
            counts[disk_full_of_member(node, id)]--;
        }
    }
    const size_t quorum = MUTATION(refuse_for_minority) ? voters : voters / 2 + 1;
    if (counts[PEER_DISK_HAS_SPACE] >= quorum) {
        return PEER_DISK_HAS_SPACE;
    }
    return counts[PEER_DISK_HAS_SPACE] + counts[PEER_DISK_FULL] >= quorum ? PEER_DISK_FULL
                                                                          : PEER_DISK_PACKED;
}

/* ---- the turn ---- */

static void transfer(struct kvapp_node *node)
{
    struct disk_full *full = node->disk_full;
    full->transfer_us = io_now_us(node->io) + full->pause_us;
    full->pause_us = 2 * full->pause_us < PAUSE_MAX_US ? 2 * full->pause_us : PAUSE_MAX_US;
    /* If there is no other voter, this server continues to lead. */
    (void)leadership_transfer_to_any(node);
}

void disk_full_step(struct kvapp_node *node)
{
    const uint64_t now_us = io_now_us(node->io);
    /* A snapshot may make room within milliseconds, each time that the disk is full. Puts are still
     * rejected for a moment, so that clients learn how little space is left. */
    const bool lacks_room =
        storage_is_full(node->core.storage) || storage_snapshot_is_missing(node->core.storage) ||
        discard_awaits_room(node) ||
        (node->disk_full->is_full && now_us - node->disk_full->since_us < FULL_MIN_US);
    const bool is_full = lacks_room || node->small_disk->is_outgrown;
    measure(node);
    if (is_full && !node->disk_full->is_full) {
        node->disk_full->since_us = now_us;
        node->disk_full->pause_us = PAUSE_MIN_US;
        TRACE(&node->trace, TRACE_WARN,
              "the disk is full, so the next log segment or snapshot cannot be stored: if this "
              "server is the leader, it transfers leadership or refuses writes. Free some disk "
              "space; the server then resumes automatically");
        snapshot_retry_now(node->snapshot);
    } else if (!is_full && node->disk_full->is_full) {
        TRACE(&node->trace, TRACE_INFO, "disk space is available again");
    }
    node->disk_full->is_full = is_full;
    node->disk_full->has_ignored_entries = node->disk_full->has_ignored_entries && lacks_room;
    node->disk_full->quorum =
        node->core.role == RAFT_LEADER ? look_at_quorum(node) : PEER_DISK_HAS_SPACE;
    if (is_full && node_leads(node) && disk_full_has_room(node->disk_full, 0) &&
        now_us >= node->disk_full->transfer_us) {
        transfer(node);
    }
}

/* ---- writes ---- */

/* Whether the log has no room even for a write that needs no space, such as a delete. */
static bool takes_nothing(const struct disk_full *full, size_t size)
{
    return (full->is_full && !disk_full_has_room(full, size)) || full->quorum == PEER_DISK_PACKED;
}

void disk_full_refuse(struct disk_full *full, const struct request *request)
{
    request_fail(request, KV_ERR_FULL,
                 full->is_full ? "the leader's disk is full, so even deletes are refused (reads "
                                 "still work): free some disk space"
                               : "the disks of a majority are full or their servers are down, so "
                                 "even deletes are refused "
                                 "(reads still work): free some space on them");
}

static bool lacks_disk_space(const struct kvapp_node *node)
{
    return disk_full_is_short(node->disk_full) && raft_transfer_target(node->core.raft) == 0;
}

bool disk_full_is_reached(const struct kvapp_node *node)
{
    return lacks_disk_space(node) || memory_is_full(&node->memory);
}

bool disk_full_rejects_script(struct kvapp_node *node, const struct request *request,
                              struct slice bytes)
{
    return lacks_disk_space(node) && disk_full_rejects(node, request, bytes);
}

bool disk_full_rejects(struct kvapp_node *node, const struct request *request, struct slice bytes)
{
    const bool is_full = lacks_disk_space(node);
    if (!is_full && !memory_is_full(&node->memory)) {
        return false;
    }
    if (is_full && takes_nothing(node->disk_full, bytes.size)) {
        disk_full_refuse(node->disk_full, request);
        return true;
    }
    /* The room that is left in the log is for deletes, and notes of backups would use it up. */
    if (!write_needs_space(bytes) && !(is_full && backups_is_note(bytes))) {
        return false;
    }
    if (!is_full) {
        if (memory_spares(&node->memory, bytes)) {
            return false;
        }
        memory_refuse(&node->memory, request);
        return true;
    }
    request_fail(
        request, KV_ERR_FULL,
        !node->disk_full->is_full
            ? "the disks of a majority are full or their servers are down: writes are refused "
              "until space is freed; reads and deletes still work"
            : "the leader's disk is full: writes are refused until "
              "space is freed; reads and deletes still work");
    return true;
}

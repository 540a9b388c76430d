#include "cluster/snapshots/undo_log.h"

#include "base/amounts.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/node.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/state_machine/replay.h"

#include <inttypes.h>

enum { REVIEW_US = 1000 * 1000 };

static bool is_disk_in_trouble(const struct kvapp_node *node)
{
    return small_disk_lacks_space(node) || disk_is_full(node->disk_full) ||
           snapshot_has_failed(node->snapshot);
}

static bool lacks_space(const struct kvapp_node *node)
{
    const struct storage *storage = node->core.storage;
    const uint64_t kept =
        storage_log_size(storage, node->undo_log->base + 1) + storage_snapshot_kept_size(storage);
    return is_disk_in_trouble(node) ||
           small_disk_free(node->small_disk) < retention_reserve(node) + kept;
}

/* Whether the next base must replace the base. */
static bool must_advance(struct kvapp_node *node)
{
    struct undo_log *log = node->undo_log;
    const struct storage *storage = node->core.storage;
    if (node->config.is_witness ||
        (io_now_us(node->io) - log->next_base_us) / 1000 >= node->options.undo_retention_ms ||
        storage_log_size(storage, log->next_base + 1) >= node->options.undo_retention_size) {
        log->has_warned = false;
        return true;
    }
    if (!lacks_space(node)) {
        return false;
    }
    if (!log->has_warned && log->base < storage_snapshot_oldest(storage)) {
        log->has_warned = true;
        TRACE(&node->trace, TRACE_WARN,
              "the disk has no room for the log of --undo-retention: the entries up to %" PRIu64
              " are no longer kept for undo",
              log->next_base);
    }
    return true;
}

/* Returns whether the base has changed. */
static bool review(struct kvapp_node *node)
{
    struct undo_log *log = node->undo_log;
    struct storage *storage = node->core.storage;
    const uint64_t before = log->base;
    log->base = storage_snapshot_find_base(storage, log->dropped);
    while (log->base != SNAPSHOT_NO_BASE) {
        const uint64_t next = storage_snapshot_find_base(storage, log->base + 1);
        if (next != log->next_base) {
            log->next_base = next;
            log->next_base_us = io_now_us(node->io);
        }
        if (next == SNAPSHOT_NO_BASE || !must_advance(node)) {
            break;
        }
        log->base = log->dropped = next;
    }
    storage_snapshot_keep(storage, (const uint64_t[]){log->base, log->next_base});
    log->review_us = io_now_us(node->io) + REVIEW_US;
    log->free = small_disk_free(node->small_disk);
    return log->base != before;
}

static void remove_log(struct kvapp_node *node)
{
    storage_compact(node->core.storage,
                    least(raft_base_index(node->core.raft), node->undo_log->base) + 1);
}

void undo_log_compact(struct kvapp_node *node)
{
    (void)review(node);
    remove_log(node);
}

void undo_log_drop(struct undo_log *log, uint64_t index)
{
    log->dropped = larger(log->dropped, index);
    log->review_us = 0;
}

void undo_log_step(struct kvapp_node *node)
{
    struct undo_log *log = node->undo_log;
    const struct storage *storage = node->core.storage;
    const uint64_t before = log->base;
    const bool is_due = io_now_us(node->io) >= log->review_us || is_disk_in_trouble(node) ||
                        small_disk_free(node->small_disk) != log->free;
    if (is_due && review(node) && before < raft_base_index(node->core.raft) &&
        !storage_snapshot_is_missing(storage)) {
        remove_log(node);
    }
    /* A restart gives Raft all entries on the disk. The replay tells which ones archives need. */
    if (!log->is_started && replay_is_done(node->replay)) {
        log->is_started = true;
        if (storage_compact_frees(storage, storage_snapshot_oldest(storage))) {
            compaction_run(node);
        }
    }
}

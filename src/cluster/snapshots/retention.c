/*
 * Reasons for the design that retention.h describes:
 *
 * Retention has its own limit, because FLUSHALL shrinks the limits that depend on the state just
 * when the log matters most.
 */
#include "cluster/snapshots/retention.h"

#include "base/amounts.h"
#include "cluster/interface/health.h"
#include "cluster/node.h"

#include <inttypes.h>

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
    struct retention *retention = &node->retention;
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
        if (has_gap && replay_is_done(&node->replay)) {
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
    *ret_archive = (struct archive_view){.dropped_count = node->retention.dropped_count};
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

#include "cluster/disk/small_disk.h"

#include "base/amounts.h"
#include "base/number.h"
#include "cluster/disk/disk_full.h"
#include "cluster/node.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/witness/witness.h"
#include "io/share.h"

enum {
    SPARE_SEGMENTS = 3, /* the current one, the preallocated one, and one that is partly obsolete */
    /* Margin for the log: a partly filled segment, and a segment that was still being preallocated
     * when free space was read. */
    GROWTH_SEGMENTS = 2,
    STATE_PARTS = 3,
    ALIKE_PARTS = 32, /* The capacities of identical disks may differ by this part. */
    STATE_MIN = 1024 * 1024,
    RISE_PARTS = 8,         /* A limit that rises by more than this part is reported immediately. */
    COPY_BYTES_PER_US = 32, /* a typical speed for taking a snapshot and then sending it */
    INTERVAL_US = 1000 * 1000,
    /* Files that are being deleted are neither free nor counted, so a lower capacity only takes
     * effect after this time. */
    SHRINK_US = 3 * 1000 * 1000,
};

bool small_disk_read(const struct kvapp_node *node, uint64_t *ret_free)
{
    return node->small_disk->read_space != NULL && node->small_disk->read_space(node, ret_free);
}

/* Snapshots are compressed, so the newest one and the changes since may be far smaller than the
 * state. A cache's limit assumes no compression. */
uint64_t small_disk_snapshot_size(const struct kvapp_node *node)
{
    const struct small_disk *disk = node->small_disk;
    const uint64_t state = node_state_size(node);
    if (memory_is_cache(&node->memory) || disk->newest_index == 0) {
        return state;
    }
    const uint64_t changes = larger(disk->log_size, minus(state, disk->newest_state));
    return least(state, disk->newest_size + changes);
}

static uint64_t own_files_size(const struct kvapp_node *node, const struct storage_stats *stats)
{
    const struct small_disk *disk = node->small_disk;
    return stats->segment_count * node->options.segment_size + disk->newest_size +
           disk->older_size + storage_snapshot_kept_size(node->core.storage);
}

uint64_t small_disk_needed(const struct kvapp_node *node)
{
    const struct small_disk *disk = node->small_disk;
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    const uint64_t own = disk->is_known ? disk->free + own_files_size(node, &stats) : UINT64_MAX;
    return least(2 * small_disk_snapshot_size(node) + SPARE_SEGMENTS * node->options.segment_size,
                 own - own / ALIKE_PARTS);
}

uint64_t small_disk_read_capacity(const struct kvapp_node *node)
{
    struct storage_stats stats;
    uint64_t free = 0;
    storage_stats(node->core.storage, &stats);
    return small_disk_read(node, &free) ? free + own_files_size(node, &stats) : 0;
}

static void note_snapshots(struct kvapp_node *node)
{
    struct small_disk *disk = node->small_disk;
    const struct storage *storage = node->core.storage;
    const uint64_t size = storage_snapshot_newest_size(storage);
    if (disk->newest_index != storage_snapshot_newest(storage)) {
        disk->older_size = disk->newest_index == 0 ? size : disk->newest_size;
        disk->newest_index = storage_snapshot_newest(storage);
        disk->newest_size = size;
        disk->newest_state = node_state_size(node);
        disk->read_us = 0;
        disk->copy_us = 0;
    }
    if (storage_snapshot_oldest(storage) == 0) {
        disk->older_size = 0;
    }
}

static void warn(struct kvapp_node *node)
{
    struct small_disk *disk = node->small_disk;
    const struct peer_memory *memory = memory_own_report(&node->memory);
    const uint64_t state = node_state_size(node);
    /* A machine's whole memory is no size that an operator has chosen for the cache. */
    const bool matters = memory->kind != PEER_MEMORY_MACHINE || state > disk->state_max / 10 * 9;
    if (disk->has_warned || disk->state_max >= memory->state_max || !matters ||
        memory->size == UINT64_MAX) {
        return;
    }
    char capacity[SIZE_TEXT];
    char fits[SIZE_TEXT];
    char needed[SIZE_TEXT];
    const uint64_t segments = SPARE_SEGMENTS * node->options.segment_size;
    disk->has_warned = true;
    TRACE(&node->trace, TRACE_WARN,
          "the disk is too small for this cache: %s is enough for the log and snapshots of only %s "
          "of keys, so keys are evicted before memory is full; provide at least %s of disk space",
          number_describe_size(disk->capacity, capacity),
          number_describe_size(disk->state_max, fits),
          number_describe_size(STATE_PARTS * memory->state_max + segments, needed));
}

/* Whether a snapshot is being written, or copied to a witness. */
static bool has_unfinished_snapshot(const struct kvapp_node *node)
{
    return node->config.is_witness ? node->shared.callbacks->is_receiving_snapshot(node)
                                   : !snapshot_is_idle(node->snapshot);
}

static void find_state_max(struct kvapp_node *node, const struct storage_stats *stats)
{
    struct small_disk *disk = node->small_disk;
    const uint64_t now_us = io_now_us(node->io);
    const uint64_t segment = node->options.segment_size;
    const uint64_t capacity = disk->free + own_files_size(node, stats);
    if (capacity >= disk->capacity || now_us - disk->capacity_us >= SHRINK_US) {
        disk->capacity = capacity;
        disk->capacity_us = now_us;
    }
    uint64_t most = minus(disk->capacity, SPARE_SEGMENTS * segment) / STATE_PARTS;
    /* The log has filled the disk already: only a snapshot that fits the rest can truncate it. */
    if (node->disk_full->is_full && snapshot_has_failed(node->snapshot) &&
        disk->free >= 2 * STATE_MIN) {
        most = least(most, disk->free / 4 * 3);
    }
    /* An unfinished snapshot takes free space, and evictions cannot make it smaller. */
    most = larger(most, has_unfinished_snapshot(node) ? disk->state_max : 0);
    most = larger(most, STATE_MIN);
    if (most > disk->state_max + disk->state_max / RISE_PARTS) {
        /* Report a new or much higher limit now; the next regular report may be a second away. */
        memory_refresh(&node->memory);
    }
    disk->state_max = most;
}

static void note_space(struct kvapp_node *node, const struct storage_stats *stats, uint64_t free)
{
    struct small_disk *disk = node->small_disk;
    disk->free = free;
    disk->is_known = true;
    disk->log_size = storage_log_size(node->core.storage, disk->newest_index + 1);
    disk->free_written = stats->bytes;
    disk->segments = stats->segment_count;
    if (memory_is_cache(&node->memory)) {
        find_state_max(node, stats);
        warn(node);
    }
}

static void read_space(struct kvapp_node *node, const struct storage_stats *stats)
{
    struct small_disk *disk = node->small_disk;
    uint64_t free = 0;
    disk->read_us = io_now_us(node->io) + INTERVAL_US;
    disk->read_written = stats->bytes;
    if (small_disk_read(node, &free)) {
        note_space(node, stats, io_disk_share(node->io, free));
    }
}

/* Reads the free space during a snapshot. The reading omits the unfinished file, so it counts only
 * if it shows more space than before. Evictions and the log's pause can then end early. */
static void look_for_freed_space(struct kvapp_node *node, const struct storage_stats *stats)
{
    struct small_disk *disk = node->small_disk;
    uint64_t free = 0;
    if (io_now_us(node->io) < disk->read_us || !disk->is_known) {
        return;
    }
    disk->read_us = io_now_us(node->io) + INTERVAL_US;
    if (!small_disk_read(node, &free)) {
        return;
    }
    free = minus(io_disk_share(node->io, free), disk->older_size);
    if (free > disk->free && free + own_files_size(node, stats) >= disk->capacity) {
        note_space(node, stats, free);
    }
}

/* Whether the next snapshot may fit into `room`. A witness assumes so until it has refused an offer
 * for lack of space: it cannot discard its log instead, and `room` excludes a partial copy. */
static bool may_fit(const struct kvapp_node *node, uint64_t size, uint64_t room)
{
    if (!node->config.is_witness) {
        return size <= room;
    }
    return !discard_awaits_room(node) || snapshot_discard_of(node->snapshot)->offer_size <= room;
}

/* Decides whether the next snapshot must start now, and whether it deletes the older one first. */
static void plan_snapshot(struct kvapp_node *node, const struct storage_stats *stats)
{
    struct small_disk *disk = node->small_disk;
    const uint64_t segment = node->options.segment_size;
    note_snapshots(node);
    if ((io_now_us(node->io) >= disk->read_us ||
         stats->bytes - disk->read_written >= segment / 8) &&
        !node->shared.callbacks->is_receiving_snapshot(node)) {
        read_space(node, stats);
    }
    const uint64_t margin = GROWTH_SEGMENTS * segment + stats->unwritten_bytes;
    const uint64_t size = small_disk_snapshot_size(node);
    /* The log grows meanwhile, and a witness also waits for the transfer. */
    const uint64_t needed = size + (node->config.is_witness ? size : size / 4) + margin;
    const bool is_limited = memory_is_cache(&node->memory) && !node->config.is_witness;
    const uint64_t room = disk->free + disk->older_size;
    disk->keeps_room =
        disk->is_known && (memory_is_cache(&node->memory) || may_fit(node, size, room));
    disk->is_short = disk->keeps_room && disk->free < needed;
    /* Unlike a cache, a store may stay this short of space. Then the log uses half of the space
     * that is to spare, or there would be a snapshot for every segment. */
    disk->needs_snapshot = disk->is_short && room < needed &&
                           (is_limited || disk->log_size >= minus(room, size + margin));
    /* Only an attempt shows how well the new data can be compressed. Data that is smaller than the
     * spare segments is not what has filled the disk. The shares of other servers count as free. */
    disk->is_last_try = disk->is_known && !disk->keeps_room && !node->config.is_witness &&
                        size > SPARE_SEGMENTS * segment &&
                        disk->free < io_disk_share(node->io, size - disk->older_size);
    disk->is_outgrown =
        disk->is_last_try && (disk->is_outgrown || snapshot_has_failed(node->snapshot));
    disk->needs_snapshot |= disk->is_last_try;
    storage_snapshot_keep_one(node->core.storage, disk->is_short);
}

/* Returns by how much the log may grow before it takes the next snapshot's space. Entries that wait
 * for a slow disk count too, because a pause does not hold them back. */
static uint64_t log_headroom(const struct kvapp_node *node, const struct storage_stats *stats)
{
    const struct small_disk *disk = node->small_disk;
    /* Large entries leave the ends of segments unused. */
    const uint64_t filled =
        minus(stats->segment_count, disk->segments) * node->options.segment_size;
    const uint64_t logged =
        larger(stats->bytes - disk->free_written, filled) + stats->unwritten_bytes;
    const uint64_t size = small_disk_snapshot_size(node);
    /* A witness deletes its older snapshot only when the copy begins, so that space is available to
     * the copy, but not to the log. */
    const uint64_t older =
        node->config.is_witness ? least(disk->older_size, size) : disk->older_size;
    const uint64_t free = disk->free + (disk->is_short ? older : 0);
    const uint64_t margin = GROWTH_SEGMENTS * node->options.segment_size;
    return minus(free, logged + margin + size);
}

/* A witness's copy may take minutes, and writes would time out in so long a pause. So the log gets
 * its headroom gradually. Returns the part that is still withheld. */
static uint64_t withheld_for_copy(struct kvapp_node *node, uint64_t headroom)
{
    struct small_disk *disk = node->small_disk;
    if (disk->copy_us == 0) {
        disk->copy_us = io_now_us(node->io);
        disk->copy_reserve = headroom / 4 * 3;
    }
    const uint64_t expected_us = small_disk_snapshot_size(node) / COPY_BYTES_PER_US + 1;
    const uint64_t waited_us = io_now_us(node->io) - disk->copy_us;
    return (uint64_t)((double)disk->copy_reserve * (double)expected_us /
                      (double)(expected_us + waited_us));
}

void small_disk_step(struct kvapp_node *node)
{
    struct small_disk *disk = node->small_disk;
    if (disk->read_space == NULL) {
        return;
    }
    if (memory_is_cache(&node->memory) != (disk->state_max != 0) && disk->is_known) {
        *disk = (struct small_disk){.read_space = disk->read_space}; /* The policy has changed. */
    }
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    const bool is_idle = !has_unfinished_snapshot(node);
    if (is_idle) {
        plan_snapshot(node, &stats);
    } else {
        look_for_freed_space(node, &stats);
    }
    if (node->config.is_witness && disk->keeps_room && copies_are_pending(node)) {
        const uint64_t headroom = log_headroom(node, &stats);
        disk->pauses_log = headroom <= withheld_for_copy(node, headroom);
        return;
    }
    disk->copy_us = 0;
    /* Pause only during a snapshot or a log write; otherwise no event would resume the log. */
    disk->pauses_log =
        (!is_idle && disk->is_last_try) || ((!is_idle || stats.unwritten_bytes > 0) &&
                                            disk->keeps_room && log_headroom(node, &stats) == 0);
}

bool small_disk_lacks_space(const struct kvapp_node *node)
{
    return storage_is_full(node->core.storage) || node->small_disk->is_short;
}

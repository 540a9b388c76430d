#include "server/defragment.h"

#include "base/amounts.h"
#include "cluster/feature.h"
#include "cluster/snapshots/snapshots.h"
#include "server/server.h"

enum {
    CHECK_INTERVAL_US = 500 * 1000,
    /* A smaller state leaves too little behind to matter. */
    STATE_MIN = LIMIT(16 * 1024 * 1024, 16 * 1024),
    /* Writes are calm if the log needs more checks than this to become as large as the state. */
    CALM_CHECKS = 128,
    /* The system takes about 50 ms to take back so much, and that cannot be done in steps. */
    TRIMMED_MAX = 512 * 1024 * 1024,
    SHRINK_PERCENT_MIN = 10, /* Packing is due when deletions have shrunk the state by this much. */
    HOLES_PARTS = 32,        /* of the state: fewer holes are not worth a compaction */
    GAIN_PARTS = 4,          /* of that amount: after a smaller gain, the holes count as pinned */
    PINNED_FACTOR = 100,     /* Compactions that gain nothing take at most 1% of the time. */
};

/* ---- compacting ---- */

static uint64_t useful_holes(const struct memory_account *memory)
{
    return least(larger(memory->trees, STATE_MIN) / HOLES_PARTS, memory->share);
}

/* A compaction allocates new slabs before it frees old ones, and they count toward `maxmemory`. */
static uint64_t room_for_compaction(struct memory_account *memory)
{
    const uint64_t room = memory_request_room(memory) / 2;
    return memory->max == 0 ? room : least(room, larger(memory->own.available / 2, memory->share));
}

static void begin_compaction(struct defragment *defragment, struct kvapp_node *node)
{
    slabs_begin_compaction(&node->memory.slabs, room_for_compaction(&node->memory));
    defragment->phase = DEFRAGMENT_COMPACTING;
    defragment->began_us = io_now_us(node->io);
}

/* Returns the bytes that the compaction has gained. */
static uint64_t stop(struct defragment *defragment, struct kvapp_node *node)
{
    defragment->phase = DEFRAGMENT_IDLE;
    kv_move_cursor_reset(&defragment->moved);
    return slabs_end_compaction(&node->memory.slabs);
}

/* Blocks that two keys or a reply share cannot move, and keep their slabs allocated. */
static void end_compaction(struct defragment *defragment, struct kvapp_node *node)
{
    struct memory_account *memory = &node->memory;
    const uint64_t now_us = io_now_us(node->io);
    if (stop(defragment, node) < useful_holes(memory) / GAIN_PARTS) {
        memory->pinned_holes = slabs_holes(&memory->slabs);
        defragment->unpin_us =
            now_us + larger(MEMORY_INTERVAL_US, PINNED_FACTOR * (now_us - defragment->began_us));
    }
    memory_read(memory);
    if (defragment->is_calm && minus(memory->system.used, memory->trees) <= TRIMMED_MAX) {
        memory_trim_now(memory);
    }
    memory_refresh(memory);
}

/* ---- calm times ---- */

/* Packing needs free memory, since full leaves fit no small hole. So a full cache is never packed:
 * it would have to evict keys for that memory. */
static bool is_packing_due(const struct defragment *defragment, const struct kvapp_node *node)
{
    const uint64_t state = kv_memory(node->machine.kv);
    const uint64_t peak = defragment->state_peak;
    const bool has_shrunk = peak - state > peak / 100 * SHRINK_PERCENT_MIN;
    return (has_shrunk || node->snapshot->taken_count != defragment->snapshots) &&
           node->memory.own.available >= state / 4;
}

/* Waits until writes are calm: otherwise the next snapshot would soon need the memory again, and
 * fresh pages are expensive. */
static void check(struct defragment *defragment, struct kvapp_node *node)
{
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    const uint64_t written = stats.bytes - defragment->log_bytes;
    const uint64_t state = kv_memory(node->machine.kv);
    defragment->log_bytes = stats.bytes;
    defragment->check_us = io_now_us(node->io) + CHECK_INTERVAL_US;
    defragment->state_peak = larger(defragment->state_peak, state);
    if (defragment->state_peak < STATE_MIN || written >= defragment->state_peak / CALM_CHECKS) {
        return;
    }
    defragment->is_calm = true;
    if (is_packing_due(defragment, node)) {
        defragment->snapshots = node->snapshot->taken_count;
        defragment->packed = (struct kv_pack_cursor){0};
        defragment->phase = DEFRAGMENT_PACKING;
    } else if (memory_compactable(&node->memory) >= useful_holes(&node->memory)) {
        begin_compaction(defragment, node);
    }
}

/* ---- the turn ---- */

/* A command that waits for memory may need the holes in the slabs that are being emptied. A
 * snapshot shares the nodes for a long time, so they cannot move. */
static bool is_hindered(const struct kvapp_node *node)
{
    return kv_is_suspended(node->machine.kv) || node->load->kv != NULL ||
           snapshot_holds_state(node->snapshot);
}

static void advance(struct defragment *defragment, struct kvapp_node *node)
{
    if (defragment->phase == DEFRAGMENT_COMPACTING) {
        if (kv_move_step(node->machine.kv, &defragment->moved)) {
            end_compaction(defragment, node);
        }
    } else if (node->memory.needs_compaction) {
        defragment->is_calm = false;
        begin_compaction(defragment, node);
    } else if (kv_pack_step(node->machine.kv, &defragment->packed)) {
        defragment->state_peak = kv_memory(node->machine.kv);
        begin_compaction(defragment, node);
    }
    node->shared.more_work = true;
}

void defragment_step(struct kvapp_node *node)
{
    struct defragment *defragment = &node->server->defragment;
    if (node->memory.pinned_holes > 0 && io_now_us(node->io) >= defragment->unpin_us) {
        node->memory.pinned_holes = 0;
    }
    const bool is_active = defragment->phase != DEFRAGMENT_IDLE || node->memory.needs_compaction;
    if (!is_active && io_now_us(node->io) < defragment->check_us) {
        return;
    }
    if (is_hindered(node)) {
        (void)stop(defragment, node);
    } else if (!is_active) {
        check(defragment, node);
        node->shared.more_work |= defragment->phase != DEFRAGMENT_IDLE;
    } else if (!features_share_state(node) && !features_read_fork(node)) {
        advance(defragment, node);
    }
}

void defragment_done(struct kvapp_node *node)
{
    (void)stop(&node->server->defragment, node);
}

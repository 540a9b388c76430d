#include "server/defragment.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "io/heap_holes.h"
#include "node/node.h"
#include "server/server.h"

enum {
    CHECK_INTERVAL_US = 500 * 1000,
    STATE_MIN = 16 * 1024 * 1024, /* A smaller state leaves too little behind to matter. */
    /* Writes are calm if the log needs more checks than this to become as large as the state. */
    CALM_CHECKS = 128,
    /* The system takes about 50 ms to take back so much, and that cannot be done in steps. */
    HOLES_MAX = 512 * 1024 * 1024,
    FREED_PER_STEP = 512,
    SHRINK_PERCENT_MIN = 10, /* A run is due when deletions have shrunk the state by this much. */
};

/* Waits until writes are calm: otherwise the next snapshot would soon need the memory again, and
 * fresh pages are expensive. Packing needs some free memory, since full leaves fit no small hole.
 * So a full cache is never packed: it would have to evict keys for that memory. */
static bool is_due(struct defragment *defragment, const struct kvapp_node *node)
{
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    const uint64_t written = stats.bytes - defragment->log_bytes;
    defragment->log_bytes = stats.bytes;
    const uint64_t state = kv_memory(node->machine.kv);
    const uint64_t peak = state > defragment->state_peak ? state : defragment->state_peak;
    defragment->state_peak = peak;
    const bool has_shrunk = peak - state > peak / 100 * SHRINK_PERCENT_MIN;
    const bool has_holes = has_shrunk || node->snapshot.taken_count != defragment->snapshots;
    return has_holes && peak >= STATE_MIN && written < peak / CALM_CHECKS &&
           node->snapshot.state == SNAPSHOT_IDLE && node->snapshot.releasing == NULL &&
           node->load.kv == NULL && node->memory.own.available >= state / 4;
}

static void check(struct defragment *defragment, const struct kvapp_node *node)
{
    defragment->check_us = io_now_us(node->io) + CHECK_INTERVAL_US;
    if (is_due(defragment, node)) {
        defragment->snapshots = node->snapshot.taken_count;
        defragment->phase = DEFRAGMENT_PACKING;
    }
}

/* A command that waits for memory, or a snapshot that is loaded, may need what a run holds. A
 * snapshot that is written shares the nodes, so they cannot move. */
static bool is_hindered(const struct kvapp_node *node)
{
    return kv_is_suspended(node->machine.kv) || node->load.kv != NULL ||
           node->snapshot.frozen != NULL || node->snapshot.releasing != NULL;
}

/* Clients may need what a run holds. A compaction is the remedy for such pressure, so it only stops
 * if writes extend the heap because it holds the holes that they would use. */
static bool must_stop(const struct defragment *defragment, const struct kvapp_node *node)
{
    const struct memory_account *memory = &node->memory;
    const bool is_short = defragment->relocation.moves_values ? memory->free < defragment->free_min
                                                              : memory->pressure != PRESSURE_NONE;
    return is_hindered(node) || (defragment->phase == DEFRAGMENT_MOVING && is_short);
}

static void begin_compaction(struct defragment *defragment, const struct kvapp_node *node)
{
    if (!is_hindered(node)) {
        relocation_sample(&defragment->relocation, node->memory.trees);
        defragment->relocation.moves_values = true;
        defragment->phase = DEFRAGMENT_PACKING;
    }
}

static void end(struct defragment *defragment, struct kvapp_node *node)
{
    if (defragment->relocation.moves_values) {
        memory_note_compaction(&node->memory, !defragment->is_stopped);
    }
    *defragment = (struct defragment){.snapshots = defragment->snapshots,
                                      .state_peak = kv_memory(node->machine.kv)};
}

/* Returns false if the heap has too few holes, or too many. */
static bool draw_line(struct defragment *defragment, const struct kvapp_node *node)
{
    if (defragment->relocation.moves_values) {
        const size_t size = relocation_typical_size(&defragment->relocation);
        relocation_draw_sampled_line(&defragment->relocation, heap_holes_take(size), size);
        defragment->free_min =
            least(node->memory.kept, minus(node->memory.free, node->memory.share));
        return true;
    }
    struct io_memory memory;
    io_memory(node->io, &memory);
    const uint64_t state = kv_memory(node->machine.kv);
    const uint64_t needed = state + state / 16;
    if (memory.used <= needed || memory.used - needed > HOLES_MAX) {
        return false;
    }
    const uint64_t holes = least(memory.used - needed, defragment->state_peak);
    relocation_draw_line(&defragment->relocation, needed + node->options.cache_size,
                         least(holes, node->memory.own.available / 2));
    return true;
}

static void end_packing(struct defragment *defragment, struct kvapp_node *node)
{
    /* Nothing in the simulator may depend on addresses. */
    if (node->memory.system.has_holes && draw_line(defragment, node)) {
        defragment->cursor = (struct kv_pack_cursor){0};
        defragment->phase = DEFRAGMENT_MOVING;
    } else {
        end(defragment, node);
    }
}

void defragment_step(struct kvapp_node *node)
{
    struct defragment *defragment = &node->server->defragment;
    if (defragment->phase == DEFRAGMENT_IDLE) {
        if (node->memory.needs_compaction) {
            begin_compaction(defragment, node);
        } else if (io_now_us(node->io) >= defragment->check_us) {
            check(defragment, node);
        }
        node->shared.more_work = node->shared.more_work || defragment->phase != DEFRAGMENT_IDLE;
        return;
    }
    node->shared.more_work = true;
    if (defragment->phase == DEFRAGMENT_FREEING) {
        if (relocation_free_step(&defragment->relocation, FREED_PER_STEP)) {
            memory_trim();
            end(defragment, node);
        }
    } else if (must_stop(defragment, node)) {
        defragment->is_stopped = true;
        defragment->phase = DEFRAGMENT_FREEING;
    } else if (kv_pack_step(node->machine.kv, &defragment->cursor, &defragment->relocation)) {
        if (defragment->phase == DEFRAGMENT_PACKING) {
            end_packing(defragment, node);
        } else {
            defragment->phase = DEFRAGMENT_FREEING;
        }
    }
}

void defragment_done(struct defragment *defragment)
{
    CHECK(relocation_free_step(&defragment->relocation, SIZE_MAX));
}

/*
 * Unlike the simulator's heap, the C library's heap has holes where blocks were freed. Small holes
 * can hold new tree nodes and short values, but a large block needs whole pages, or under `ulimit`
 * contiguous address space. This file estimates the holes, and decides how to make them usable:
 *
 *     limit                 what makes small holes available
 *     machine or cgroup     trimming returns their pages to the kernel
 *     ulimit                compaction merges them (server/defragment.h), and unmapping returns
 *                           their address space (io/heap_holes.h)
 *
 * The functions are declared in account.h.
 */
#include "node/memory/account.h"

#include "node/node.h"
#include "state/commands/large/uploads.h"

enum {
    SMALL_HEAP = MEMORY_OVERHEAD / 2, /* A smaller heap is never trimmed. */
    LARGE_HEAP = 1024 * 1024 * 1024,  /* Trimming it may take longer than an election timeout. */
    PROMISING_PARTS = 32, /* Freeing 1/32 of the heap shortens the wait for the next trim. */
};

/* ---- estimating ---- */

static uint64_t holes_since(const struct state_peak *peak, uint64_t used, uint64_t state)
{
    const uint64_t returned = minus(peak->used, used);
    return minus(minus(peak->state, state), returned);
}

uint64_t memory_reusable(const struct memory_account *memory, uint64_t used, uint64_t state)
{
    return holes_since(&memory->peak, used, state);
}

uint64_t memory_track_holes(struct state_peak *peak, uint64_t used, uint64_t state)
{
    const uint64_t holes = holes_since(peak, used, state);
    if (holes == 0) {
        *peak = (struct state_peak){.state = state, .used = used};
    }
    return holes;
}

/* ---- trimming ---- */

/* Whether a large request waits, here or possibly at another member. Every member needs whole pages
 * for it, but the others only see that the cache shrinks. */
static bool is_demanded(const struct memory_account *memory)
{
    const uint64_t holes = memory_reusable(memory, memory->system.used, memory->trees);
    const uint64_t needed_max =
        least(memory->available_if_empty, (uint64_t)CACHED_REQUEST_PARTS * STRING_SIZE_MAX);
    return memory->demand != 0 ||
           (memory->is_cache && memory->free < needed_max && holes / 3 >= memory->share);
}

/* New keys can use the holes that deleted ones have left, so those only count if whole pages are
 * needed. */
uint64_t memory_unused(const struct memory_account *memory)
{
    const uint64_t used = memory->system.used;
    const uint64_t holes = memory_reusable(memory, used, memory->trees);
    const bool needs_pages = is_demanded(memory) ||
                             memory->free < memory_reserve_of(memory->limit) ||
                             (memory->max != 0 && used > memory->max + memory->share);
    return minus(used, memory->trees + (needs_pages ? 0 : holes));
}

uint64_t memory_trimmable(const struct memory_account *memory)
{
    const uint64_t used = memory->system.used;
    const uint64_t freed = minus(memory_unused(memory), memory->unused_min);
    const bool is_due = used > LARGE_HEAP ? freed >= used / PROMISING_PARTS : used >= SMALL_HEAP;
    return is_due ? freed : 0;
}

bool memory_should_trim(struct memory_account *memory, uint64_t now_us)
{
    const uint64_t used = memory->system.used;
    const uint64_t gain = memory_unused(memory);
    const uint64_t room = least(minus(memory->own.state_max, memory->state), memory->free);
    const bool is_large = used > LARGE_HEAP;
    const bool is_urgent = !is_large && (memory->pressure != PRESSURE_NONE || memory->demand != 0 ||
                                         memory->free < memory->kept + memory->kept / 2);
    /* A cache far above its limit is about to free much more. */
    const bool is_shrinking =
        memory->makes_room && minus(memory->state, memory->own.state_max) > 2 * memory->share;
    memory->unused_min = least(memory->unused_min, gain);
    if (used < SMALL_HEAP) {
        return false;
    }
    /* The memory of a large request that has ended must not count against the next one. */
    const uint64_t much = larger(least(memory->free / 8, used / 4), memory->share);
    if (!is_large && memory->freed >= much) {
        return true;
    }
    if ((!is_urgent && !is_demanded(memory) && gain < room / 2) ||
        (is_large && !is_demanded(memory) && (gain < used / 5 || is_shrinking))) {
        return false;
    }
    if (!is_large && gain - memory->unused_min >= used / 4) {
        return true; /* A large rollback frees memory without calling memory_note_freed. */
    }
    /* The pause is a multiple of the last trim's duration, which bounds the share of CPU time. */
    const bool is_promising = is_urgent || gain - memory->unused_min >= used / PROMISING_PARTS;
    const uint64_t factor = is_urgent && memory->free < memory->kept ? 1 : is_promising ? 10 : 1000;
    return now_us >= memory->trimmed_us + factor * memory->trim_took_us;
}

/* ---- unmapping ---- */

/* Returns the `ulimit` that leaves the least, or NULL. The simulator's has no holes. */
static const struct io_memory_limit *nearest_ulimit(const struct io_memory *system)
{
    const struct io_memory_limit *nearest = NULL;
    for (size_t i = 0; i < system->limit_count && system->has_holes; i++) {
        const struct io_memory_limit *one = &system->limits[i];
        if (one->kind == IO_MEMORY_PROCESS &&
            (nearest == NULL || one->available < nearest->available)) {
            nearest = one;
        }
    }
    return nearest;
}

uint64_t memory_small_holes(const struct memory_account *memory)
{
    const struct io_memory_limit *limit = nearest_ulimit(&memory->system);
    if (limit == NULL) {
        return 0;
    }
    const struct state_peak *peak = &memory->ulimit_peaks[limit - memory->system.limits];
    return holes_since(peak, limit->size - limit->available, memory->trees);
}

/* Returns how much more a `ulimit` should leave: the reserve, what a request of this server waits
 * for, and what joining the uploads of any member will take. */
static uint64_t wanted_addresses(const struct memory_account *memory)
{
    const struct io_memory_limit *limit = nearest_ulimit(&memory->system);
    if (limit == NULL) {
        return 0;
    }
    const struct map *map = kv_map(memory->node->machine.kv);
    const uint64_t uploads = map == NULL ? 0 : uploads_memory(map);
    const uint64_t needed = larger(memory_reserve_of(limit->size) + 2 * uploads, memory->demand);
    return needed > limit->available ? needed - limit->available + memory->share : 0;
}

bool memory_unmap_holes(struct memory_account *memory)
{
    const uint64_t wanted = wanted_addresses(memory);
    const uint64_t little = memory->share / 4;
    const uint64_t change =
        minus(memory->trees, memory->unmapped_trees) + minus(memory->unmapped_trees, memory->trees);
    /* Compaction needs the holes, but it cannot run during a command or while a snapshot loads. */
    const struct kvapp_node *node = memory->node;
    const bool compacts_first =
        memory->needs_compaction && !kv_is_suspended(node->machine.kv) && node->load.kv == NULL;
    if (wanted == 0 || change < little || compacts_first) {
        return false;
    }
    const uint64_t freed =
        heap_holes_unmap(&memory->unmapped, wanted, nearest_ulimit(&memory->system));
    memory->unmapped_trees = freed < little / 2 ? memory->trees : UINT64_MAX;
    return true;
}

static uint64_t compactable(const struct memory_account *memory)
{
    return minus(memory_small_holes(memory), memory->lasting_holes);
}

uint64_t memory_soon_free(const struct memory_account *memory)
{
    return memory->held + (memory->needs_compaction ? compactable(memory) : 0);
}

/*
 * Corrects the estimate of the heap's holes with malloc's own count. Whenever the process shrinks,
 * even briefly, the estimate drops and does not recover, so the server would refuse writes with
 * much of its heap unused. Asking malloc is slow, so this happens only near the limit, and at
 * intervals. A cache needs no correction, because it evicts keys until their holes merge.
 */
static void correct_estimate(struct memory_account *memory)
{
    enum {
        USUAL_SHARES = 3,   /* not counted: every heap has some holes that nothing fits */
        PAUSE_FACTOR = 100, /* Asking malloc takes at most 1% of the server's time. */
    };
    const struct io_memory_limit *limit = nearest_ulimit(&memory->system);
    if (limit == NULL || memory->is_cache || limit->size - limit->available > LARGE_HEAP ||
        limit->available > memory_reserve_of(limit->size) + 2 * memory->share) {
        return;
    }
    const uint64_t now_us = io_clock_us(memory->node->io);
    if (now_us < memory->measure_us) {
        return;
    }
    const uint64_t holes = minus(heap_holes_size(), USUAL_SHARES * memory->share);
    const uint64_t took_us = io_clock_us(memory->node->io) - now_us;
    memory->measure_us = now_us + larger(MEMORY_INTERVAL_US, PAUSE_FACTOR * took_us);
    if (holes > memory_small_holes(memory) + memory->share) {
        memory->ulimit_peaks[limit - memory->system.limits] = (struct state_peak){
            .state = memory->trees + holes, .used = limit->size - limit->available};
    }
}

void memory_judge_holes(struct memory_account *memory)
{
    correct_estimate(memory);
    memory->lasting_holes = least(memory->lasting_holes, memory_small_holes(memory));
    memory->needs_compaction =
        memory->needs_compaction ||
        (wanted_addresses(memory) > 0 && compactable(memory) >= 2 * memory->share);
}

void memory_note_compaction(struct memory_account *memory, bool is_complete)
{
    memory->needs_compaction = false;
    memory->unmapped_trees = UINT64_MAX;
    if (is_complete) {
        memory->lasting_holes = UINT64_MAX; /* The next reading finds out. */
    }
    memory_refresh(memory);
}

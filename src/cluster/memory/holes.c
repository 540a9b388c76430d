/*
 * Freed memory stays in the process as holes. New keys of a similar size can use them, but anything
 * else needs memory that is really free. This file decides when to convert them:
 *
 *     holes in           known from           remedy
 *     the slabs          their own count      compaction frees whole slabs (server/defragment.h)
 *     malloc's heap      an estimate          trimming returns its free pages to the kernel
 *
 * The functions are declared in account.h.
 */
#include "cluster/memory/account.h"

enum {
    SMALL_HEAP = MEMORY_OVERHEAD / 2, /* A smaller heap is never trimmed. */
    LARGE_HEAP = 1024 * 1024 * 1024,  /* Trimming it may take longer than an election timeout. */
    PROMISING_PARTS = 32, /* Freeing 1/32 of the heap shortens the wait for the next trim. */
    COPIES_MAX = 8,       /* of a request, when a script stores it */
};

/* ---- estimating ---- */

static uint64_t holes_since(const struct state_peak *peak, uint64_t used, uint64_t state)
{
    const uint64_t returned = minus(peak->used, used);
    return minus(minus(peak->state, state), returned);
}

/* Returns the holes in malloc's heap. */
static uint64_t heap_holes(const struct memory_account *memory)
{
    return holes_since(&memory->peak, memory->system.used, memory->trees + memory->holes);
}

uint64_t memory_reusable(const struct memory_account *memory, uint64_t used, uint64_t state)
{
    return memory->holes + holes_since(&memory->peak, used, state + memory->holes);
}

uint64_t memory_track_holes(const struct memory_account *memory, struct state_peak *peak,
                            uint64_t used, uint64_t state)
{
    const uint64_t holes = holes_since(peak, used, state + memory->holes);
    if (holes == 0) {
        *peak = (struct state_peak){.state = state + memory->holes, .used = used};
    }
    return memory->holes + holes;
}

static uint64_t room_above_reserve(const struct memory_account *memory)
{
    return minus(memory->free, memory_reserve_of(memory->limit));
}

/* Returns by how much the process may grow before it reaches the reserve or `maxmemory`. */
static uint64_t room_left(const struct memory_account *memory)
{
    const uint64_t room = room_above_reserve(memory);
    return memory->max == 0 ? room : least(room, minus(memory->max, memory->system.used));
}

/* ---- trimming ---- */

/* Whether a large request waits, here or possibly at another member. Every member needs whole pages
 * for it, but the others only see that keys were deleted. */
static bool is_demanded(const struct memory_account *memory)
{
    const uint64_t holes = heap_holes(memory);
    const uint64_t needed_max = (uint64_t)COPIES_MAX * STRING_SIZE_MAX;
    return memory->demand != 0 || memory->wanted != 0 ||
           (memory->free < needed_max && holes / 3 >= memory->share &&
            holes > room_above_reserve(memory) / 2);
}

/* New keys can use the holes that deleted ones have left, so those only count if whole pages are
 * needed. */
uint64_t memory_unused(const struct memory_account *memory)
{
    const uint64_t used = memory->system.used;
    const bool needs_pages = is_demanded(memory) ||
                             memory->free < memory_reserve_of(memory->limit) ||
                             (memory->max != 0 && used > memory->max + memory->share);
    return minus(used, memory->trees + memory->holes + (needs_pages ? 0 : heap_holes(memory)));
}

/* Repeats part of memory_should_trim, because a prediction must have no side effects. */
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
                                         memory->free < memory_high_line(memory));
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
    if (is_urgent && memory->pressure == PRESSURE_CRITICAL &&
        gain - memory->unused_min >= memory->share) {
        return true; /* Otherwise active clients would be disconnected. */
    }
    /* Growing data fragments the heap: slabs fill freed request buffers only in part. */
    const bool is_filling = !is_large && memory->state >= memory->trimmed_state + memory->share &&
                            gain - memory->unused_min >= memory->share / PROMISING_PARTS;
    /* The pause is a multiple of the last trim's duration, which bounds the share of CPU time. */
    const bool is_promising =
        is_urgent || is_filling || gain - memory->unused_min >= used / PROMISING_PARTS;
    const uint64_t factor = is_urgent && memory->free < memory->kept ? 1 : is_promising ? 10 : 1000;
    return now_us >= memory->trimmed_us + factor * memory->trim_took_us;
}

/* ---- compacting ---- */

/* Compaction is urgent if the holes are a large part of the room that is left. Members cannot see
 * each other's large requests, and this keeps most of that room usable for them. */
void memory_judge_holes(struct memory_account *memory)
{
    memory->pinned_holes = least(memory->pinned_holes, memory->holes);
    const uint64_t holes = memory_compactable(memory);
    memory->needs_compaction =
        holes >= memory->share && (holes > room_left(memory) / 2 || memory->demand > memory->free);
}

uint64_t memory_soon_free(const struct memory_account *memory)
{
    return memory->held + (memory->needs_compaction ? memory_compactable(memory) : 0);
}

#include "base/relocation.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <stdlib.h>
#include <string.h>

enum {
    HELD_MIN = 1024 * 1024,
    TYPICAL_SIZE_MIN = 1024,
    /* A fifth of the holes stays free, for concurrent writes and for blocks that fit badly. */
    SPARE_PARTS = 5,
    HELD_PARTS = 16, /* A block that no hole fits must leave most of `holes` to the others. */
};
enum { ATTEMPTS_MAX = 512 /* for one allocation, so that a step of the caller stays short */ };

/* A block that is further from the line is in a separate mapping, not at the end of the heap. */
static const uint64_t HEAP_SPAN_MAX = UINT64_C(1) << 38;

void relocation_draw_line(struct relocation *relocation, uint64_t size, uint64_t holes)
{
    relocation->line = relocation->lowest + size;
    relocation->holes = holes;
}

void relocation_sample(struct relocation *relocation, uint64_t size)
{
    relocation->sample_step = size / RELOCATION_SAMPLES + 1;
}

static int compare_addresses(const void *one, const void *other)
{
    const uintptr_t a = *(const uintptr_t *)one;
    const uintptr_t b = *(const uintptr_t *)other;
    return (a > b) - (a < b);
}

size_t relocation_typical_size(const struct relocation *relocation)
{
    return larger(relocation->sampled_sizes / (relocation->sample_count + 1), TYPICAL_SIZE_MIN);
}

static void *next_of(const void *block)
{
    void *next;
    memcpy(&next, block, sizeof next);
    return next;
}

static void hold(struct relocation *relocation, void *memory)
{
    memcpy(memory, &relocation->held, sizeof relocation->held);
    relocation->held = memory;
}

/* Returns how many of the sorted samples are below an address. */
static size_t samples_below(const struct relocation *relocation, uintptr_t address)
{
    size_t low = 0;
    for (size_t high = relocation->sample_count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (relocation->samples[middle] < address) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void relocation_draw_sampled_line(struct relocation *relocation, void *holes, size_t size)
{
    const size_t count = relocation->sample_count;
    uint64_t room[RELOCATION_SAMPLES + 1] = {0}; /* between each sample and the one before it */
    qsort(relocation->samples, count, sizeof relocation->samples[0], compare_addresses);
    for (const void *hole = holes; hole != NULL; hole = next_of(hole)) {
        room[samples_below(relocation, (uintptr_t)hole)] += size - size / SPARE_PARTS;
    }
    size_t first = 0; /* of the samples that move */
    for (uint64_t below = room[0];
         first < count && below < (count - first) * relocation->sample_step;) {
        below += room[++first];
    }
    relocation->line = first == count ? UINTPTR_MAX : relocation->samples[first];
    relocation->holes = HELD_MIN;
    for (void *hole = holes, *next; hole != NULL; hole = next) {
        next = next_of(hole);
        if ((uintptr_t)hole >= relocation->line) {
            if ((uintptr_t)hole - relocation->line < HEAP_SPAN_MAX) {
                relocation->end = larger(relocation->end, (uintptr_t)hole + size);
            }
            hold(relocation, hole);
        } else {
            free(hole);
        }
    }
}

static void note_sample(struct relocation *relocation, uintptr_t address, size_t size)
{
    relocation->seen += size;
    while (relocation->sample_count < RELOCATION_SAMPLES &&
           relocation->sample_count < relocation->seen / relocation->sample_step) {
        relocation->samples[relocation->sample_count++] = address;
        relocation->sampled_sizes += size;
    }
}

/* Counts a block that may have extended the heap. */
static bool may_hold(struct relocation *relocation, uintptr_t address, size_t size)
{
    if (address < relocation->end) {
        return true;
    }
    if (size > relocation->holes / HELD_PARTS) {
        return false;
    }
    relocation->holes -= size;
    memory_add_to_count(size);
    return true;
}

void *relocation_move(struct relocation *relocation, void *memory, size_t size)
{
    const uintptr_t address = (uintptr_t)memory;
    if (relocation->lowest == 0 || address < relocation->lowest) {
        relocation->lowest = address;
    }
    if (relocation->line == 0 && relocation->sample_step != 0) {
        note_sample(relocation, address, size);
    }
    if (relocation->line == 0 || address < relocation->line) {
        return memory;
    }
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        void *other = malloc(size);
        if (other != NULL && (uintptr_t)other < relocation->line) {
            memcpy(other, memory, size);
            hold(relocation, memory);
            relocation->moved += size;
            return other;
        }
        if (other == NULL || !may_hold(relocation, (uintptr_t)other, size)) {
            free(other);
            break;
        }
        hold(relocation, other);
    }
    return memory;
}

bool relocation_free_step(struct relocation *relocation, size_t count)
{
    for (; count > 0 && relocation->held != NULL; count--) {
        void *memory = relocation->held;
        relocation->held = next_of(memory);
        free(memory);
    }
    return relocation->held == NULL;
}

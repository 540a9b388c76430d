/*
 * Moves allocations from the end of the heap into the holes at its beginning. The C library can
 * only return whole free pages to the system, and a fragmented heap has few of those.
 *
 *     before    █░█░░██░█░░█│░█░░█░██░░█░
 *     after     ████████████│░░░░░░░░░░░░
 *                          line
 *
 * malloc() cannot be asked for a low address. So every block that it returns above the line is held
 * until the relocation ends, and so is the old block of each moved allocation. This keeps malloc()
 * from returning them again.
 */
#ifndef BASE_RELOCATION_H
#define BASE_RELOCATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { RELOCATION_SAMPLES = 256 };

/* A zeroed struct moves nothing, and only finds out where the heap begins. */
struct relocation {
    uintptr_t lowest; /* lowest address that relocation_move has seen; 0: none */
    uintptr_t line;   /* 0: not drawn yet */
    uintptr_t end;  /* Blocks below this address did not grow the heap, so holding them is free. */
    uint64_t holes; /* bytes of other blocks that may still be held */
    void *held;     /* a list; each allocation begins with the address of the next one */
    bool moves_values; /* for the caller: it is worth visiting every value, not only tree nodes */
    uint64_t moved;    /* bytes so far */

    /* Until the line is drawn, relocation_move samples one address per `sample_step` bytes. */
    uint64_t sample_step; /* 0: no sampling */
    uint64_t seen;
    uint64_t sampled_sizes; /* the sum of the sizes of the sampled allocations */
    size_t sample_count;
    uintptr_t samples[RELOCATION_SAMPLES];
};

/* Starts sampling the addresses of allocations, whose total size is at most `size` bytes. */
void relocation_sample(struct relocation *relocation, uint64_t size);

/* Returns the mean size of the sampled allocations, but at least 1 KiB: the size of a useful
 * hole. */
size_t relocation_typical_size(const struct relocation *relocation);

/* Draws the line so that the allocations above it fit into the holes below it. Takes ownership of
 * `holes`, a list (linked like `held`) of blocks of `size` bytes that fill the heap's holes. */
void relocation_draw_sampled_line(struct relocation *relocation, void *holes, size_t size);

/* Draws the line `size` bytes above the lowest address. The heap has about `holes` free bytes. */
void relocation_draw_line(struct relocation *relocation, uint64_t size, uint64_t holes);

/* Takes ownership of an allocation of `size` bytes, which must be large enough for a pointer.
 * Returns the same allocation, or a copy below the line. Never fails, and does not pause. */
void *relocation_move(struct relocation *relocation, void *memory, size_t size);

/* Frees up to `count` of the held allocations. Returns true when none is left. */
bool relocation_free_step(struct relocation *relocation, size_t count);

#endif

/*
 * Moves allocations from the end of the heap into the holes at its beginning. The C library can
 * only return whole free pages to the system, and few pages are free if every other allocation is.
 *
 *     before    █░█░░██░█░░█│░█░░█░██░░█░
 *     after     ████████████│░░░░░░░░░░░░
 *                          line
 *
 * malloc() cannot be asked for a low address. So whatever it offers behind the line is held until
 * the end, and so is the memory that was moved out of: neither is offered again.
 */
#ifndef BASE_RELOCATION_H
#define BASE_RELOCATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { RELOCATION_SAMPLES = 256 };

/* A zeroed struct moves nothing, and only finds out where the heap begins. */
struct relocation {
    uintptr_t lowest;  /* address that relocation_move has seen; 0: none */
    uintptr_t line;    /* 0: not drawn yet */
    uintptr_t end;     /* The heap already had the blocks before it: holding them is free. */
    uint64_t holes;    /* bytes of other blocks that may still be held */
    void *held;        /* a list; each allocation begins with the address of the next one */
    bool moves_values; /* for the caller: it is worth visiting every value, not only tree nodes */
    uint64_t moved;    /* bytes so far */

    /* Until the line is drawn, relocation_move samples one address per `sample_step` bytes. */
    uint64_t sample_step; /* 0: no sampling */
    uint64_t seen;
    uint64_t sampled_sizes; /* the sum of the sizes of the sampled allocations */
    size_t sample_count;
    uintptr_t samples[RELOCATION_SAMPLES];
};

/* Begins to sample the addresses of allocations that have at most `size` bytes together. */
void relocation_sample(struct relocation *relocation, uint64_t size);

/* Returns a size that holes should have to be useful for the sampled allocations. */
size_t relocation_typical_size(const struct relocation *relocation);

/* Draws the line so that the allocations after it fit into the holes before it. Takes over `holes`,
 * a list like `held` of blocks of this size that fill the heap's holes. */
void relocation_draw_sampled_line(struct relocation *relocation, void *holes, size_t size);

/* Draws the line `size` bytes behind the lowest address. The heap has about `holes` free bytes. */
void relocation_draw_line(struct relocation *relocation, uint64_t size, uint64_t holes);

/* Takes over an allocation of `size` bytes, at least those of a pointer. Returns it, or a copy in
 * front of the line. Never fails, and does not pause. */
void *relocation_move(struct relocation *relocation, void *memory, size_t size);

/* Frees up to `count` of the held allocations. Returns true when none is left. */
bool relocation_free_step(struct relocation *relocation, size_t count);

#endif

/* An arena: many small allocations that never move, and are freed together. */
#ifndef BASE_ARENA_H
#define BASE_ARENA_H

#include "base/bytes.h"

struct arena_block;

/* A zeroed struct is an empty arena. */
struct arena {
    struct arena_block *newest;
    size_t left;   /* unused bytes of that block */
    size_t memory; /* of all blocks */
};

/* Returns `count * size` zeroed bytes, aligned to 8 bytes. */
void *arena_new(struct arena *arena, size_t count, size_t size);

struct slice arena_copy(struct arena *arena, struct slice bytes);

/* Frees all allocations. The arena may be used again. */
void arena_done(struct arena *arena);

#endif

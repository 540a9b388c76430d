/* Blocks grow with the arena, and are filled from their end. */
#include "base/arena.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <stdlib.h>

enum { BLOCK_SIZE_MIN = 1000, BLOCK_SIZE_MAX = 64 * 1024 };

struct arena_block {
    struct arena_block *older;
    uint8_t bytes[];
};

void *arena_new(struct arena *arena, size_t count, size_t size)
{
    CHECK(size == 0 || count <= SIZE_MAX / 2 / size);
    const size_t needed = (count * size + 7) / 8 * 8;
    if (arena->newest == NULL || needed > arena->left) {
        const size_t room = larger(needed, least(BLOCK_SIZE_MIN + arena->memory, BLOCK_SIZE_MAX));
        struct arena_block *block = memory_grow(NULL, sizeof *block + room);
        block->older = arena->newest;
        *arena = (struct arena){.newest = block, .left = room, .memory = arena->memory + room};
    }
    arena->left -= needed;
    return memset(arena->newest->bytes + arena->left, 0, needed);
}

struct slice arena_copy(struct arena *arena, struct slice bytes)
{
    void *copy = arena_new(arena, bytes.size, 1);
    return slice_of(bytes.size == 0 ? copy : memcpy(copy, bytes.data, bytes.size), bytes.size);
}

void arena_done(struct arena *arena)
{
    while (arena->newest != NULL) {
        struct arena_block *block = arena->newest;
        arena->newest = block->older;
        free(block);
    }
    *arena = (struct arena){0};
}

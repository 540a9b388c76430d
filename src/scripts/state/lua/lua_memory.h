/*
 * The memory of a Lua state, and when Lua collects its garbage.
 *
 *     the arena:  image │ blocks, in sizes that are rounded up │ not used yet     then: malloc
 *
 * Beyond the arena, small blocks come from large chunks. Otherwise malloc would later merge
 * millions of freed blocks in one call, which cannot pause.
 *
 * Most scripts are short. They take a few blocks of the arena, and never collect: the next run
 * copies an image over them. Lua collects once a run has allocated a MiB, and from then on each
 * time that its memory has doubled, or above 32 MiB grown by half. It always does a whole cycle at
 * once. Near its limit, it collects sooner.
 */
#ifndef SCRIPTS_STATE_LUA_LUA_MEMORY_H
#define SCRIPTS_STATE_LUA_LUA_MEMORY_H

#include "base/list.h"

#include <stddef.h>
#include <stdint.h>

enum {
    ARENA_SIZE = 16 * 1024 * 1024,
    ARENA_STEP = 1024 * 1024, /* growth of the writable part; a multiple of any page size */
    SIZE_CLASSES = 80,
    BLOCK_ALIGNMENT = 16,
    SMALL_CLASSES = 8, /* 16, 32, ... 128 bytes. From there on, each doubling has four sizes. */
};

struct lua_memory {
    uint8_t *arena;
    size_t top;                      /* bytes of the arena that have been handed out */
    size_t open_size;                /* bytes of the arena that are known to be writable */
    size_t quick_end;                /* Below this `top`, small blocks are taken without checks. */
    void *free_blocks[SIZE_CLASSES]; /* of the arena; each begins with the address of the next */
    struct list outside;             /* the blocks from malloc */
    bool stays_inside;               /* Allocate only from the arena, to build an image. */
    size_t used;                     /* bytes that Lua has asked for and not freed */
    size_t outside_size;             /* bytes of the blocks from malloc, with their overhead */
    size_t outside_count;
    uint8_t *chunk;    /* the unused rest of the newest chunk, */
    size_t chunk_left; /* and its size */
    size_t due;        /* the value of `used` above which to collect */
};

/* Only the first step of a new arena is writable, because `ulimit -d` also counts unused pages. */
uint8_t *lua_arena_new(void);
void lua_arena_free(uint8_t *arena);

/* Makes the first `size` bytes writable, of which `open_size` already are. Returns false if there
 * is no memory. */
bool lua_arena_open(uint8_t *arena, size_t open_size, size_t size);

/* Begins with an image in the arena, which ends at `top` and in which Lua uses `used` bytes.
 * The memory `stays_inside` until lua_memory_begin_run. */
void lua_memory_begin(struct lua_memory *memory, uint8_t *arena, size_t top, size_t used);

/* Frees the blocks outside of the arena, and its pages after the first two steps. The Lua
 * state must not be used afterwards. */
void lua_memory_done(struct lua_memory *memory);

/* Allocates, resizes or frees a block, as lua_Alloc does. Returns NULL if there is no memory. */
void *lua_memory_resize(struct lua_memory *memory, void *block, size_t old_size, size_t size);

/* Ends `stays_inside`, and lets the run take its first small blocks quickly. Together they are too
 * small to matter for the memory limit or for the collector. */
void lua_memory_begin_run(struct lua_memory *memory);

/* Ensures that the blocks which are free now are never allocated again. */
void lua_memory_forget_gaps(struct lua_memory *memory);

/* Whether lua_memory_take_quick may allocate a block of this size, which is not 0. */
static inline bool lua_memory_is_quick(const struct lua_memory *memory, size_t size)
{
    return size <= SMALL_CLASSES * BLOCK_ALIGNMENT && memory->top + size <= memory->quick_end;
}

static inline void *lua_memory_take_quick(struct lua_memory *memory, size_t size)
{
    void *block = memory->arena + memory->top;
    memory->top += (size + BLOCK_ALIGNMENT - 1) / BLOCK_ALIGNMENT * BLOCK_ALIGNMENT;
    memory->used += size;
    return block;
}

/* Returns the bytes that the state has taken from the server. */
static inline size_t lua_memory_size(const struct lua_memory *memory)
{
    return memory->top + memory->outside_size;
}

/* Makes the next collection due before Lua has allocated `size` more bytes. */
void lua_memory_collect_within(struct lua_memory *memory, size_t size);

/* Whether a collection is due. If so, also schedules the next one. */
bool lua_memory_take_due(struct lua_memory *memory);

#endif

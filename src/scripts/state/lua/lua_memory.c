#include "scripts/state/lua/lua_memory.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/prefault.h"

#include <stdlib.h>
#include <string.h>

enum {
    QUICK_SIZE = 128 * 1024,
    WORK_PER_FREE = 50, /* A million blocks take too long to free without a pause. */
    FREED_BYTES = 16,   /* that one unit of work returns to the system */
    GARBAGE_MIN = 1024 * 1024,
    DOUBLED_MAX = 16 * 1024 * 1024,
    SMALL_SIZE_MAX = SMALL_CLASSES * BLOCK_ALIGNMENT,
    CHUNK_SIZE = 64 * 1024,
    BLOCK_OVERHEAD = 32,        /* the link, and the header and padding of malloc */
    KEPT_SIZE = 2 * ARENA_STEP, /* of the arena, for the next run */
};

STATIC_CHECK(sizeof(struct list) % sizeof(double) == 0, "a block behind its link is aligned");
STATIC_CHECK(ARENA_SIZE <= (BLOCK_ALIGNMENT * SMALL_CLASSES) << (SIZE_CLASSES - SMALL_CLASSES) / 4,
             "each block of the arena has a class");

/* ---- the arena ---- */

static size_t whole_steps(size_t size)
{
    return least((size / ARENA_STEP + 1) * ARENA_STEP, ARENA_SIZE);
}

bool lua_arena_open(uint8_t *arena, size_t open_size, size_t size)
{
    return memory_addresses_resize(arena, open_size, whole_steps(size));
}

uint8_t *lua_arena_new(void)
{
    void *arena;
    while ((arena = memory_addresses_new(ARENA_SIZE)) == NULL) {
        memory_find(ARENA_SIZE);
    }
    while (!lua_arena_open(arena, 0, 0)) {
        memory_find(ARENA_STEP);
    }
    return arena;
}

void lua_arena_free(uint8_t *arena)
{
    if (arena != NULL) {
        memory_addresses_free(arena, ARENA_SIZE);
    }
}

static __attribute__((noinline)) bool open_up_to(struct lua_memory *memory, size_t size)
{
    if (size > ARENA_SIZE || !lua_arena_open(memory->arena, memory->open_size, size)) {
        return false;
    }
    memory->open_size = whole_steps(size);
    return true;
}

struct size_class {
    size_t number;
    size_t size;
};

static struct size_class class_of(size_t size)
{
    size_t units = (size - 1) / BLOCK_ALIGNMENT;
    size_t shift = 0;
    for (; units >= SMALL_CLASSES; units /= 2) {
        shift++;
    }
    return (struct size_class){.number = 4 * shift + units,
                               .size = (units + 1) * BLOCK_ALIGNMENT << shift};
}

static bool is_inside(const struct lua_memory *memory, const void *block)
{
    return (uintptr_t)block - (uintptr_t)memory->arena < ARENA_SIZE;
}

/* Returns NULL if the arena has no such block. */
static void *take_inside(struct lua_memory *memory, size_t size)
{
    if (size > ARENA_SIZE) {
        return NULL;
    }
    const struct size_class class = class_of(size);
    void *block = memory->free_blocks[class.number];
    if (block != NULL) {
        memory->free_blocks[class.number] = *(void **)block;
    } else if (memory->top + class.size <= memory->open_size ||
               open_up_to(memory, memory->top + class.size)) {
        block = memory->arena + memory->top;
        memory->top += class.size;
    }
    return block;
}

static void free_inside(struct lua_memory *memory, void *block, size_t size)
{
    void **first = &memory->free_blocks[class_of(size).number];
    *(void **)block = *first;
    *first = block;
}

/* ---- blocks from malloc ---- */

/* `block` may be NULL, and `size` 0. If malloc fails, the script fails, not the server. */
static void *resize_outside(struct lua_memory *memory, void *block, size_t old_size, size_t size)
{
    struct list *link = block == NULL ? NULL : (struct list *)block - 1;
    if (link != NULL) {
        list_remove(link);
        memory->outside_size -= BLOCK_OVERHEAD + old_size;
        memory->outside_count--;
    }
    if (size == 0) {
        free(link);
        return NULL;
    }
    struct list *moved = memory_try_grow(link, sizeof *link + size);
    link = moved == NULL ? link : moved;
    if (link != NULL) {
        list_push_new(&memory->outside, link);
        memory->outside_size += BLOCK_OVERHEAD + (moved == NULL ? old_size : size);
        memory->outside_count++;
    }
    /* The list owns the block. */
    /* cppcheck-suppress memleak */
    return moved == NULL ? NULL : moved + 1;
}

static void *take_from_chunk(struct lua_memory *memory, size_t size)
{
    const size_t class_size = class_of(size).size;
    if (memory->chunk_left < class_size) {
        uint8_t *chunk = resize_outside(memory, NULL, 0, CHUNK_SIZE);
        if (chunk == NULL) {
            return NULL;
        }
        memory->chunk = chunk;
        memory->chunk_left = CHUNK_SIZE;
    }
    memory->chunk_left -= class_size;
    return memory->chunk + memory->chunk_left;
}

/* ---- both ---- */

/* A block of a chunk is reused like one of the arena. */
static bool has_class(const struct lua_memory *memory, const void *block, size_t size)
{
    return size <= SMALL_SIZE_MAX || is_inside(memory, block);
}

static void *take(struct lua_memory *memory, size_t size)
{
    void *block = take_inside(memory, size);
    if (block != NULL || memory->stays_inside) {
        return block;
    }
    return size <= SMALL_SIZE_MAX ? take_from_chunk(memory, size)
                                  : resize_outside(memory, NULL, 0, size);
}

static void *resize(struct lua_memory *memory, void *block, size_t old_size, size_t size)
{
    if (block == NULL) {
        return size == 0 ? NULL : take(memory, size);
    }
    const bool is_classed = has_class(memory, block, old_size);
    if (!is_classed && (size == 0 || size > SMALL_SIZE_MAX)) {
        return resize_outside(memory, block, old_size, size);
    }
    if (is_classed && size != 0 && size <= class_of(old_size).size) {
        return block;
    }
    void *moved = size == 0 ? NULL : take(memory, size);
    if (moved != NULL) {
        memcpy(moved, block, least(old_size, size));
    } else if (size != 0) {
        return NULL;
    }
    if (is_classed) {
        free_inside(memory, block, old_size);
    } else {
        (void)resize_outside(memory, block, old_size, 0);
    }
    return moved;
}

static size_t next_due(size_t used)
{
    const size_t garbage = used > 2 * DOUBLED_MAX ? used / 2 : least(used, DOUBLED_MAX);
    return used + (garbage < GARBAGE_MIN ? GARBAGE_MIN : garbage);
}

void *lua_memory_resize(struct lua_memory *memory, void *block, size_t old_size, size_t size)
{
    if (size == 0) {
        pause_point(WORK_PER_FREE + old_size / FREED_BYTES);
    }
    void *resized = resize(memory, block, old_size, size);
    if (resized != NULL || size == 0) {
        memory->used = memory->used - old_size + size;
    }
    if (resized != NULL && size > old_size) {
        prefault((uint8_t *)resized + old_size, size - old_size);
    }
    /* While Lua collects, the next time follows what is left. */
    if (size < old_size && next_due(memory->used) < memory->due) {
        memory->due = next_due(memory->used);
    }
    return resized;
}

void lua_memory_collect_within(struct lua_memory *memory, size_t size)
{
    memory->due = least(memory->due, memory->used + larger(size, memory->used / 16 + GARBAGE_MIN));
}

bool lua_memory_take_due(struct lua_memory *memory)
{
    const bool is_due = memory->used > memory->due;
    if (is_due) {
        memory->due = next_due(memory->used);
    }
    return is_due;
}

void lua_memory_begin(struct lua_memory *memory, uint8_t *arena, size_t top, size_t used)
{
    *memory = (struct lua_memory){.top = top,
                                  .open_size = ARENA_STEP,
                                  .stays_inside = true,
                                  .used = used,
                                  .due = next_due(used)};
    memory->arena = arena;
    list_init(&memory->outside);
}

void lua_memory_begin_run(struct lua_memory *memory)
{
    memory->stays_inside = false;
    memory->quick_end = least(memory->top + QUICK_SIZE, memory->open_size);
}

void lua_memory_forget_gaps(struct lua_memory *memory)
{
    memset(memory->free_blocks, 0, sizeof memory->free_blocks);
}

void lua_memory_done(struct lua_memory *memory)
{
    const size_t count = memory->outside_count;
    const size_t work = count == 0 ? 0 : WORK_PER_FREE + memory->outside_size / count / FREED_BYTES;
    struct list *next;
    for (struct list *link = memory->outside.next; link != &memory->outside; link = next) {
        next = link->next;
        free(link);
        pause_point(work);
    }
    if (memory->top > KEPT_SIZE) {
        /* The arena keeps its address, on which the images depend. */
        (void)memory_addresses_resize(memory->arena, ARENA_SIZE, KEPT_SIZE);
    }
    list_init(&memory->outside);
}

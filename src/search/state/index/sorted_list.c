/* A block grows and shrinks with its content, and merges with a neighbor when both are small. */
#include "search/state/index/sorted_list.h"

#include "base/amounts.h"
#include "base/limits.h"
#include "base/memory.h"
#include "store/tree/item.h"

#include <stdlib.h>

enum { BLOCK_SIZE_MAX = LIMIT(512, 8) };

void *counted_resize(void *block, size_t size, size_t new_size, uint64_t *memory)
{
    *memory -= size == 0 ? 0 : allocation_footprint(size);
    if (new_size == 0) {
        free(block);
        return NULL;
    }
    *memory += allocation_footprint(new_size);
    return memory_grow_mapped(block, new_size);
}

static struct sorted_block *blocks_of(struct sorted_list *list)
{
    return list->block_capacity == 0 ? &list->only : list->blocks;
}

/* ---- searching ---- */

static bool is_less(const uint64_t *a, const uint64_t *b, unsigned width)
{
    return a[0] < b[0] || (width == 2 && a[0] == b[0] && a[1] < b[1]);
}

/* Returns where the entry belongs, which may be the end of a block. The list is not empty. */
static struct sorted_place locate(const struct sorted_list *list, unsigned width,
                                  const uint64_t *entry)
{
    const struct sorted_block *blocks = sorted_list_blocks(list);
    const struct sorted_block *block = &blocks[list->block_count - 1];
    if (is_less(block->at + block->size - width, entry, width)) {
        return (struct sorted_place){list->block_count - 1, block->size};
    }
    block = blocks;
    for (uint32_t count = list->block_count; count > 1; count -= count / 2) {
        const struct sorted_block *middle = block + count / 2;
        const bool is_before = middle->first == entry[0] ? is_less(entry, middle->at, width)
                                                         : entry[0] < middle->first;
        block = is_before ? block : middle;
    }
    const uint64_t *at = block->at;
    for (size_t count = block->size / width; count > 1; count -= count / 2) {
        const uint64_t *middle = at + count / 2 * width;
        at = is_less(middle, entry, width) ? middle : at;
    }
    at += is_less(at, entry, width) ? width : 0;
    return (struct sorted_place){(uint32_t)(block - blocks), (uint32_t)(at - block->at)};
}

struct sorted_place sorted_list_seek(const struct sorted_list *list, unsigned width,
                                     const uint64_t *entry)
{
    if (list->block_count == 0) {
        return (struct sorted_place){0};
    }
    const struct sorted_place place = locate(list, width, entry);
    if (place.offset < sorted_list_blocks(list)[place.block].size) {
        return place;
    }
    return (struct sorted_place){.block = place.block + 1};
}

uint64_t sorted_list_distance_max(unsigned width, struct sorted_place from, struct sorted_place to)
{
    return ((uint64_t)(to.block - from.block) * BLOCK_SIZE_MAX + to.offset - from.offset) / width;
}

/* ---- blocks ---- */

static void resize(struct sorted_block *block, uint32_t capacity, uint64_t *memory)
{
    block->at = counted_resize(block->at, block->capacity * sizeof *block->at,
                               capacity * sizeof *block->at, memory);
    block->capacity = capacity;
}

static uint32_t capacity_for(uint32_t size)
{
    return (uint32_t)least(size + size / 4 + 2, BLOCK_SIZE_MAX);
}

/* Inserts a block with a copy of `size` integers. */
static void insert_block(struct sorted_list *list, uint32_t index, const uint64_t *from,
                         uint32_t size, uint64_t *memory)
{
    struct sorted_block block = {.first = from[0], .size = size};
    resize(&block, capacity_for(size), memory);
    memcpy(block.at, from, size * sizeof *from);
    if (list->block_count == larger(list->block_capacity, 1)) {
        const uint32_t capacity = 2 * list->block_count;
        struct sorted_block *blocks =
            counted_resize(list->block_capacity == 0 ? NULL : list->blocks,
                           list->block_capacity * sizeof block, capacity * sizeof block, memory);
        if (list->block_capacity == 0) {
            blocks[0] = list->only;
        }
        list->blocks = blocks;
        list->block_capacity = capacity;
    }
    struct sorted_block *at = blocks_of(list) + index;
    memmove(at + 1, at, (list->block_count++ - index) * sizeof block);
    *at = block;
}

static void remove_block(struct sorted_list *list, uint32_t index, uint64_t *memory)
{
    struct sorted_block *at = blocks_of(list) + index;
    resize(at, 0, memory);
    memmove(at, at + 1, (--list->block_count - index) * sizeof *at);
    if (list->block_count == 0 && list->block_capacity > 0) {
        (void)counted_resize(list->blocks, list->block_capacity * sizeof *at, 0, memory);
        *list = (struct sorted_list){0};
    }
}

bool sorted_list_free_step(struct sorted_list *list, size_t *blocks, uint64_t *memory)
{
    for (; list->block_count > 0 && *blocks > 0; (*blocks)--) {
        remove_block(list, list->block_count - 1, memory);
    }
    return list->block_count == 0;
}

/* ---- entries ---- */

void sorted_list_add(struct sorted_list *list, unsigned width, const uint64_t *entry,
                     uint64_t *memory)
{
    enum { HALF = BLOCK_SIZE_MAX / 2 };
    if (list->block_count == 0) {
        insert_block(list, 0, entry, width, memory);
        return;
    }
    struct sorted_place place = locate(list, width, entry);
    struct sorted_block *block = blocks_of(list) + place.block;
    if (place.offset < block->size && !is_less(entry, block->at + place.offset, width)) {
        return;
    }
    if (place.offset == BLOCK_SIZE_MAX && place.block + 1 == list->block_count) {
        insert_block(list, list->block_count, entry, width, memory); /* keeps the blocks full */
        return;
    }
    if (block->size == BLOCK_SIZE_MAX) {
        insert_block(list, place.block + 1, block->at + HALF, HALF, memory);
        block = blocks_of(list) + place.block;
        block->size = HALF;
        resize(block, capacity_for(HALF), memory);
        block += place.offset > HALF;
        place.offset -= place.offset > HALF ? HALF : 0;
    } else if (block->size + width > block->capacity) {
        resize(block, capacity_for(block->size + width), memory);
    }
    uint64_t *at = block->at + place.offset;
    memmove(at + width, at, (block->size - place.offset) * sizeof *at);
    at[0] = entry[0];
    at[width - 1] = entry[width - 1];
    block->size += width;
    block->first = block->at[0];
}

static void remove_at(struct sorted_list *list, unsigned width, struct sorted_place place,
                      uint64_t *memory)
{
    struct sorted_block *block = blocks_of(list) + place.block;
    uint64_t *at = block->at + place.offset;
    block->size -= width;
    memmove(at, at + width, (block->size - place.offset) * sizeof *at);
    block->first = block->at[0];
    if (block->size == 0) {
        remove_block(list, place.block, memory);
    } else if (place.block > 0 && block[-1].size + block->size <= BLOCK_SIZE_MAX / 2) {
        struct sorted_block *before = block - 1;
        resize(before, capacity_for(before->size + block->size), memory);
        memcpy(before->at + before->size, block->at, block->size * sizeof *at);
        before->size += block->size;
        remove_block(list, place.block, memory);
    } else if (2 * block->size + 4 < block->capacity) {
        resize(block, capacity_for(block->size), memory);
    }
}

void sorted_list_remove(struct sorted_list *list, unsigned width, const uint64_t *entry,
                        uint64_t *memory)
{
    const struct sorted_place place = sorted_list_seek(list, width, entry);
    const uint64_t *found = sorted_list_at(list, place);
    if (found != NULL && !is_less(entry, found, width)) {
        remove_at(list, width, place, memory);
    }
}

/*
 * Each block is sorted when it is full. For reading, the non-empty blocks form a heap, ordered by
 * their next entries. A block is freed once it has been read completely.
 *
 * If only the first N entries are wanted, the rest are dropped whenever the sorter holds 2N. From
 * then on, one comparison with the last of the N rejects most new entries.
 */
#include "base/sorter.h"

#include "base/memory.h"
#include "base/pause.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum {
    BLOCK_SIZE = 64 * 1024, /* bytes of the entries in one block */
    FIRST_COUNT = 64,       /* entries for which the first block has room in the beginning */
};

struct sorter_block {
    uint8_t *entries;
    size_t count;
    size_t capacity;
    size_t next; /* the first entry that was not read yet */
};

/* ---- adding ---- */

void sorter_init(struct sorter *sorter, size_t entry_size, sorter_compare_function *compare,
                 void *context, size_t wanted)
{
    *sorter = (struct sorter){
        .entry_size = entry_size, .compare = compare, .context = context, .wanted = wanted};
}

static void sort_block(const struct sorter *sorter, struct sorter_block *block)
{
    if (block->count > 1) {
        pause_point(block->count * PAUSE_SORT);
        qsort_r(block->entries, block->count, sorter->entry_size, sorter->compare, sorter->context);
    }
}

/* Sorts the last block, and adds an empty one. */
static void add_block(struct sorter *sorter)
{
    if (sorter->block_count > 0) {
        sort_block(sorter, &sorter->blocks[sorter->block_count - 1]);
    }
    sorter->blocks = memory_make_room(sorter->blocks, sorter->block_count, &sorter->block_capacity,
                                      sizeof sorter->blocks[0]);
    /* Small results are frequent, and large ones soon need all of a block. */
    const size_t all = BLOCK_SIZE / sorter->entry_size;
    const size_t capacity = sorter->block_count == 0 ? FIRST_COUNT : all;
    sorter->blocks[sorter->block_count++] = (struct sorter_block){
        .entries = memory_grow(NULL, capacity * sorter->entry_size), .capacity = capacity};
}

/* Returns the block that the next entry belongs to. */
static struct sorter_block *last_block(struct sorter *sorter)
{
    const size_t all = BLOCK_SIZE / sorter->entry_size;
    if (sorter->block_count == 0 || sorter->blocks[sorter->block_count - 1].count == all) {
        add_block(sorter);
    }
    struct sorter_block *block = &sorter->blocks[sorter->block_count - 1];
    if (block->count == block->capacity) {
        block->capacity = 4 * block->capacity < all ? 4 * block->capacity : all;
        block->entries = memory_grow(block->entries, block->capacity * sorter->entry_size);
    }
    return block;
}

static void append(struct sorter *sorter, const void *entry)
{
    struct sorter_block *block = last_block(sorter);
    memcpy(block->entries + block->count * sorter->entry_size, entry, sorter->entry_size);
    block->count++;
    sorter->count++;
}

/* Keeps only the entries that are wanted. */
static void drop_others(struct sorter *sorter)
{
    struct sorter all = *sorter;
    sorter_init(sorter, all.entry_size, all.compare, all.context, all.wanted);
    sorter_begin(&all);
    sorter->bound = all.bound != NULL ? all.bound : memory_grow(NULL, all.entry_size);
    all.bound = NULL;
    for (const void *entry; (entry = sorter_next(&all)) != NULL;) {
        append(sorter, entry);
        memcpy(sorter->bound, entry, all.entry_size);
    }
    sorter_done(&all);
}

void sorter_add(struct sorter *sorter, const void *entry)
{
    if (sorter->wanted == 0 ||
        (sorter->bound != NULL && sorter->compare(entry, sorter->bound, sorter->context) > 0)) {
        pause_point(PAUSE_COMPARE);
        return;
    }
    if (sorter->count >= FIRST_COUNT && sorter->count / 2 >= sorter->wanted) {
        drop_others(sorter);
    }
    append(sorter, entry);
}

/* ---- reading ---- */

static const void *next_of(const struct sorter *sorter, const struct sorter_block *block)
{
    return block->entries + block->next * sorter->entry_size;
}

/* Moves the block at this place down to where it belongs. */
static void sift_down(struct sorter *sorter, size_t place)
{
    struct sorter_block *blocks = sorter->blocks;
    const struct sorter_block block = blocks[place];
    const void *entry = next_of(sorter, &block);
    for (;;) {
        pause_point(PAUSE_COMPARE);
        size_t child = 2 * place + 1;
        if (child + 1 < sorter->block_count &&
            sorter->compare(next_of(sorter, &blocks[child + 1]), next_of(sorter, &blocks[child]),
                            sorter->context) < 0) {
            child++;
        }
        if (child >= sorter->block_count ||
            sorter->compare(next_of(sorter, &blocks[child]), entry, sorter->context) >= 0) {
            break;
        }
        blocks[place] = blocks[child];
        place = child;
    }
    blocks[place] = block;
}

void sorter_begin(struct sorter *sorter)
{
    if (sorter->block_count > 0) {
        sort_block(sorter, &sorter->blocks[sorter->block_count - 1]);
    }
    for (size_t i = sorter->block_count / 2; i > 0; i--) {
        sift_down(sorter, i - 1);
    }
}

/* Moves on behind the entry that was returned last. */
static void pass_first(struct sorter *sorter)
{
    struct sorter_block *first = &sorter->blocks[0];
    first->next++;
    if (first->next == first->count) {
        free(first->entries);
        sorter->block_count--;
        *first = sorter->blocks[sorter->block_count];
    }
    if (sorter->block_count > 1) {
        sift_down(sorter, 0);
    }
}

const void *sorter_next(struct sorter *sorter)
{
    if (sorter->has_returned) {
        pass_first(sorter);
    }
    sorter->has_returned = sorter->block_count > 0 && sorter->wanted > 0;
    if (!sorter->has_returned) {
        return NULL;
    }
    sorter->wanted--;
    return next_of(sorter, &sorter->blocks[0]);
}

void sorter_done(struct sorter *sorter)
{
    for (size_t i = 0; i < sorter->block_count; i++) {
        free(sorter->blocks[i].entries);
    }
    free(sorter->blocks);
    free(sorter->bound);
    *sorter = (struct sorter){0};
}

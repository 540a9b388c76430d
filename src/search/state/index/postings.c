/* A block grows and shrinks with its content, and merges with a neighbor when both are small. */
#include "search/state/index/postings.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "base/prefetch.h"
#include "search/state/index/id_kernels.h"
#include "search/state/index/sorted_list.h"

enum { POSTING_SIZE = 2 * sizeof(uint32_t) };

static struct posting_block *blocks_of(struct postings *postings)
{
    return postings->block_capacity == 0 ? &postings->only : postings->blocks;
}

uint32_t postings_seek(const struct postings *postings, uint32_t from, uint32_t id)
{
    const struct posting_block *blocks = postings_blocks(postings);
    if (from == postings->block_count || blocks[from].last >= id) {
        return from;
    }
    for (uint32_t count = postings->block_count - from; count > 1; count -= count / 2) {
        from += blocks[from + count / 2].last < id ? count / 2 : 0;
    }
    return from + 1;
}

/* Blocks are scattered, so each one misses the TLB. Even a prefetch waits for that, but the misses
 * of consecutive prefetches overlap. */
void postings_prefetch(const struct postings *postings, uint32_t block, uint32_t *end)
{
    enum { BURST = 16, LINE_IDS = CACHE_LINE / sizeof(uint32_t) };
    const struct posting_block *blocks = postings_blocks(postings);
    if (block + 1 >= *end) {
        *end = (uint32_t)least(block + BURST, postings->block_count);
        for (uint32_t i = block; i < *end; i++) {
            PREFETCH(blocks[i].ids);
            PREFETCH(posting_details(&blocks[i]));
        }
    }
    for (size_t i = LINE_IDS; block + 1 < *end && i < blocks[block + 1].count; i += LINE_IDS) {
        PREFETCH(blocks[block + 1].ids + i);
    }
}

/* ---- the bitmap ---- */

enum {
    BITMAP_BLOCKS_MIN = LIMIT(8, 2),
    /* A term gets a bitmap if each block stands for at most this many ids, and keeps it up to twice
     * as many. A new bitmap then takes at most a quarter of the memory of full blocks. */
    IDS_PER_BLOCK = 16 * POSTING_BLOCK_COUNT_MAX,
};

static size_t bitmap_size(uint32_t end)
{
    return end == 0 ? 0 : sizeof(struct id_bitmap) + end / 8;
}

/* An end of 0 frees it. */
static void resize_bitmap(struct postings *postings, uint32_t end, uint64_t *memory)
{
    const uint32_t before = postings->bitmap == NULL ? 0 : postings->bitmap->end;
    postings->bitmap =
        counted_resize(postings->bitmap, bitmap_size(before), bitmap_size(end), memory);
    if (end > 0) {
        memset(postings->bitmap->words + before / 64, 0, (end - before) / 8);
        postings->bitmap->end = end;
    }
}

static void fill_bitmap(struct postings *postings)
{
    for (uint32_t i = 0; i < postings->block_count; i++) {
        const struct posting_block *block = &postings->blocks[i];
        for (size_t at = 0; at < block->count; at++) {
            id_bitmap_add(postings->bitmap, block->ids[at]);
        }
        pause_point(block->count);
    }
}

/* Creates, grows or frees the bitmap after the postings have changed. */
static void review_bitmap(struct postings *postings, uint64_t *memory)
{
    if (postings->block_capacity == 0) {
        return;
    }
    const uint32_t last = postings->blocks[postings->block_count - 1].last;
    const uint32_t end = (last + last / 8 + 64) / 64 * 64;
    const uint64_t ids_max = (uint64_t)postings->block_count * IDS_PER_BLOCK;
    if (postings->bitmap == NULL) {
        if (postings->block_count >= BITMAP_BLOCKS_MIN && end <= ids_max) {
            resize_bitmap(postings, end, memory);
            fill_bitmap(postings);
        }
    } else if (larger(last, postings->bitmap->end) > 2 * ids_max) {
        resize_bitmap(postings, 0, memory);
    } else if (last >= postings->bitmap->end) {
        resize_bitmap(postings, end, memory);
    }
}

/* ---- blocks ---- */

static void resize(struct posting_block *block, size_t capacity, uint64_t *memory)
{
    const size_t size = block->count * sizeof(uint32_t);
    if (capacity < block->capacity) {
        memmove(block->ids + capacity, posting_details(block), size);
    }
    block->ids = counted_resize(block->ids, (size_t)block->capacity * POSTING_SIZE,
                                capacity * POSTING_SIZE, memory);
    if (capacity > block->capacity) {
        memmove(block->ids + capacity, posting_details(block), size);
    }
    block->capacity = (uint16_t)capacity;
}

static size_t capacity_for(size_t count)
{
    return least(count + count / 2 + 2, POSTING_BLOCK_COUNT_MAX);
}

/* Returns the new block, which the caller must fill. */
static struct posting_block *insert_block(struct postings *postings, uint32_t index,
                                          size_t capacity, uint64_t *memory)
{
    struct posting_block block = {0};
    resize(&block, capacity, memory);
    if (postings->block_count == larger(postings->block_capacity, 1)) {
        const uint32_t count = 2 * postings->block_count;
        struct posting_block *blocks =
            counted_resize(postings->block_capacity == 0 ? NULL : postings->blocks,
                           postings->block_capacity * sizeof block, count * sizeof block, memory);
        if (postings->block_capacity == 0) {
            blocks[0] = postings->only;
            postings->bitmap = NULL;
        }
        postings->blocks = blocks;
        postings->block_capacity = count;
    }
    struct posting_block *at = blocks_of(postings) + index;
    memmove(at + 1, at, (postings->block_count++ - index) * sizeof block);
    *at = block;
    return at;
}

static void remove_block(struct postings *postings, uint32_t index, uint64_t *memory)
{
    struct posting_block *at = blocks_of(postings) + index;
    (void)counted_resize(at->ids, (size_t)at->capacity * POSTING_SIZE, 0, memory);
    memmove(at, at + 1, (--postings->block_count - index) * sizeof *at);
    if (postings->block_count == 0 && postings->block_capacity > 0) {
        resize_bitmap(postings, 0, memory);
        (void)counted_resize(postings->blocks, postings->block_capacity * sizeof *at, 0, memory);
    }
    if (postings->block_count == 0) {
        *postings = (struct postings){0};
    }
}

/* Moves the postings of a block from `first` on to the end of another one, which has room. */
static void move_tail(struct posting_block *from, size_t first, struct posting_block *to)
{
    const size_t count = from->count - first;
    memcpy(to->ids + to->count, from->ids + first, count * sizeof(uint32_t));
    memcpy(posting_details(to) + to->count, posting_details(from) + first,
           count * sizeof(uint32_t));
    to->count = (uint16_t)(to->count + count);
    to->last = from->last;
    from->count = (uint16_t)first;
    from->last = first > 0 ? from->ids[first - 1] : 0;
}

bool postings_free_step(struct postings *postings, size_t *blocks, uint64_t *memory)
{
    for (; postings->block_count > 0 && *blocks > 0; (*blocks)--) {
        remove_block(postings, postings->block_count - 1, memory);
    }
    return postings->block_count == 0;
}

/* ---- postings ---- */

/* Returns the block to which an id belongs, with room for it. */
static struct posting_block *make_room(struct postings *postings, uint32_t id, uint64_t *memory)
{
    enum { HALF = POSTING_BLOCK_COUNT_MAX / 2, FEW_BLOCKS = 4 };
    const uint32_t count = postings->block_count;
    if (count == 0) {
        return insert_block(postings, 0, capacity_for(1), memory);
    }
    const bool is_last = blocks_of(postings)[count - 1].last < id;
    const uint32_t index = is_last ? count - 1 : postings_seek(postings, 0, id);
    struct posting_block *block = blocks_of(postings) + index;
    if (block->count < POSTING_BLOCK_COUNT_MAX) {
        if (block->count == block->capacity) {
            resize(block, capacity_for(block->count), memory);
        }
        return block;
    }
    if (is_last) { /* This keeps the blocks full. */
        return insert_block(postings, count, count < FEW_BLOCKS ? HALF : 2 * HALF, memory);
    }
    struct posting_block *upper = insert_block(postings, index + 1, capacity_for(HALF), memory);
    move_tail(upper - 1, HALF, upper);
    resize(upper - 1, capacity_for(HALF), memory);
    return upper[-1].last < id ? upper : upper - 1;
}

void postings_add(struct postings *postings, uint32_t id, uint32_t detail, uint64_t *memory)
{
    struct posting_block *block = make_room(postings, id, memory);
    uint32_t *details = posting_details(block);
    size_t at = block->count;
    if (id < block->last) {
        at = id_run_seek(block->ids, block->count, 0, id);
        memmove(block->ids + at + 1, block->ids + at, (block->count - at) * sizeof id);
        memmove(details + at + 1, details + at, (block->count - at) * sizeof detail);
    } else {
        block->last = id;
    }
    block->ids[at] = id;
    details[at] = detail;
    block->count++;
    review_bitmap(postings, memory);
    if (postings_bitmap(postings) != NULL) {
        id_bitmap_add(postings->bitmap, id);
    }
}

bool postings_remove(struct postings *postings, uint32_t id, uint64_t *memory)
{
    const uint32_t index = postings_seek(postings, 0, id);
    if (index == postings->block_count) {
        return false;
    }
    struct posting_block *block = blocks_of(postings) + index;
    const size_t at = id_run_seek(block->ids, block->count, 0, id);
    if (block->ids[at] != id) {
        return false;
    }
    if (postings_bitmap(postings) != NULL) {
        postings->bitmap->words[id / 64] &= ~(UINT64_C(1) << id % 64);
    }
    if (--block->count == 0) {
        remove_block(postings, index, memory);
        review_bitmap(postings, memory);
        return true;
    }
    uint32_t *details = posting_details(block);
    memmove(block->ids + at, block->ids + at + 1, (block->count - at) * sizeof id);
    memmove(details + at, details + at + 1, (block->count - at) * sizeof *details);
    block->last = block->ids[block->count - 1];
    if (index > 0 && block[-1].count + block->count <= POSTING_BLOCK_COUNT_MAX / 2) {
        resize(block - 1, capacity_for((size_t)block[-1].count + block->count), memory);
        move_tail(block, 0, block - 1);
        remove_block(postings, index, memory);
        review_bitmap(postings, memory);
    } else if (2 * block->count + 4 < block->capacity) {
        resize(block, capacity_for(block->count), memory);
    }
    return true;
}

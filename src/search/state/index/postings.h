/*
 * The documents that contain a term, in the order of their ids, in blocks that a query can skip. A
 * block has an array of ids, and a second one with the detail of each posting:
 *
 *     frequency: 9 bits │ in further fields: 1 bit │ first field: 10 bits │ positions: 12 bits
 *
 * The frequency is the sum of the occurrences times their fields' weights. The positions have a bit
 * for the place of each occurrence in its value, modulo 12, which rules out most candidates for a
 * phrase. What a detail cannot say is in the document's record (record.h).
 *
 * A common term also has a bitmap of its ids, so that an intersection need not read its blocks.
 */
#ifndef SEARCH_STATE_INDEX_POSTINGS_H
#define SEARCH_STATE_INDEX_POSTINGS_H

#include "base/limits.h"

#include <stddef.h>
#include <stdint.h>

enum {
    POSTING_BLOCK_COUNT_MAX = LIMIT(256, 4),
    POSITION_BITS = 12,
    POSITIONS_ALL = (1 << POSITION_BITS) - 1,
    DETAIL_FIELD_BITS = 10,
    DETAIL_IN_FURTHER_FIELDS = 1 << (POSITION_BITS + DETAIL_FIELD_BITS),
    DETAIL_FREQUENCY_SHIFT = POSITION_BITS + DETAIL_FIELD_BITS + 1,
    DETAIL_FREQUENCY_MAX = (1 << (32 - DETAIL_FREQUENCY_SHIFT)) - 1, /* stands for any higher one */
};

static inline uint32_t detail_frequency(uint32_t detail)
{
    return detail >> DETAIL_FREQUENCY_SHIFT;
}

static inline uint32_t detail_field(uint32_t detail)
{
    return detail >> POSITION_BITS & ((1U << DETAIL_FIELD_BITS) - 1);
}

/* Moves each position `places` forward, which is at most POSITION_BITS. */
static inline uint32_t positions_moved(uint32_t positions, unsigned places)
{
    return (positions << places | positions >> (POSITION_BITS - places)) & POSITIONS_ALL;
}

/* It is never empty. */
struct posting_block {
    uint32_t *ids; /* followed by the details, after `capacity` elements */
    uint32_t last; /* a copy of the last id */
    uint16_t count;
    uint16_t capacity;
};

struct id_bitmap {
    uint32_t end; /* a multiple of 64, beyond which no id is set */
    uint64_t words[];
};

static inline bool id_bitmap_has(const struct id_bitmap *bitmap, uint32_t id)
{
    return id < bitmap->end && (bitmap->words[id / 64] >> id % 64 & 1) != 0;
}

static inline void id_bitmap_add(struct id_bitmap *bitmap, uint32_t id)
{
    bitmap->words[id / 64] |= UINT64_C(1) << id % 64;
}

/* A zeroed struct is empty. Functions that allocate or free memory update `*memory`. */
struct postings {
    union {
        struct posting_block only; /* Most terms have just a few postings. */
        struct {
            struct posting_block *blocks;
            struct id_bitmap *bitmap; /* or NULL */
        };
    };
    uint32_t block_count;
    uint32_t block_capacity; /* 0: `only` is in use */
};

static inline const struct posting_block *postings_blocks(const struct postings *postings)
{
    return postings->block_capacity == 0 ? &postings->only : postings->blocks;
}

/* Returns NULL unless the term is common. */
static inline struct id_bitmap *postings_bitmap(const struct postings *postings)
{
    return postings->block_capacity == 0 ? NULL : postings->bitmap;
}

static inline uint32_t *posting_details(const struct posting_block *block)
{
    return block->ids + block->capacity;
}

/* Returns the first block from `from` on that ends with `id` or later, or else block_count. */
uint32_t postings_seek(const struct postings *postings, uint32_t from, uint32_t id);

/* For a loop that reads most blocks in order, before it reads `block`. `*end` starts at 0. */
void postings_prefetch(const struct postings *postings, uint32_t block, uint32_t *end);

/* The id must be new. */
void postings_add(struct postings *postings, uint32_t id, uint32_t detail, uint64_t *memory);

/* Does the same if the id is the highest, and nothing has to grow. Otherwise returns false. */
static inline bool postings_append(struct postings *postings, uint32_t id, uint32_t detail)
{
    struct posting_block *last = postings->block_capacity == 0
                                     ? &postings->only
                                     : &postings->blocks[postings->block_count - 1];
    struct id_bitmap *bitmap = postings_bitmap(postings);
    if (last->count == last->capacity || id < last->last || (bitmap != NULL && id >= bitmap->end)) {
        return false;
    }
    if (bitmap != NULL) {
        id_bitmap_add(bitmap, id);
    }
    last->ids[last->count] = last->last = id;
    posting_details(last)[last->count++] = detail;
    return true;
}

/* Returns false if there is no such posting. */
bool postings_remove(struct postings *postings, uint32_t id, uint64_t *memory);

/* Frees up to `*blocks` blocks, and subtracts their number. Returns true if none is left. */
bool postings_free_step(struct postings *postings, size_t *blocks, uint64_t *memory);

#endif

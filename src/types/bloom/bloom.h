/*
 * How a Bloom filter is stored, in elements with words (store/tree/elements_words.h):
 *
 *     number                               value
 *     0                                    the header: flags u32 │ expansion u32 │ subfilters
 *     (subfilter's index + 1) << 32 | n    the nth block of that subfilter's bitmap
 *
 *     subfilter    items │ capacity │ size │ hashes │ error │ bits per item       8 bytes each
 *
 * A block has BLOOM_BLOCK_SIZE bytes, except at the end of a bitmap. A block of zeros has no
 * element. So the elements depend only on the filter's content, and not on how it was written.
 */
#ifndef TYPES_BLOOM_BLOOM_H
#define TYPES_BLOOM_BLOOM_H

#include "base/double_bits.h"
#include "base/limits.h"
#include "store/tree/elements_words.h"
#include "store/values/collection.h"

#include <stdint.h>

/* ---- subfilters ---- */

/*
 * The parameters of a Bloom filter. A filter is a chain of subfilters, each with a bitmap of a
 * fixed size. Items go to the newest subfilter. When that is full, a scaling filter gets another
 * one with half the error rate. All sizes equal those of Redis, so that both give the same answers.
 */

enum {
    /* These two limit new filters, as in Redis. */
    BLOOM_CAPACITY_MAX = 1 << 30,
    BLOOM_EXPANSION_MAX = 32768,
    /* A double can be halved only so often, so no filter of Redis exceeds these two. */
    BLOOM_SUBFILTERS_MAX = LIMIT(1075, 16),
    BLOOM_HASHES_MAX = 1075,

    /* Redis's flags. With others, a filter has the sizes or hash function of old versions. */
    BLOOM_SCALING = 5,
    BLOOM_NONSCALING = 13,
};

/* bytes of all bitmaps of a filter */
static const uint64_t BLOOM_SIZE_MAX = LIMIT(UINT64_C(1) << 32, 24 * 1024);

struct bloom_options {
    uint32_t flags;
    uint32_t expansion; /* the ratio of two subfilters' capacities */
};

struct subfilter {
    uint64_t items;
    uint64_t capacity;
    uint64_t size;   /* bytes of the bitmap; a multiple of 8 */
    uint64_t hashes; /* bits that each item sets */
    double error;
    double bits_per_item; /* only for Redis's formats */
};

/* The sums over a chain of subfilters. */
struct bloom_totals {
    uint64_t count;
    uint64_t items;
    uint64_t capacity;
    uint64_t size;
};

/* Computes the first subfilter for an error rate between 0 and 1. Returns false if it exceeds a
 * limit. */
bool subfilter_first(struct bloom_options options, uint64_t capacity, double error,
                     struct subfilter *ret_first);

/* Computes the successor of a full subfilter, which ends a chain with these totals. Returns false
 * if the filter is non-scaling or would exceed a limit. */
bool subfilter_next(struct bloom_options options, const struct bloom_totals *totals,
                    const struct subfilter *full, struct subfilter *ret_next);

/* Whether a subfilter from outside is consistent, and fits after a chain with these totals. */
bool subfilter_is_valid(const struct bloom_totals *totals, const struct subfilter *subfilter);

static inline bool bloom_flags_are_valid(uint64_t flags)
{
    return flags == BLOOM_SCALING || flags == BLOOM_NONSCALING;
}

static inline void bloom_totals_add(struct bloom_totals *totals, const struct subfilter *subfilter)
{
    totals->count++;
    totals->items += subfilter->items;
    totals->capacity += subfilter->capacity;
    totals->size += subfilter->size;
}

/* ---- filters ---- */

/* A block fills a leaf. Smaller ones would make the tree deeper, but a write would copy as much. */
enum { BLOOM_BLOCK_SIZE = LIMIT(1024, 128) };

/* A view of a filter. It is valid until the next write to the elements. */
struct bloom {
    const struct elements *elements;
    struct slice header;
    struct bloom_options options;
    size_t count; /* of subfilters; 0: the key does not exist */
};

struct bloom bloom_of(const struct elements *elements);

struct subfilter bloom_subfilter(const struct bloom *bloom, size_t index);

struct bloom_totals bloom_totals(const struct bloom *bloom);

/* Adds a valid subfilter with an empty bitmap. The first one creates the filter. */
void bloom_append(struct elements *elements, struct bloom_options options,
                  const struct subfilter *subfilter);

void bloom_set_items(struct elements *elements, size_t index, uint64_t items);

/* Returns the weight that the bitmaps have once all their blocks exist. */
uint64_t bloom_full_weight(const struct bloom_totals *totals);

/* Returns the most that blocks can add to the weight, if a write touches this many. */
uint64_t bloom_growth(const struct bloom *bloom, const struct bloom_totals *totals,
                      uint64_t blocks);

bool bloom_is_sound(const struct collection *collection);

/* ---- items ---- */

/* The bits of an item are (first + i * step) mod 2^64 mod the number of bits. */
struct bloom_hash {
    uint64_t first;
    uint64_t step;
};

struct bloom_hash bloom_hash(struct slice item);

/* Whether a subfilter from the index `from` on may have the item. Adds the number of bits that it
 * has tested to `*probes`. */
bool bloom_contains(const struct bloom *bloom, size_t from, struct bloom_hash hash,
                    uint64_t *probes);

/* Adds an item that the filter does not contain. `bloom` is the view of `elements`. Returns false,
 * and changes nothing, if the filter is full and cannot grow. */
bool bloom_add(struct elements *elements, const struct bloom *bloom, struct bloom_hash hash);

/* ---- bitmaps ---- */

/* A position in a subfilter's bitmap. */
struct bloom_position {
    size_t index;
    uint64_t offset; /* in bytes */
};

/* Returns where the block of an element begins. */
struct bloom_position bloom_block_position(const struct element *block);

/* Finds the first stored block that has this position or comes after it. */
void bloom_seek(const struct bloom *bloom, struct bloom_position position,
                struct elements_place *ret_place);

/* Copies bytes that are within one bitmap. */
void bloom_read(const struct bloom *bloom, struct bloom_position from, size_t size, uint8_t *out);

/* Overwrites bytes within one bitmap, which has `bitmap_size` bytes. */
void bloom_write(struct elements *elements, uint64_t bitmap_size, struct bloom_position from,
                 struct slice bytes);

/* ---- fields ---- */

enum { SUBFILTER_ENCODED_SIZE = 6 * WORD_SIZE };

/* These use the format of the header. */
void subfilter_encode(const struct subfilter *subfilter, struct buf *out);
struct subfilter subfilter_decode(const uint8_t bytes[SUBFILTER_ENCODED_SIZE]);

#endif

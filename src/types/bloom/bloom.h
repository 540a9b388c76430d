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
#include "store/tree/elements_words.h"
#include "store/values/collection.h"
#include "types/bloom/subfilter.h"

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

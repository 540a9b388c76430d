/*
 * A sorted set of integers, or of pairs of them, in blocks of at most 4 KiB. It holds
 * numbers, expiries and the order of terms. Unlike the keys' tree, it is never shared or hashed, so
 * a query can read its blocks as plain arrays.
 *
 * Each function takes the `width` of an entry, which is 1 or 2 integers. Those that allocate or
 * free memory update `*memory`.
 */
#ifndef SEARCH_STATE_INDEX_SORTED_LIST_H
#define SEARCH_STATE_INDEX_SORTED_LIST_H

#include "base/bytes.h"
#include "base/double_bits.h"

/* It is never empty. Its sizes count integers, not entries. */
struct sorted_block {
    uint64_t *at;
    uint64_t first; /* a copy of at[0] */
    uint32_t size;
    uint32_t capacity;
};

/* A zeroed struct is empty. */
struct sorted_list {
    union {
        struct sorted_block only; /* Many lists are short. */
        struct sorted_block *blocks;
    };
    uint32_t block_count;
    uint32_t block_capacity; /* 0: `only` is in use */
};

static inline const struct sorted_block *sorted_list_blocks(const struct sorted_list *list)
{
    return list->block_capacity == 0 ? &list->only : list->blocks;
}

/* An entry, or the end of the list if `block` is its block_count. A zeroed struct is the start. */
struct sorted_place {
    uint32_t block;
    uint32_t offset;
};

/* Returns the place of the first entry that is not less than `entry`. */
struct sorted_place sorted_list_seek(const struct sorted_list *list, unsigned width,
                                     const uint64_t *entry);

/* Returns NULL at the end. */
static inline uint64_t *sorted_list_at(const struct sorted_list *list, struct sorted_place place)
{
    return place.block < list->block_count ? sorted_list_blocks(list)[place.block].at + place.offset
                                           : NULL;
}

/* As sorted_list_at, and moves the place to the next entry. */
static inline const uint64_t *sorted_list_next(const struct sorted_list *list, unsigned width,
                                               struct sorted_place *place)
{
    const uint64_t *entry = sorted_list_at(list, *place);
    place->offset += width;
    if (entry != NULL && place->offset == sorted_list_blocks(list)[place->block].size) {
        *place = (struct sorted_place){.block = place->block + 1};
    }
    return entry;
}

/* Returns at least the number of entries between two places, and rarely more than twice that. */
uint64_t sorted_list_distance_max(unsigned width, struct sorted_place from, struct sorted_place to);

/* Does nothing if the list has the entry. */
void sorted_list_add(struct sorted_list *list, unsigned width, const uint64_t *entry,
                     uint64_t *memory);

/* Does nothing if the list lacks the entry. */
void sorted_list_remove(struct sorted_list *list, unsigned width, const uint64_t *entry,
                        uint64_t *memory);

/* Frees up to `*blocks` blocks, and subtracts their number. Returns true if the list is empty. */
bool sorted_list_free_step(struct sorted_list *list, size_t *blocks, uint64_t *memory);

/* Like realloc(), and updates `*memory`. A size of 0 stands for no allocation. */
void *counted_resize(void *block, size_t size, size_t new_size, uint64_t *memory);

/* Returns an integer with the same order as the number, which is not NaN. */
static inline uint64_t ordered_of_double(double number)
{
    number += 0.0; /* turns -0 into 0 */
    const uint64_t bits = double_to_bits(number);
    return bits >> 63 != 0 ? ~bits : bits | UINT64_C(1) << 63;
}

/* The same for the first eight bytes of a text. A shorter text is padded with `padding`. */
static inline uint64_t ordered_of_text(struct slice text, uint8_t padding)
{
    uint64_t head = 0;
    if (text.size >= sizeof head) {
        return __builtin_bswap64(get_u64(text.data));
    }
    for (size_t i = 0; i < sizeof head; i++) {
        head = head << 8 | (i < text.size ? text.data[i] : padding);
    }
    return head;
}

#endif

/*
 * Sorts many entries of equal size. It needs little extra memory and has no long final step:
 * entries are sorted in blocks as they are added, and the blocks are merged as they are read.
 *
 *     struct sorter sorter;
 *     sorter_init(&sorter, sizeof entry, compare, context, SIZE_MAX);
 *     sorter_add(&sorter, &entry);                                                   for each one
 *     sorter_begin(&sorter);
 *     while ((next = sorter_next(&sorter)) != NULL) …
 *     sorter_done(&sorter);
 */
#ifndef BASE_SORTER_H
#define BASE_SORTER_H

#include <stddef.h>

/* Returns <0 or >0. Entries should not be equal, since their order would not be defined. */
typedef int sorter_compare_function(const void *a, const void *b, void *context);

struct sorter_block;

struct sorter {
    size_t entry_size;
    sorter_compare_function *compare;
    void *context; /* for `compare` */
    size_t wanted; /* The caller reads only the first `wanted` entries. */
    size_t count;  /* of entries that are kept */
    void *bound;   /* an entry after which none is wanted; or NULL */
    struct sorter_block *blocks;
    size_t block_count;
    size_t block_capacity;
    bool has_returned; /* The next entry of the first block was returned already. */
};

/* The sorter keeps up to about 2 * `wanted` entries. */
void sorter_init(struct sorter *sorter, size_t entry_size, sorter_compare_function *compare,
                 void *context, size_t wanted);

/* Adds a copy of the entry. */
void sorter_add(struct sorter *sorter, const void *entry);

/* Prepares for reading. No more entries may be added. */
void sorter_begin(struct sorter *sorter);

/* Returns the next entry, valid until the next call, or NULL after the last wanted entry. */
const void *sorter_next(struct sorter *sorter);

void sorter_done(struct sorter *sorter);

#endif

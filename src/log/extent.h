/*
 * Finds entries on the disk: a table of extents, ordered by index, without overlap.
 *
 * An extent is a range of bytes in one segment that holds the entries first <= index < end in
 * order. Small neighbouring batches share an extent, and a large batch is split into several. An
 * entry above EXTENT_SIZE has an extent of its own, so a read fetches at most about EXTENT_SIZE
 * bytes before and after the entries that it returns, or a few times that in a very long log. When
 * later batches replace entries at the end of an extent, `end` is lowered to the first replaced
 * index.
 */
#ifndef LOG_EXTENT_H
#define LOG_EXTENT_H

#include "base/bytes.h"

enum { EXTENT_SIZE = 64 * 1024 };

struct extent {
    uint64_t first;
    uint64_t end; /* exclusive */
    uint64_t segment;
    uint64_t offset;
    uint32_t size;
    bool raw;     /* begins with an entry, not with a batch header */
    bool clamped; /* entries from `end` on were replaced, so the extent cannot grow */
};

struct extents {
    struct extent *at;
    size_t count;
    size_t capacity;
    uint64_t position; /* offset of the next entry in the batch that is being added */
};

void extents_done(struct extents *extents);

/* To add a batch, call extents_batch_begin, extents_batch_entry for each entry, and
 * extents_batch_end. The first call removes the entries that the batch replaces. */
void extents_batch_begin(struct extents *extents, uint64_t segment, uint64_t offset,
                         uint64_t first_index);
void extents_batch_entry(struct extents *extents, size_t size);
/* `end` is the offset in the segment just after the batch and its padding. */
void extents_batch_end(struct extents *extents, uint64_t end);

/* Returns the position in `at` of the extent that holds the entry, or `count` when there is none.
 */
size_t extents_find(const struct extents *extents, uint64_t index);

/* Removes all extents. */
void extents_clear(struct extents *extents);

/* Removes the extents in segments below `segment`. */
void extents_remove_below(struct extents *extents, uint64_t segment);

#endif

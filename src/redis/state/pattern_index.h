/*
 * Finds the glob patterns that match a text without trying all of them.
 *
 * Each pattern is filed under an anchor: up to eight consecutive literal bytes, which every
 * matching text must contain. Of its possible anchors, a pattern takes the one that the fewest
 * other patterns use. So the index works wherever patterns differ: "user:17:*", "*:17" and
 * "app:*:17:*". A search looks up each short substring of the text. Patterns without literal bytes
 * share the empty anchor, and are always tried.
 */
#ifndef REDIS_STATE_PATTERN_INDEX_H
#define REDIS_STATE_PATTERN_INDEX_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/list.h"

enum { ANCHOR_SIZE_MAX = 8 };

struct indexed_pattern;

struct pattern_index {
    struct hash_table table;
    struct list anchors;
    size_t anchor_counts[ANCHOR_SIZE_MAX + 1]; /* by size */
    size_t count;                              /* of patterns */
    uint64_t clock;                            /* advances with each addition and each search */
    uint64_t tried;                            /* patterns that all searches have tried */
    struct buf matches;                        /* of the last search */
    size_t returned; /* how many of them pattern_index_next has returned */
};

void pattern_index_init(struct pattern_index *index);
/* The index must be empty. */
void pattern_index_done(struct pattern_index *index);

/* Borrows the bytes of `text` until the pattern is removed. */
struct indexed_pattern *pattern_index_add(struct pattern_index *index, struct slice text,
                                          const void *owner);
void pattern_index_remove(struct pattern_index *index, struct indexed_pattern *pattern);

/* After a search, pattern_index_next returns the owner of each matching pattern in the order of
 * their addition, and then NULL. */
void pattern_index_search(struct pattern_index *index, struct slice text);
const void *pattern_index_next(struct pattern_index *index);

#endif

#include "redis/state/pattern_index.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/glob.h"
#include "base/hash.h"
#include "base/memory.h"

#include <stdlib.h>

enum { LOOKUPS_PER_TRY = 4 }; /* the approximate cost of trying a pattern */

/* An anchor is identified by its hash and size. A collision only causes a needless try. */
struct anchor {
    struct hash_node node;
    struct list link; /* in pattern_index.anchors */
    struct list patterns;
    size_t count;
    size_t size;
    uint64_t searched_at;
};

struct match {
    uint64_t added_at;
    const void *owner;
};

struct indexed_pattern {
    struct list link; /* in anchor.patterns */
    struct anchor *anchor;
    struct slice text;
    size_t prefix_size; /* the beginning that all matching texts share */
    struct match match;
};

void pattern_index_init(struct pattern_index *index)
{
    *index = (struct pattern_index){0};
    list_init(&index->anchors);
}

void pattern_index_done(struct pattern_index *index)
{
    CHECK(index->count == 0);
    hash_table_done(&index->table);
    buf_done(&index->matches);
}

static struct anchor *find_anchor(const struct pattern_index *index, struct slice bytes)
{
    struct hash_node *at = hash_table_find(&index->table, hash_bytes(bytes.data, bytes.size));
    while (at != NULL && CONTAINER_OF(at, struct anchor, node)->size != bytes.size) {
        at = hash_node_next(at);
    }
    return at == NULL ? NULL : CONTAINER_OF(at, struct anchor, node);
}

/* ---- adding and removing ---- */

/* Prefers the rarest anchor, then the longest, then the last. */
static struct slice choose_anchor(const struct pattern_index *index, struct slice pattern)
{
    struct slice best = slice_of(pattern.data, 0);
    size_t best_count = SIZE_MAX;
    while (pattern.size > 0) {
        const struct slice literal = glob_take_literal(&pattern);
        const size_t size = least(literal.size, ANCHOR_SIZE_MAX);
        for (size_t at = 0; size > 0 && at + size <= literal.size; at++) {
            const struct slice bytes = slice_of(literal.data + at, size);
            const struct anchor *anchor = find_anchor(index, bytes);
            const size_t count = anchor == NULL ? 0 : anchor->count;
            if (count < best_count || (count == best_count && size >= best.size)) {
                best = bytes;
                best_count = count;
            }
        }
    }
    return best;
}

struct indexed_pattern *pattern_index_add(struct pattern_index *index, struct slice text,
                                          const void *owner)
{
    const struct slice bytes = choose_anchor(index, text);
    struct anchor *anchor = find_anchor(index, bytes);
    if (anchor == NULL) {
        anchor = memory_new(1, sizeof *anchor);
        anchor->size = bytes.size;
        list_init(&anchor->patterns);
        list_push_new(&index->anchors, &anchor->link);
        hash_table_insert(&index->table, &anchor->node, hash_bytes(bytes.data, bytes.size));
        index->anchor_counts[bytes.size]++;
    }
    struct indexed_pattern *pattern = memory_new(1, sizeof *pattern);
    pattern->anchor = anchor;
    pattern->text = text;
    pattern->prefix_size = glob_prefix(text).size;
    pattern->match = (struct match){.added_at = ++index->clock, .owner = owner};
    list_push_new(&anchor->patterns, &pattern->link);
    anchor->count++;
    index->count++;
    return pattern;
}

void pattern_index_remove(struct pattern_index *index, struct indexed_pattern *pattern)
{
    struct anchor *anchor = pattern->anchor;
    list_remove(&pattern->link);
    free(pattern);
    index->count--;
    if (--anchor->count == 0) {
        index->anchor_counts[anchor->size]--;
        hash_table_remove(&index->table, &anchor->node);
        list_remove(&anchor->link);
        free(anchor);
    }
}

/* ---- searching ---- */

static bool matches(struct pattern_index *index, const struct indexed_pattern *pattern,
                    struct slice text)
{
    enum { CELLS_PER_TRY = 16 * 1024 }; /* Matching takes pattern size times text size. */
    const size_t size = pattern->prefix_size;
    if (!slice_has_prefix(text, slice_of(pattern->text.data, size))) {
        return false;
    }
    index->tried += (pattern->text.size - size) * text.size / CELLS_PER_TRY;
    /* Most patterns end with their only star. */
    return (pattern->text.size == size + 1 && pattern->text.data[size] == '*') ||
           glob_matches(pattern->text, text);
}

static void try_anchor(struct pattern_index *index, struct anchor *anchor, struct slice text)
{
    if (anchor == NULL || anchor->searched_at == index->clock) {
        return;
    }
    anchor->searched_at = index->clock;
    index->tried += anchor->count;
    LIST_EACH (const struct indexed_pattern, pattern, &anchor->patterns, link) {
        if (matches(index, pattern, text)) {
            buf_append(&index->matches, &pattern->match, sizeof pattern->match);
        }
    }
}

static void try_substrings(struct pattern_index *index, struct slice text)
{
    try_anchor(index, find_anchor(index, slice_of(text.data, 0)), text);
    for (size_t size = 1; size <= ANCHOR_SIZE_MAX; size++) {
        for (size_t at = 0; index->anchor_counts[size] > 0 && at + size <= text.size; at++) {
            try_anchor(index, find_anchor(index, slice_of(text.data + at, size)), text);
        }
    }
}

static int compare_matches(const void *one, const void *other)
{
    const struct match *a = one;
    const struct match *b = other;
    return (a->added_at > b->added_at) - (a->added_at < b->added_at);
}

void pattern_index_search(struct pattern_index *index, struct slice text)
{
    index->clock++;
    index->returned = 0;
    buf_clear(&index->matches);
    if (index->count * LOOKUPS_PER_TRY > text.size) {
        try_substrings(index, text);
    } else {
        LIST_EACH (struct anchor, anchor, &index->anchors, link) {
            try_anchor(index, anchor, text);
        }
    }
    const size_t count = index->matches.size / sizeof(struct match);
    if (count > 1) {
        qsort(index->matches.data, count, sizeof(struct match), compare_matches);
    }
}

const void *pattern_index_next(struct pattern_index *index)
{
    const struct match *all = (const void *)index->matches.data;
    return index->returned < index->matches.size / sizeof *all ? all[index->returned++].owner
                                                               : NULL;
}

/*
 * The keys of a span as they were at a revision, in their order. At an older revision than the
 * newest, the view merges KEYS and HISTORY (layout.h). It is valid until the next write.
 */
#ifndef ETCD_STATE_VIEW_H
#define ETCD_STATE_VIEW_H

#include "etcd/state/layout.h"
#include "etcd/state/messages.h"

struct view {
    const struct map *map;
    struct span span;
    int64_t revision;
    bool is_old;
    bool is_over;
    uint64_t work; /* so far; a key without history is 1 */
    struct elements_place newest;
    struct elements_place older;
    struct slice older_key; /* the key at `older`; empty: it has not been read yet */
    struct key_room older_room;
};

/* Starts after the key `after`, which is in the span, or at the first key if `after` is empty. */
void view_begin(struct view *view, const struct keyspace *keyspace, struct span span,
                int64_t revision, struct slice after);

enum view_step {
    VIEW_END,
    VIEW_ABSENT, /* The key exists only at other revisions. The pair has nothing but the key. */
    VIEW_PAIR,
};

/* Looks at one key, so its work is limited. The pair is valid until the next call. */
enum view_step view_next(struct view *view, struct pair *ret_pair);

/* Returns how many keys the span has at the newest revision, in O(log n). */
uint64_t view_count_newest(const struct map *map, struct span span);

#endif

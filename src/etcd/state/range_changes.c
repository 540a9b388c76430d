/*
 * Each version has two edges: the revision that wrote it, and the one that ended it. An end without
 * a write of the same key is a delete. Only CHANGES has the order within a revision, so it is read
 * for the revisions in which several keys of the range have changed.
 */
#include "etcd/state/range_changes.h"

#include "base/amounts.h"
#include "etcd/state/layout.h"
#include "etcd/state/messages.h"
#include "etcd/state/view.h"

#include <stdlib.h>

enum {
    FEW_CHANGES = LIMIT(32, 2), /* Reading this many takes no longer than a search. */
    STEP_WORK = 256 * 1024,     /* takes about 10 ms */
    EDGES_MAX = LIMIT(8192, 8),
};

struct edge {
    int64_t revision;
    struct slice key;
    bool is_escaped; /* The key is one of HISTORY. */
    bool is_end;
};

/* Adjacent items of a database. */
struct stretch {
    const struct items *items;
    uint64_t first; /* rank */
    uint64_t count;
};

/* ---- stretches ---- */

static struct stretch changes_between(const struct map *map, int64_t first, int64_t last)
{
    const struct items *items = map_items(map, ETCD_CHANGES_DATABASE);
    uint8_t room[CHANGE_KEY_SIZE_MAX];
    const uint64_t rank = items_rank(items, change_key(first, 0, room));
    return (struct stretch){items, rank,
                            minus(items_rank(items, change_key(last + 1, 0, room)), rank)};
}

static struct stretch current_versions(const struct map *map, struct span span)
{
    const struct items *items = map_items(map, ETCD_KEYS_DATABASE);
    return (struct stretch){items, items_rank(items, span.key), view_count_newest(map, span)};
}

/* Leaves out the versions of the first key that ended before revision `first`. */
static struct stretch older_versions(const struct map *map, struct span span, int64_t first)
{
    const struct items *items = map_items(map, ETCD_HISTORY_DATABASE);
    struct key_room room;
    const uint64_t rank = items_rank(items, history_key(span.key, first, &room));
    uint64_t end = items_count(items);
    if (span_is_one_key(span)) {
        end = items_rank(items, history_key(span.key, INT64_MAX, &room));
    } else if (!span_is_endless(span)) {
        end = items_rank(items, history_key(span.range_end, 0, &room));
    }
    return (struct stretch){items, rank, minus(end, rank)};
}

/* ---- edges ---- */

static int compare_revisions(const void *a, const void *b)
{
    const struct edge *left = a;
    const struct edge *right = b;
    return (left->revision > right->revision) - (left->revision < right->revision);
}

/* Sorts the edges by revision, and returns their number. */
static size_t sort_edges(struct buf *edges, struct edge **ret_edges)
{
    const size_t count = edges->size / sizeof(struct edge);
    *ret_edges = (struct edge *)(void *)edges->data;
    if (count > 1) {
        qsort(edges->data, count, sizeof(struct edge), compare_revisions);
    }
    return count;
}

/* If there are too many edges, leaves the later half of them to the next search. */
static void add_edge(struct range_changes *search, struct edge edge, struct buf *edges)
{
    if (edge.revision < search->first || edge.revision > search->last) {
        return;
    }
    buf_append(edges, &edge, sizeof edge);
    if (edges->size == EDGES_MAX * sizeof edge) {
        struct edge *sorted;
        size_t count = sort_edges(edges, &sorted) / 2;
        search->last = sorted[count].revision - 1;
        while (count > 0 && sorted[count - 1].revision > search->last) {
            count--;
        }
        edges->size = count * sizeof edge;
    }
}

static void add_edges(struct range_changes *search, struct stretch versions, bool are_older,
                      struct buf *edges)
{
    struct elements_place place;
    struct key_room key_room;
    struct item room;
    elements_seek(&versions.items->elements, versions.first, &place);
    for (uint64_t i = 0; i < versions.count; i++) {
        const struct item *item = items_next(versions.items, &place, &room);
        add_edge(search, (struct edge){(int64_t)item->facts.modify, item->key, are_older, false},
                 edges);
        if (are_older) {
            const int64_t until =
                history_key_until(item->key, history_key_read(item->key, &key_room));
            add_edge(search, (struct edge){until, item->key, true, true}, edges);
        }
    }
    search->work += versions.count;
}

static void unescape_keys(struct edge edges[], size_t count, struct buf *keys)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += edges[i].is_escaped ? edges[i].key.size : 0;
    }
    (void)buf_reserve(keys, size + 1); /* The keys must not move. */
    for (size_t i = 0; i < count; i++) {
        if (edges[i].is_escaped) {
            struct key_room room;
            const struct slice key = history_key_read(edges[i].key, &room);
            edges[i].key = slice_of(keys->data + keys->size, key.size);
            buf_append_slice(keys, key);
        }
    }
}

/* ---- changes ---- */

/* Returns the `sub` at which the range begins if the revision has changed its keys in order, as a
 * DeleteRange and the end of a lease do. */
static uint64_t guess_sub(const struct map *map, int64_t revision, struct slice key)
{
    const struct stretch changes = changes_between(map, revision, revision);
    uint64_t low = 0;
    for (uint64_t high = changes.count; high - low > FEW_CHANGES;) {
        const uint64_t middle = low + (high - low) / 2;
        struct elements_place place;
        struct change change;
        elements_seek(&changes.items->elements, changes.first + middle, &place);
        if (change_next(map, &place, &change) && slice_compare(change.key, key) < 0) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Adds `count` changes of a revision from `sub` on. Adds none, and returns false, if there are
 * fewer. */
static bool add_in_order(struct range_changes *search, const struct map *map, int64_t revision,
                         uint64_t sub, size_t count)
{
    const size_t size_before = search->found.size;
    struct etcd_changes changes;
    struct etcd_change change;
    etcd_changes_begin(&changes, map, revision, sub);
    while (count > 0 && search->work++ < 2 * STEP_WORK && etcd_changes_next(&changes, &change) &&
           change.revision == revision) {
        if (etcd_range_has(search->key, search->end, change.key)) {
            buf_append(&search->found, &change, sizeof change);
            count--;
        }
    }
    search->found.size = count == 0 ? search->found.size : size_before;
    return count == 0;
}

static int compare_keys(const void *a, const void *b)
{
    return slice_compare(((const struct edge *)a)->key, ((const struct edge *)b)->key);
}

/* Adds the changes for the edges of one revision. Returns false if that is too much work. */
static bool add_revision(struct range_changes *search, const struct map *map, struct edge edges[],
                         size_t count)
{
    const int64_t revision = edges[0].revision;
    size_t keys = 1;
    qsort(edges, count, sizeof edges[0], compare_keys);
    for (size_t i = 1; i < count; i++) {
        keys += !slice_equal(edges[i - 1].key, edges[i].key);
    }
    if (keys > 1) {
        return add_in_order(search, map, revision, guess_sub(map, revision, search->key), keys) ||
               add_in_order(search, map, revision, 0, keys);
    }
    const struct etcd_change change = {.revision = revision,
                                       .sub = ETCD_SUB_UNKNOWN,
                                       .key = edges[0].key,
                                       .is_delete = count == 1 && edges[0].is_end};
    buf_append(&search->found, &change, sizeof change);
    return true;
}

static void add_changes(struct range_changes *search, const struct map *map, struct buf *unsorted)
{
    struct edge *edges;
    const size_t count = sort_edges(unsorted, &edges);
    unescape_keys(edges, count, &search->keys);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && edges[end].revision == edges[first].revision) {
            end++;
        }
        if (!add_revision(search, map, edges + first, end - first)) {
            search->last = edges[first].revision - 1;
            return;
        }
    }
}

bool range_changes_find(struct range_changes *search, const struct map *map)
{
    const uint64_t all_changes = changes_between(map, search->first, search->last).count;
    /* The versions that the compacted revision has ended may be gone. */
    if (all_changes <= FEW_CHANGES || search->first <= etcd_compacted(map)) {
        return false;
    }
    const struct span span = {search->key, search->end};
    const struct stretch current = current_versions(map, span);
    const struct stretch older = older_versions(map, span, search->first);
    if (current.count + older.count > least(all_changes / 2, STEP_WORK)) {
        return false;
    }
    struct buf edges = {0};
    add_edges(search, current, false, &edges);
    add_edges(search, older, true, &edges);
    add_changes(search, map, &edges);
    buf_done(&edges);
    search->was_slower = search->work > changes_between(map, search->first, search->last).count;
    return search->last >= search->first;
}

bool range_changes_next(struct range_changes *search, struct etcd_change *ret_change)
{
    if (search->taken == search->found.size) {
        return false;
    }
    memcpy(ret_change, search->found.data + search->taken, sizeof *ret_change);
    search->taken += sizeof *ret_change;
    return true;
}

void range_changes_done(struct range_changes *search)
{
    buf_done(&search->found);
    buf_done(&search->keys);
}

/* The recursions here end at PACKED_DEPTH_MAX, and at the height of a chunked array. */
#include "types/json/versions.h"

#include "base/pause.h"
#include "store/tree/elements_diff.h"
#include "types/json/chunks.h"

#include <stdlib.h>

struct touched {
    uint64_t id;       /* of the container */
    uint64_t position; /* or the number of a node */
    bool is_removed;
    bool is_missed; /* It differs, and has not been reached from the root. */
};

/* ---- the sorted list ---- */

static struct touched *touched_at(const struct versions *versions, size_t index)
{
    return (struct touched *)(void *)versions->touched.data + index;
}

static size_t touched_count(const struct versions *versions)
{
    return versions->touched.size / sizeof(struct touched);
}

static int compare_touched(const void *first, const void *second)
{
    const struct touched *a = first;
    const struct touched *b = second;
    return a->id != b->id ? (a->id > b->id) - (a->id < b->id)
                          : (a->position > b->position) - (a->position < b->position);
}

/* Returns the index of the first entry that is not before this one, among the first `count`. */
static size_t lower_bound(const struct versions *versions, size_t count, uint64_t id,
                          uint64_t position)
{
    const struct touched wanted = {.id = id, .position = position};
    size_t low = 0;
    while (low < count) {
        const size_t middle = low + (count - low) / 2;
        if (compare_touched(touched_at(versions, middle), &wanted) < 0) {
            low = middle + 1;
        } else {
            count = middle;
        }
    }
    return low;
}

/* Returns the container's first touched element from this position on, or NULL. */
static struct touched *first_touched(const struct versions *versions, uint64_t id,
                                     uint64_t position)
{
    const size_t index = lower_bound(versions, touched_count(versions), id, position);
    return index < touched_count(versions) && touched_at(versions, index)->id == id
               ? touched_at(versions, index)
               : NULL;
}

static struct touched *next_touched(const struct versions *versions, struct touched *entry)
{
    struct touched *next = entry + 1;
    return next != touched_at(versions, touched_count(versions)) && next->id == entry->id ? next
                                                                                          : NULL;
}

static struct touched *find_touched(const struct versions *versions, uint64_t id, uint64_t position)
{
    struct touched *entry = first_touched(versions, id, position);
    return entry != NULL && entry->position == position ? entry : NULL;
}

/* Leaves out the root, the names of objects, and containers that no longer exist. */
static void list_differences(struct versions *versions)
{
    struct elements_diff diff;
    uint64_t id = UINT64_MAX;
    bool exists = false;
    elements_diff_begin(&diff, &versions->before.collection.elements,
                        &versions->after.collection.elements);
    while (elements_diff_next(&diff)) {
        const bool is_removed = !diff.after.has_element;
        const struct slice key = is_removed ? diff.before.element.key : diff.after.element.key;
        if (key.size == 0 || key_prefix(key) % 2 != 0) {
            continue;
        }
        if (key_prefix(key) / 2 != id) {
            id = key_prefix(key) / 2;
            exists =
                container_count(&versions->after, id, container_rank(&versions->after, id)) > 0;
        }
        const struct touched entry = {id, key_position(key), is_removed, .is_missed = true};
        if (exists) {
            buf_append(&versions->touched, &entry, sizeof entry);
        }
    }
}

/* Merges the trail into the list, without duplicates. */
static void add_trail(struct versions *versions, struct slice trail)
{
    struct buf added = {0};
    for (struct reader rest = reader_of(trail); rest.left > 0;) {
        const struct slice key = reader_bytes(&rest, CHILD_KEY_SIZE);
        const struct touched entry = {.id = key_prefix(key) / 2, .position = key_position(key)};
        if (find_touched(versions, entry.id, entry.position) == NULL) {
            buf_append(&added, &entry, sizeof entry);
        }
    }
    struct touched *entries = (void *)added.data;
    const size_t all = added.size / sizeof *entries;
    size_t count = 0;
    if (all > 0) {
        qsort(entries, all, sizeof *entries, compare_touched);
    }
    for (size_t i = 0; i < all; i++) {
        if (count == 0 || compare_touched(&entries[count - 1], &entries[i]) != 0) {
            entries[count++] = entries[i];
        }
    }
    size_t end = touched_count(versions);
    buf_append(&versions->touched, entries, count * sizeof *entries);
    for (; count > 0; count--) {
        const struct touched *entry = &entries[count - 1];
        const size_t at = lower_bound(versions, end, entry->id, entry->position);
        memmove(touched_at(versions, at + count), touched_at(versions, at),
                (end - at) * sizeof *entry);
        *touched_at(versions, at + count - 1) = *entry;
        end = at;
    }
    buf_done(&added);
}

/* ---- reaching the differences ---- */

static void reach_value(struct versions *versions, const uint8_t *value);

static void reach_node(struct versions *versions, uint64_t id, uint64_t number)
{
    struct touched *entry = find_touched(versions, id, number);
    if (entry == NULL) {
        return;
    }
    entry->is_missed = false;
    const struct slice node = chunks_node(&versions->after, id, number);
    pause_point(PAUSE_COMPARE + node.size);
    for (size_t at = 0; at < node.size; at += packed_size(node.data + at)) {
        if (node_is_branch(node)) {
            reach_node(versions, id, link_at(node, at / PACKED_LINK_SIZE).number);
        } else {
            reach_value(versions, node.data + at);
        }
    }
}

static void reach_value(struct versions *versions, const uint8_t *value)
{
    if (!packed_is_large(value)) {
        return;
    }
    const uint64_t id = container_id(value);
    const bool is_chunked = *value == PACKED_CHUNKED_ARRAY;
    for (struct touched *entry = first_touched(versions, id, 0); entry != NULL;
         entry = next_touched(versions, entry)) {
        uint8_t room[CHILD_KEY_SIZE];
        struct slice child;
        entry->is_missed = entry->is_missed && is_chunked && !entry->is_removed;
        if (!is_chunked && elements_get(&versions->after.collection.elements,
                                        child_key(id, entry->position, room), &child)) {
            reach_value(versions,
                        child.data + (*value == PACKED_LARGE_OBJECT ? packed_size(child.data) : 0));
        }
        pause_point(PAUSE_COMPARE);
    }
    if (is_chunked) {
        reach_node(versions, id, ROOT_NODE);
    }
}

void versions_prepare(struct versions *versions, struct slice trail)
{
    const uint8_t *root = document_root(&versions->after);
    if (!packed_is_large(root) || !packed_is_large(document_root(&versions->before))) {
        return;
    }
    list_differences(versions);
    add_trail(versions, trail);
    reach_value(versions, root);
    versions->is_known = true;
    for (size_t i = 0; i < touched_count(versions); i++) {
        versions->is_known = versions->is_known && !touched_at(versions, i)->is_missed;
    }
}

void versions_done(struct versions *versions)
{
    buf_done(&versions->touched);
}

/* ---- shared parts ---- */

bool versions_share(const struct versions *versions, const uint8_t *before, const uint8_t *after)
{
    return slice_equal(packed_bytes(before), packed_bytes(after)) &&
           (!packed_is_large(after) ||
            (versions->is_known && first_touched(versions, container_id(after), 0) == NULL));
}

static void add_run(struct buf *runs, struct shared_run run)
{
    struct shared_run *last =
        runs->size == 0 ? NULL : (struct shared_run *)(void *)(runs->data + runs->size) - 1;
    if (last != NULL && last->before + last->count == run.before &&
        last->after + last->count == run.after) {
        last->count += run.count;
    } else if (run.count > 0) {
        buf_append(runs, &run, sizeof run);
    }
}

/* Returns the number of elements before the key, and sets the number of those up to it. */
static uint64_t rank_of(const struct document *document, struct slice key, uint64_t *ret_end)
{
    struct elements_place place;
    const bool exists = elements_find(&document->collection.elements, key, &place);
    const uint64_t rank = elements_rank(&document->collection.elements, &place);
    *ret_end = rank + exists;
    return rank;
}

static void list_child_runs(struct versions *versions, uint64_t id, struct buf *runs)
{
    const uint64_t old_base = container_rank(&versions->before, id);
    const uint64_t new_base = container_rank(&versions->after, id);
    uint64_t old_rank = old_base;
    uint64_t new_rank = new_base;
    for (struct touched *entry = first_touched(versions, id, 0); entry != NULL;
         entry = next_touched(versions, entry)) {
        uint8_t room[CHILD_KEY_SIZE];
        const struct slice key = child_key(id, entry->position, room);
        struct shared_run run = {old_rank - old_base, new_rank - new_base, 0};
        (void)rank_of(&versions->before, key, &old_rank);
        run.count = rank_of(&versions->after, key, &new_rank) - new_base - run.after;
        add_run(runs, run);
        pause_point(PAUSE_COMPARE);
    }
    const uint64_t length = container_count(&versions->after, id, new_base);
    add_run(runs, (struct shared_run){old_rank - old_base, new_rank - new_base,
                                      new_base + length - new_rank});
}

struct subtree {
    struct link link;
    uint64_t first; /* the index of its first value */
};

/* Appends the largest subtrees that are not touched. */
static void list_subtrees(const struct versions *versions, struct document *document, uint64_t id,
                          struct subtree tree, struct buf *out)
{
    if (find_touched(versions, id, tree.link.number) == NULL) {
        buf_append(out, &tree, sizeof tree);
        return;
    }
    const struct slice node = chunks_node(document, id, tree.link.number);
    pause_point(PAUSE_COMPARE);
    for (size_t i = 0; node_is_branch(node) && i < node.size / PACKED_LINK_SIZE; i++) {
        tree.link = link_at(node, i);
        list_subtrees(versions, document, id, tree, out);
        tree.first += tree.link.count;
    }
}

static void list_chunk_runs(struct versions *versions, const uint8_t *array, struct buf *runs)
{
    const struct subtree root = {.link = {ROOT_NODE, container_length(&versions->after, array)}};
    struct buf lists[2] = {0};
    list_subtrees(versions, &versions->before, container_id(array), root, &lists[0]);
    list_subtrees(versions, &versions->after, container_id(array), root, &lists[1]);
    const struct subtree *old = (void *)lists[0].data;
    const struct subtree *new = (void *)lists[1].data;
    for (size_t i = 0; i < least(lists[0].size, lists[1].size) / sizeof *old; i++) {
        if (old[i].link.number == new[i].link.number) {
            add_run(runs, (struct shared_run){old[i].first, new[i].first, new[i].link.count});
        }
    }
    buf_done(&lists[0]);
    buf_done(&lists[1]);
}

void versions_list_runs(struct versions *versions, const uint8_t *before, const uint8_t *after,
                        struct buf *runs)
{
    if (!versions->is_known || !packed_is_large(after) ||
        !slice_equal(packed_bytes(before), packed_bytes(after))) {
        return;
    }
    if (*after == PACKED_CHUNKED_ARRAY) {
        list_chunk_runs(versions, after, runs);
    } else {
        list_child_runs(versions, container_id(after), runs);
    }
}

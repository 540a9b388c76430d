/*
 * Changes the tree of elements. elements_node.h describes its nodes.
 *
 * A write first copies those nodes on the path to the leaf that have more than one reference. Then
 * it changes the leaf in place:
 *
 *     insert    leaf is full ──► several leaves take its place; a parent without room for them is
 *                                replaced by two, and so on up to the root
 *     remove    leaf is nearly empty ──► merges with a neighbour if both fit into three quarters of
 *                                        a leaf; then the same for its parent
 *
 * An element at either end of a full tree gets a new leaf. So a list or stream that only grows at
 * its ends fills its leaves. So do ascending runs anywhere in the tree: see fill_previous.
 */
#include "base/assert.h"
#include "base/pause.h"
#include "store/tree/elements.h"
#include "store/tree/elements_node.h"
#include "store/tree/item_record.h"
#include "store/tree/large_element.h"

enum {
    LARGE_SIZE = RUN_SIZE_MAX / 2, /* An element of more bytes gets a leaf of its own. */
    PARTS_MAX = 3,                 /* nodes that take the place of one */
};

/* ---- the path ---- */

void elements_set_node(struct elements *elements, struct elements_place *path, unsigned depth,
                       struct elements_node *node)
{
    path->nodes[depth] = node;
    if (depth == 0) {
        elements->root = node;
    } else {
        inner_of(path->nodes[depth - 1])->children[path->slots[depth - 1]] = node;
    }
}

/* An insertion does not change a leaf with one oversized element, so that leaf stays shared. */
static inline void own_path(struct elements *elements, struct elements_place *path,
                            bool is_insertion)
{
    pause_point(PAUSE_ELEMENTS_CHANGE);
    if (elements->root == NULL) {
        elements->count = elements_count(elements);
        elements->root = leaf_new(elements->run, elements->count,
                                  (elements->has_items ? HOLDS_ITEMS : 0) |
                                      (elements->has_expiries ? HOLDS_EXPIRIES : 0));
        elements->memory = elements_node_footprint(elements->root);
        elements->bytes = elements->run.size;
        path->nodes[0] = elements->root;
        return;
    }
    /* A copied node has the same children, which then have one more reference. */
    for (unsigned depth = 0; depth <= path->leaf; depth++) {
        if (path->nodes[depth]->references > 1 &&
            !(is_insertion && depth == path->leaf && path->nodes[depth]->count == 1 &&
              leaf_of(path->nodes[depth])->size > RUN_SIZE_MAX)) {
            elements_set_node(elements, path, depth, elements_node_own(path->nodes[depth]));
        }
    }
}

void elements_own(struct elements *elements, struct elements_place *path)
{
    own_path(elements, path, false);
}

/* Adds to the counts of all nodes above the leaf. */
static void add_count(struct elements *elements, const struct elements_place *path, int64_t number)
{
    for (unsigned depth = 0; depth < path->leaf; depth++) {
        inner_of(path->nodes[depth])->counts[path->slots[depth]] += (uint64_t)number;
    }
    elements->count += (uint64_t)number;
}

/* Notes in the leaf what a new or changed element has. */
static void note_value(const struct elements *elements, struct elements_node *leaf,
                       const struct element *element)
{
    if (elements->has_items) {
        leaf->holds |= record_holds(element->value);
    } else {
        leaf->holds |=
            (element->expires_ms != 0 ? HOLDS_EXPIRIES : 0) | (element->is_large ? HOLDS_LARGE : 0);
    }
}

/* Lets all nodes above the leaf know when their elements expire, since one is about to. */
static void add_earliest(struct elements *elements, struct elements_place *path)
{
    for (unsigned depth = 0; depth < path->leaf; depth++) {
        if (!has_earliest(path->nodes[depth])) {
            elements->memory -= elements_node_footprint(path->nodes[depth]);
            elements_set_node(elements, path, depth, inner_add_earliest(path->nodes[depth]));
            elements->memory += elements_node_footprint(path->nodes[depth]);
        }
    }
}

/* Updates when the first element below each node of the path expires, after its leaf has changed.
 */
static void note_earliest(const struct elements_place *path)
{
    if (path->nodes[path->leaf]->level == 0 &&
        (path->nodes[path->leaf]->holds & HOLDS_EXPIRIES) == 0) {
        return; /* None has been there before, either. */
    }
    for (unsigned depth = path->leaf; depth > 0; depth--) {
        struct elements_inner *parent = inner_of(path->nodes[depth - 1]);
        const unsigned slot = path->slots[depth - 1];
        if (!has_earliest(&parent->node)) {
            return;
        }
        const uint64_t earliest = node_earliest(path->nodes[depth]);
        if (parent->earliest[slot] == earliest) {
            return;
        }
        parent->earliest[slot] = earliest;
    }
}

void elements_free_node(struct elements *elements, struct elements_node *node)
{
    elements->memory -= elements_node_footprint(node);
    elements_node_free(node);
}

/* Replaces bytes of the leaf by uninitialised ones, and returns where these begin. */
static uint8_t *splice(struct elements *elements, struct elements_place *path, size_t offset,
                       size_t old_size, size_t new_size)
{
    struct elements_node *leaf = path->nodes[path->leaf];
    if (old_size == new_size) {
        return leaf_of(leaf)->bytes + offset;
    }
    elements->memory -= elements_node_footprint(leaf);
    leaf = leaf_splice(leaf, offset, old_size, new_size);
    elements->memory += elements_node_footprint(leaf);
    elements_set_node(elements, path, path->leaf, leaf);
    return leaf_of(leaf)->bytes + offset;
}

/* ---- inserting ---- */

/* Nodes that take the place of one. */
struct parts {
    struct elements_node *nodes[PARTS_MAX];
    size_t count;
};

static void add_part(struct elements *elements, struct parts *parts, struct elements_node *node)
{
    elements->memory += elements_node_footprint(node);
    parts->nodes[parts->count++] = node;
}

/* Replaces a full inner node by two, with its children and the new ones. `path` tells which child
 * the new ones replace. A node at the end of its level is split unevenly, since more will follow.
 */
static void split_inner(struct elements *elements, const struct elements_place *path,
                        unsigned depth, struct parts *parts)
{
    struct elements_inner *old = inner_of(path->nodes[depth]);
    struct elements_node *children[INNER_SLOTS + PARTS_MAX];
    const size_t slot = path->slots[depth];
    const size_t behind = old->node.count - slot - 1;
    memcpy(children, old->children, slot * sizeof children[0]);
    memcpy(&children[slot], parts->nodes, parts->count * sizeof children[0]);
    memcpy(&children[slot + parts->count], &old->children[slot + 1], behind * sizeof children[0]);
    const size_t count = slot + parts->count + behind;
    const size_t few = elements->is_sorted ? count / 4 : PARTS_MAX; /* Lists grow at the ends. */
    const size_t left = slot == 0 ? few : behind == 0 ? count - few : count / 2;
    parts->count = 0;
    const unsigned level = old->node.level;
    elements_free_node(elements, &old->node);
    add_part(elements, parts, inner_new(level, children, left, elements->is_sorted));
    add_part(elements, parts, inner_new(level, &children[left], count - left, elements->is_sorted));
}

/* Puts the parts in place of the leaf, and splits the nodes above it as far as necessary. */
static void replace_leaf(struct elements *elements, struct elements_place *path,
                         struct parts *parts)
{
    CHECK(parts->count > 0);
    for (unsigned depth = path->leaf; depth > 0; depth--) {
        struct elements_inner *parent = inner_of(path->nodes[depth - 1]);
        if (parent->node.count + parts->count - 1 <= INNER_SLOTS) {
            inner_replace(parent, path->slots[depth - 1], parts->nodes, parts->count,
                          elements->is_sorted);
            path->leaf = (uint16_t)(depth - 1); /* the node whose children have changed */
            note_earliest(path);
            for (depth--; depth > 0; depth--) {
                parent = inner_of(path->nodes[depth - 1]);
                parent->counts[path->slots[depth - 1]] = node_elements(path->nodes[depth]);
            }
            return;
        }
        split_inner(elements, path, depth - 1, parts);
    }
    const unsigned level = parts->nodes[0]->level + 1u;
    elements->root = inner_new(level, parts->nodes, parts->count, elements->is_sorted);
    elements->memory += elements_node_footprint(elements->root);
}

/* Adds a leaf with the bytes from `from` to `to`, unless there are none. */
static void add_leaf(struct elements *elements, struct parts *parts, const uint8_t *from,
                     const uint8_t *to, unsigned holds)
{
    if (from < to) {
        const struct slice bytes = slice_of(from, (size_t)(to - from));
        struct elements_node *leaf = leaf_new(bytes, run_count(bytes, elements->has_values), holds);
        leaf_set_waypoints(leaf, elements->has_values);
        add_part(elements, parts, leaf);
    }
}

/* Returns where to cut a sequence of elements so that both parts fit a leaf, and are about equally
 * large. */
static const uint8_t *middle_of(const uint8_t *from, const uint8_t *end, bool has_values)
{
    const uint8_t *at = from;
    const uint8_t *next = from;
    struct element element;
    while (next - from < (end - from + 1) / 2) {
        at = next;
        next = element_read(at, has_values, &element);
    }
    /* The element from `at` to `next` is in the middle. */
    const bool is_left = at == from || next - from < end - at;
    return is_left ? next : at;
}

/* Whether the place is at the left (or right) end of the whole tree. */
static bool is_at_edge(const struct elements_place *place, bool is_left)
{
    for (unsigned depth = 0; depth < place->leaf; depth++) {
        const unsigned edge = is_left ? 0 : place->nodes[depth]->count - 1u;
        if (place->slots[depth] != edge) {
            return false;
        }
    }
    return is_left ? place->offset == 0 : place->offset == leaf_of(place->nodes[place->leaf])->size;
}

/* Returns a leaf with one element. */
static struct elements_node *leaf_of_element(const struct elements *elements,
                                             const struct element *element)
{
    struct elements_node *leaf =
        leaf_new(slice_of(NULL, 0), 1, elements->has_items ? HOLDS_ITEMS : 0);
    leaf = leaf_splice(leaf, 0, 0, element_size(element, elements->has_values));
    (void)element_write(leaf_of(leaf)->bytes, element, elements->has_values);
    note_value(elements, leaf, element);
    return leaf;
}

/* Gives the new element a leaf of its own, before or behind the full one, or between its parts. */
static void insert_leaf(struct elements *elements, struct elements_place *path,
                        const struct element *element)
{
    struct elements_node *node = path->nodes[path->leaf];
    const struct elements_leaf *leaf = leaf_of(node);
    const uint8_t *place = leaf->bytes + path->offset;
    struct elements_node *alone = leaf_of_element(elements, element);
    struct parts parts = {.count = 0};
    const bool is_first = path->offset == 0;
    if (is_first || path->offset == leaf->size) {
        elements->memory += elements_node_footprint(alone);
        parts =
            (struct parts){.nodes = {is_first ? alone : node, is_first ? node : alone}, .count = 2};
    } else {
        add_leaf(elements, &parts, leaf->bytes, place, node->holds);
        add_part(elements, &parts, alone);
        add_leaf(elements, &parts, place, leaf->bytes + leaf->size, node->holds);
        elements_free_node(elements, node);
    }
    replace_leaf(elements, path, &parts);
}

/*
 * Moves the first of these elements to the previous leaf, if the last split has left that half
 * empty. An ascending run within the tree would otherwise leave every leaf so. Returns the rest.
 * The path then leads to that leaf, and the one that it led to has left the tree.
 */
static const uint8_t *fill_previous(struct elements *elements, struct elements_place *path,
                                    struct slice bytes, struct parts *parts)
{
    const unsigned depth = path->leaf;
    if (depth == 0 || path->slots[depth - 1] == 0 || path->offset < bytes.size / 2) {
        return bytes.data;
    }
    struct elements_inner *parent = inner_of(path->nodes[depth - 1]);
    struct elements_node *previous = parent->children[path->slots[depth - 1] - 1];
    const size_t before = leaf_of(previous)->size;
    const uint8_t *cut = bytes.data;
    for (const uint8_t *next; before + (size_t)(cut - bytes.data) < RUN_SIZE_MAX; cut = next) {
        next = element_skip(cut, 1, elements->has_values);
        if (before + (size_t)(next - bytes.data) > RUN_SIZE_MAX) {
            break;
        }
    }
    const struct slice moved = slice_of(bytes.data, (size_t)(cut - bytes.data));
    if (moved.size < RUN_SIZE_MAX / 3 || bytes.size - moved.size > RUN_SIZE_MAX) {
        return bytes.data;
    }
    elements->memory -= elements_node_footprint(previous);
    previous = elements_node_own(previous);
    previous->count = (uint16_t)(previous->count + run_count(moved, elements->has_values));
    previous = leaf_splice(previous, before, 0, moved.size);
    memcpy(leaf_of(previous)->bytes + before, moved.data, moved.size);
    previous->holds |= path->nodes[depth]->holds;
    leaf_set_waypoints(previous, elements->has_values);
    add_part(elements, parts, previous);
    inner_remove(parent, path->slots[depth - 1]--);
    return cut;
}

/* Distributes the elements of a full leaf and the new one to two leaves. */
static void split_leaf(struct elements *elements, struct elements_place *path,
                       const struct element *element)
{
    struct elements_node *node = path->nodes[path->leaf];
    const struct elements_leaf *leaf = leaf_of(node);
    uint8_t bytes[RUN_SIZE_MAX + LARGE_SIZE];
    memcpy(bytes, leaf->bytes, path->offset);
    uint8_t *behind = element_write(bytes + path->offset, element, elements->has_values);
    memcpy(behind, leaf->bytes + path->offset, leaf->size - path->offset);
    const uint8_t *end = behind + (leaf->size - path->offset);
    struct parts parts = {.count = 0};
    note_value(elements, node, element);
    const uint8_t *middle =
        fill_previous(elements, path, slice_of(bytes, (size_t)(end - bytes)), &parts);
    if (parts.count == 0) {
        middle = middle_of(bytes, end, elements->has_values);
        add_leaf(elements, &parts, bytes, middle, node->holds);
    }
    add_leaf(elements, &parts, middle, end, node->holds);
    elements_free_node(elements, node);
    replace_leaf(elements, path, &parts);
}

static bool fits_wide_leaf(const struct elements_place *place, size_t size)
{
    const struct elements_leaf *leaf = leaf_of(place->nodes[place->leaf]);
    return place->leaf == 0 && leaf->node.count < WIDE_LEAF_COUNT_MAX &&
           leaf->size + size <= WIDE_LEAF_SIZE_MAX;
}

static void insert(struct elements *elements, struct elements_place *place,
                   const struct element *element, bool may_widen)
{
    pause_point(element->key.size + element->value.size); /* to hash it, and for page faults */
    own_path(elements, place, true);
    if (element->expires_ms != 0) {
        add_earliest(elements, place);
    }
    elements_digest_insert(elements, place, element);
    if (element->is_large) {
        large_element_add(elements, elements->has_values ? element->value : element->key);
    }
    struct elements_node *leaf = place->nodes[place->leaf];
    const size_t size = element_size(element, elements->has_values);
    elements->bytes += size;
    if (leaf->count > 0 && leaf_of(leaf)->size + size > RUN_SIZE_MAX) {
        if (!may_widen || !fits_wide_leaf(place, size)) {
            const bool is_alone = size > LARGE_SIZE || leaf_of(leaf)->size > RUN_SIZE_MAX ||
                                  is_at_edge(place, true) || is_at_edge(place, false);
            elements->count++;
            (is_alone ? insert_leaf : split_leaf)(elements, place, element);
            return;
        }
        elements_own(elements, place);
    }
    place->nodes[place->leaf]->count++;
    uint8_t *at = splice(elements, place, place->offset, 0, size);
    (void)element_write(at, element, elements->has_values);
    leaf_shift_waypoints(place, elements->has_values, (int64_t)size, 1);
    note_value(elements, place->nodes[place->leaf], element);
    add_count(elements, place, 1);
    note_earliest(place);
}

void elements_insert(struct elements *elements, struct elements_place *place,
                     const struct element *element)
{
    insert(elements, place, element, false);
}

void elements_insert_wide(struct elements *elements, struct elements_place *place,
                          const struct element *element)
{
    insert(elements, place, element, true);
}

void elements_append(struct elements *elements, const struct element *element)
{
    struct elements_place place;
    elements_seek(elements, elements_count(elements), &place);
    insert(elements, &place, element, false);
}

void elements_fill_last_leaf(struct elements *elements, struct reader *strings)
{
    CHECK(elements->root != NULL && !elements->is_sorted && !elements->has_values);
    struct elements_place place;
    elements_seek(elements, elements->count, &place);
    uint8_t run[RUN_SIZE_MAX];
    size_t size = 0;
    uint16_t count = 0;
    for (struct reader ahead = *strings; ahead.left > 0; *strings = ahead, count++) {
        const struct element element = {.key = reader_sized(&ahead)};
        if (place.offset + size + element_size(&element, false) > RUN_SIZE_MAX) {
            break;
        }
        size = (size_t)(element_write(run + size, &element, false) - run);
    }
    if (count == 0) {
        return;
    }
    pause_point(size + (size_t)count * PAUSE_COMPARE);
    elements_own(elements, &place);
    elements_digest_append(elements, slice_of(run, size));
    place.nodes[place.leaf]->count += count;
    memcpy(splice(elements, &place, place.offset, 0, size), run, size);
    elements->bytes += size;
    leaf_set_waypoints(place.nodes[place.leaf], false);
    add_count(elements, &place, count);
}

void elements_append_leaf(struct elements *elements, struct slice bytes, size_t count,
                          unsigned holds)
{
    struct elements_node *leaf = leaf_new(bytes, count, holds);
    leaf_set_waypoints(leaf, elements->has_values);
    elements->memory += elements_node_footprint(leaf);
    if (elements->root == NULL) {
        elements->root = leaf;
    } else {
        struct elements_place place;
        elements_seek(elements, elements->count, &place);
        struct parts parts = {.nodes = {place.nodes[place.leaf], leaf}, .count = 2};
        replace_leaf(elements, &place, &parts);
    }
    elements->count += count;
    elements->bytes += bytes.size;
}

/* ---- removing ---- */

/* Removes elements from the place on, at most `count` and those of one leaf. Returns how many. */
static uint64_t remove_from_leaf(struct elements *elements, struct elements_place *place,
                                 uint64_t count)
{
    elements_own(elements, place);
    const struct slice bytes = elements_leaf_bytes(elements, place);
    const uint8_t *end = bytes.data + place->offset;
    uint16_t removed = 0;
    for (; removed < count && end < slice_end(bytes); removed++) {
        struct element element;
        end = element_read(end, elements->has_values, &element);
    }
    CHECK(removed > 0);
    elements_digest_remove(elements, place, removed);
    const size_t size = (size_t)(end - bytes.data) - place->offset;
    if ((place->nodes[place->leaf]->holds & HOLDS_LARGE) != 0) {
        large_elements_remove(elements, slice_of(bytes.data + place->offset, size));
    }
    place->nodes[place->leaf]->count = (uint16_t)(place->nodes[place->leaf]->count - removed);
    (void)splice(elements, place, place->offset, size, 0);
    elements->bytes -= size;
    leaf_shift_waypoints(place, elements->has_values, -(int64_t)size, -(int64_t)removed);
    add_count(elements, place, -(int64_t)removed);
    note_earliest(place);
    elements_tidy_path(elements, place);
    return removed;
}

void elements_remove(struct elements *elements, struct elements_place *place)
{
    (void)remove_from_leaf(elements, place, 1);
}

void elements_remove_range(struct elements *elements, uint64_t first, uint64_t count)
{
    while (count > 0) {
        struct elements_place place;
        elements_seek(elements, first, &place);
        count -= remove_from_leaf(elements, &place, count);
    }
}

/* Removes the element and inserts it with its new value, since its leaf is full. */
static void insert_again(struct elements *elements, struct elements_place *place,
                         const struct element *element)
{
    const uint64_t rank = elements_rank(elements, place);
    struct buf key = {0};
    buf_append_slice(&key, element->key);
    elements_remove(elements, place);
    if (elements->is_sorted) {
        (void)elements_find(elements, buf_slice(&key), place); /* The heads need this place. */
    } else {
        elements_seek(elements, rank, place);
    }
    elements_insert(elements, place,
                    &(struct element){.key = buf_slice(&key),
                                      .value = element->value,
                                      .expires_ms = element->expires_ms,
                                      .is_large = element->is_large});
    buf_done(&key);
}

void elements_set_value_until(struct elements *elements, struct elements_place *place,
                              struct element_value value, uint64_t expires_ms)
{
    elements_own(elements, place);
    if (expires_ms != 0) {
        add_earliest(elements, place);
    }
    const struct slice bytes = elements_leaf_bytes(elements, place);
    const uint8_t *at = bytes.data + place->offset;
    struct element before;
    const size_t old_size = (size_t)(element_read(at, elements->has_values, &before) - at);
    const struct element after = {.key = elements->has_values ? before.key : value.bytes,
                                  .value = value.bytes, /* unused in a list */
                                  .expires_ms = expires_ms,
                                  .is_large = value.is_large};
    const size_t size = element_size(&after, elements->has_values);
    const size_t size_max = bytes.size > RUN_SIZE_MAX ? WIDE_LEAF_SIZE_MAX : RUN_SIZE_MAX;
    if (bytes.size - old_size + size > size_max && place->nodes[place->leaf]->count > 1) {
        insert_again(elements, place, &after);
        return;
    }
    elements_digest_exchange(elements, place, &before, &after);
    elements->bytes += size - old_size;
    if (after.is_large) {
        large_element_add(elements, value.bytes);
    }
    if (before.is_large) {
        large_elements_remove(elements, slice_of(at, old_size));
    }
    /* Only the last part of the element changes: the value, or in a list the whole element. */
    const size_t last_size = element_last_size(&after, elements->has_values);
    const size_t kept = size - last_size;
    uint8_t *part = splice(elements, place, place->offset + kept, old_size - kept, last_size);
    (void)element_write_last(part, &after, elements->has_values);
    leaf_shift_waypoints(place, elements->has_values, (int64_t)size - (int64_t)old_size, 0);
    note_value(elements, place->nodes[place->leaf], &after);
    note_earliest(place);
}

/* ---- by key ---- */

bool elements_put(struct elements *elements, struct slice key, struct slice value)
{
    struct elements_place place;
    const bool exists = elements_find(elements, key, &place);
    if (exists) {
        elements_set_value(elements, &place, value);
    } else {
        elements_insert(elements, &place, &(struct element){.key = key, .value = value});
    }
    return !exists;
}

bool elements_delete(struct elements *elements, struct slice key)
{
    struct elements_place place;
    const bool exists = elements_find(elements, key, &place);
    if (exists) {
        elements_remove(elements, &place);
    }
    return exists;
}

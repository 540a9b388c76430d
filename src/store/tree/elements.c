/*
 * Reads the tree of elements, and frees it. elements_node.h describes its nodes, elements_write.c
 * changes it.
 */
#include "store/tree/elements.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/pause.h"
#include "store/tree/elements_search.h"
#include "store/tree/item_record.h"
#include "store/tree/large_element.h"

#include <stdlib.h>

/* Bytes. On a processor with another size, only prefetching gets less exact. */
enum { CACHE_LINE = 64 };

struct slice elements_leaf_bytes(const struct elements *elements,
                                 const struct elements_place *place)
{
    if (elements->root == NULL) {
        return elements->run;
    }
    const struct elements_leaf *leaf = leaf_of(place->nodes[place->leaf]);
    return slice_of(leaf->bytes, leaf->size);
}

uint64_t run_count(struct slice run, bool has_values)
{
    uint64_t count = 0;
    struct element element;
    for (const uint8_t *at = run.data; at < slice_end(run); count++) {
        at = element_read(at, has_values, &element);
    }
    return count;
}

uint64_t elements_count(const struct elements *elements)
{
    return elements->root == NULL ? run_count(elements->run, elements->has_values)
                                  : elements->count;
}

/* Goes down to a leaf, and returns its depth. */
static void enter_leaf(struct elements_place *place, unsigned depth, struct elements_node *leaf)
{
    place->nodes[depth] = leaf;
    place->leaf = (uint16_t)depth;
    place->index = 0;
    place->offset = 0;
}

bool elements_find(const struct elements *elements, struct slice key,
                   struct elements_place *ret_place)
{
    pause_point(PAUSE_ELEMENTS_SEARCH + key.size);
    struct elements_node *node = elements->root;
    unsigned depth = 0;
    for (; node != NULL && node->level > 0; depth++) {
        ret_place->nodes[depth] = node;
        const size_t slot = inner_search(inner_of(node), key);
        ret_place->slots[depth] = (uint16_t)slot;
        node = inner_of(node)->children[slot];
    }
    enter_leaf(ret_place, depth, node);
    const struct slice bytes = elements_leaf_bytes(elements, ret_place);
    const uint8_t *at = bytes.data;
    const bool has_values = elements->has_values;
    uint16_t index = 0;
    int order = -1;
    for (; at < slice_end(bytes); index++) {
        struct element element;
        const uint8_t *next = element_read(at, has_values, &element);
        order = compare_keys(element.key, key);
        if (order >= 0) {
            break;
        }
        at = next;
    }
    ret_place->index = index;
    ret_place->offset = (uint32_t)(at - bytes.data);
    return order == 0;
}

/* Loads the heads or the counts of an inner node, or the first half of a leaf. */
static void prefetch_node(const void *from)
{
#pragma GCC unroll 16
    for (size_t at = 0; at < offsetof(struct elements_inner, counts); at += CACHE_LINE) {
        __builtin_prefetch((const char *)from + at);
    }
}

void elements_prefetch(const struct elements *elements, const struct slice keys[], size_t count)
{
    CHECK(count <= PREFETCH_MAX);
    const struct elements_node *nodes[PREFETCH_MAX];
    struct elements_node *const *children[PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        nodes[i] = elements->root;
    }
    for (unsigned level = elements->root == NULL ? 0 : elements->root->level; level > 0; level--) {
        for (size_t i = 0; i < count; i++) {
            const struct elements_inner *inner = inner_of(nodes[i]);
            children[i] = &inner->children[inner_guess(inner, keys[i])];
            __builtin_prefetch(children[i]);
        }
        for (size_t i = 0; i < count; i++) {
            nodes[i] = *children[i];
            prefetch_node(nodes[i]);
        }
    }
}

/* Returns the child that has the element with this rank, and the rank of its first element. Counts
 * from the nearer end of the node, which has `count` elements below it: lists mostly need an end.
 */
static unsigned child_with_rank(const struct elements_inner *inner, uint64_t count, uint64_t rank,
                                uint64_t *ret_first)
{
    unsigned slot = 0;
    uint64_t first = 0;
    if (rank < count / 2) {
        for (; rank >= first + inner->counts[slot]; slot++) {
            first += inner->counts[slot];
        }
    } else {
        slot = inner->node.count - 1u;
        for (first = count - inner->counts[slot]; rank < first; first -= inner->counts[slot]) {
            slot--;
        }
    }
    *ret_first = first;
    return slot;
}

void elements_seek(const struct elements *elements, uint64_t rank, struct elements_place *ret_place)
{
    pause_point(PAUSE_ELEMENTS_SEARCH);
    struct elements_node *node = elements->root;
    uint64_t count = elements->count;
    unsigned depth = 0;
    for (; node != NULL && node->level > 0; depth++) {
        const struct elements_inner *inner = inner_of(node);
        uint64_t first = 0;
        const unsigned slot = child_with_rank(inner, count, rank, &first);
        rank -= first;
        count = inner->counts[slot];
        ret_place->nodes[depth] = node;
        ret_place->slots[depth] = (uint16_t)slot;
        node = inner->children[slot];
    }
    enter_leaf(ret_place, depth, node);
    const struct slice bytes = elements_leaf_bytes(elements, ret_place);
    const uint8_t *at = element_skip(bytes.data, rank, elements->has_values);
    CHECK(at <= slice_end(bytes));
    ret_place->index = (uint16_t)rank;
    ret_place->offset = (uint32_t)(at - bytes.data);
}

void elements_prefetch_ranks(const struct elements *elements, const uint64_t ranks[], size_t count)
{
    CHECK(count <= PREFETCH_MAX);
    struct {
        struct elements_node *const *node;
        uint64_t count; /* of the elements below the node */
        uint64_t rank;  /* among these */
    } paths[PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        paths[i].node = &elements->root;
        paths[i].count = elements->count;
        paths[i].rank = ranks[i];
    }
    for (unsigned level = elements->root == NULL ? 0 : elements->root->level; level > 0; level--) {
        for (size_t i = 0; i < count; i++) {
            const struct elements_inner *inner = inner_of(*paths[i].node);
            uint64_t first;
            const unsigned slot = child_with_rank(inner, paths[i].count, paths[i].rank, &first);
            paths[i].node = &inner->children[slot];
            paths[i].count = inner->counts[slot];
            paths[i].rank -= first;
            __builtin_prefetch(paths[i].node);
        }
        for (size_t i = 0; i < count; i++) {
            const struct elements_node *node = *paths[i].node;
            __builtin_prefetch(node);
            prefetch_node(level > 1 ? (const void *)inner_of(node)->counts : node);
        }
    }
}

/* Returns how many elements are below the children before this one. Counts from the nearer end, as
 * child_with_rank does. */
static uint64_t count_before(const struct elements_inner *inner, uint64_t count, unsigned slot)
{
    uint64_t before = 0;
    if (slot < inner->node.count / 2) {
        for (unsigned i = 0; i < slot; i++) {
            before += inner->counts[i];
        }
        return before;
    }
    before = count;
    for (unsigned i = slot; i < inner->node.count; i++) {
        before -= inner->counts[i];
    }
    return before;
}

uint64_t elements_rank(const struct elements *elements, const struct elements_place *place)
{
    uint64_t rank = place->index;
    uint64_t count = elements->count;
    for (unsigned depth = 0; elements->root != NULL && depth < place->leaf; depth++) {
        const struct elements_inner *inner = inner_of(place->nodes[depth]);
        rank += count_before(inner, count, place->slots[depth]);
        count = inner->counts[place->slots[depth]];
    }
    return rank;
}

bool elements_next_leaf(struct elements_place *place)
{
    pause_point(PAUSE_ELEMENTS_LEAF);
    unsigned depth = place->leaf;
    do {
        if (depth == 0) {
            return false;
        }
        depth--;
    } while (place->slots[depth] + 1u == place->nodes[depth]->count);
    place->slots[depth]++;
    struct elements_node *node = inner_of(place->nodes[depth])->children[place->slots[depth]];
    for (depth++; node->level > 0; depth++) {
        place->nodes[depth] = node;
        place->slots[depth] = 0;
        node = inner_of(node)->children[0];
    }
    pause_point(leaf_of(node)->size / PAUSE_COPIED_BYTES); /* One element may be very long. */
    enter_leaf(place, depth, node);
    return true;
}

/* Returns the end of the element at the place, or NULL behind the last one. */
static inline const uint8_t *read_at(const struct elements *elements, struct elements_place *place,
                                     struct element *ret_element)
{
    struct slice bytes = elements_leaf_bytes(elements, place);
    if (place->offset == bytes.size) {
        if (elements->root == NULL || !elements_next_leaf(place)) {
            return NULL;
        }
        bytes = elements_leaf_bytes(elements, place);
    }
    return element_read(bytes.data + place->offset, elements->has_values, ret_element);
}

bool elements_at(const struct elements *elements, struct elements_place *place,
                 struct element *ret_element)
{
    return read_at(elements, place, ret_element) != NULL;
}

struct element elements_nth(const struct elements *elements, uint64_t rank)
{
    struct elements_place place;
    struct element element;
    elements_seek(elements, rank, &place);
    CHECK(elements_next(elements, &place, &element));
    return element;
}

bool elements_next(const struct elements *elements, struct elements_place *place,
                   struct element *ret_element)
{
    const uint8_t *end = read_at(elements, place, ret_element);
    if (end != NULL) {
        place->offset = (uint32_t)(end - elements_leaf_bytes(elements, place).data);
        place->index++;
    }
    return end != NULL;
}

bool elements_get(const struct elements *elements, struct slice key, struct slice *ret_value)
{
    struct elements_place place;
    struct element element;
    if (!elements_find(elements, key, &place) || !elements_next(elements, &place, &element)) {
        return false;
    }
    *ret_value = element.value;
    return true;
}

/* ---- expiry ---- */

uint64_t elements_earliest(const struct elements *elements)
{
    if (elements->root != NULL) {
        return node_earliest(elements->root);
    }
    return elements->has_expiries
               ? run_earliest(elements->run, elements->has_values, elements->has_items)
               : UINT64_MAX;
}

bool elements_first_to_expire(const struct elements *elements, struct elements_place *ret_place)
{
    const uint64_t earliest = elements_earliest(elements);
    struct elements_node *node = elements->root;
    unsigned depth = 0;
    if (earliest == UINT64_MAX) {
        return false;
    }
    for (; node != NULL && node->level > 0; depth++) {
        const struct elements_inner *inner = inner_of(node);
        uint16_t slot = 0;
        while (inner->earliest[slot] != earliest) {
            slot++;
            CHECK(slot < node->count);
        }
        ret_place->nodes[depth] = node;
        ret_place->slots[depth] = slot;
        node = inner->children[slot];
    }
    enter_leaf(ret_place, depth, node);
    struct element element;
    while (elements_at(elements, ret_place, &element) &&
           element_expiry(&element, elements->has_items) != earliest) {
        (void)elements_next(elements, ret_place, &element);
    }
    return true;
}

/* Moves to the beginning of the next leaf in which an element expires. */
static bool next_expiring_leaf(struct elements_place *place)
{
    unsigned depth = place->leaf;
    struct elements_node *node = NULL;
    while (node == NULL || node->level > 0) {
        if (node != NULL) {
            place->nodes[depth] = node;
        } else if (depth-- == 0) {
            return false;
        }
        const struct elements_inner *inner = inner_of(place->nodes[depth]);
        uint16_t slot = node != NULL ? 0 : (uint16_t)(place->slots[depth] + 1);
        while (slot < inner->node.count && inner->earliest[slot] == UINT64_MAX) {
            slot++;
        }
        place->slots[depth] = slot;
        node = slot < inner->node.count ? inner->children[slot] : NULL;
        depth += node != NULL;
    }
    enter_leaf(place, depth, node);
    return true;
}

bool elements_skip_to_expiring(const struct elements *elements, struct elements_place *place)
{
    CHECK(elements->has_items);
    do {
        const struct slice bytes = elements_leaf_bytes(elements, place);
        for (; place->offset < bytes.size; place->index++) {
            struct element element;
            const uint8_t *end = element_read(bytes.data + place->offset, true, &element);
            if (element_expiry(&element, true) != UINT64_MAX) {
                return true;
            }
            place->offset = (uint32_t)(end - bytes.data);
        }
    } while (next_expiring_leaf(place));
    return false;
}

/* ---- walking in either direction ---- */

void elements_walk_begin(const struct elements *elements, uint64_t rank, bool is_backward,
                         struct elements_walk *ret_walk)
{
    ret_walk->elements = elements;
    ret_walk->is_backward = is_backward;
    ret_walk->before = rank;
    ret_walk->ahead_count = 0;
    ret_walk->ahead_left = 0;
    if (!is_backward) {
        elements_seek(elements, rank, &ret_walk->place);
    }
}

/* Reads the next batch of a backward walk. Batches start with one element and grow, because many
 * callers need only one. */
static void read_ahead(struct elements_walk *walk)
{
    size_t count = walk->ahead_count == 0 ? 1 : 4 * walk->ahead_count;
    count = count > WALK_AHEAD_MAX ? WALK_AHEAD_MAX : count;
    count = count > walk->before ? (size_t)walk->before : count;
    walk->before -= count;
    walk->ahead_count = count;
    walk->ahead_left = count;
    struct elements_place place;
    elements_seek(walk->elements, walk->before, &place);
    for (size_t i = 0; i < count; i++) {
        CHECK(elements_next(walk->elements, &place, &walk->ahead[i]));
    }
}

bool elements_walk_next(struct elements_walk *walk, struct element *ret_element)
{
    if (!walk->is_backward) {
        return elements_next(walk->elements, &walk->place, ret_element);
    }
    if (walk->ahead_left == 0) {
        if (walk->before == 0) {
            return false;
        }
        read_ahead(walk);
    }
    *ret_element = walk->ahead[--walk->ahead_left];
    return true;
}

/* ---- runs ---- */

bool elements_as_run(const struct elements *elements, uint8_t room[RUN_SIZE_MAX],
                     struct slice *ret_run)
{
    struct elements_place place;
    size_t size = 0;
    if (elements->root == NULL) {
        *ret_run = elements->run;
        return true;
    }
    if (elements->bytes > RUN_SIZE_MAX) {
        return false; /* That is always so with a large element. */
    }
    for (uint64_t rank = 0; rank < elements->count; rank += place.nodes[place.leaf]->count) {
        elements_seek(elements, rank, &place);
        const struct slice leaf = elements_leaf_bytes(elements, &place);
        CHECK(size + leaf.size <= RUN_SIZE_MAX);
        memcpy(room + size, leaf.data, leaf.size);
        size += leaf.size;
    }
    *ret_run = slice_of(room, size);
    return true;
}

/* Reads a key or value. Only a value may have an expiry. */
static struct slice next_part(struct reader *run, uint64_t *ret_expires_ms)
{
    size_t size = reader_u8(run);
    size = size < LONG_SIZE ? size : reader_u32(run);
    if (ret_expires_ms != NULL && (size & EXPIRES_MARK) != 0) {
        size -= EXPIRES_MARK;
        *ret_expires_ms = reader_u64(run);
        run->failed = run->failed || *ret_expires_ms == 0 || *ret_expires_ms > INT64_MAX;
    }
    return reader_bytes(run, size);
}

bool run_next(struct reader *run, bool has_values, struct element *ret_element)
{
    if (run->left == 0) {
        return false;
    }
    ret_element->key = next_part(run, NULL);
    ret_element->expires_ms = 0;
    ret_element->is_large = false;
    ret_element->value = has_values ? next_part(run, &ret_element->expires_ms) : slice_of(NULL, 0);
    return !run->failed;
}

void run_append(struct buf *run, const struct element *element, bool has_values)
{
    (void)element_write(buf_extend(run, element_size(element, has_values)), element, has_values);
}

/* ---- sharing and freeing ---- */

void elements_share(struct elements_node *root)
{
    if (root != NULL) {
        root->references++;
    }
}

/* Makes room for another node. While this waits for memory, others may free the garbage. */
static void garbage_grow(struct elements_garbage *garbage)
{
    const size_t capacity = garbage->capacity == 0 ? INNER_SLOTS : 2 * garbage->capacity;
    struct elements_node **nodes = memory_grow(NULL, capacity * sizeof nodes[0]);
    if (capacity <= garbage->capacity) {
        free(nodes);
        return;
    }
    if (garbage->count > 0) {
        memcpy(nodes, garbage->nodes, garbage->count * sizeof nodes[0]);
    }
    free(garbage->nodes);
    garbage->nodes = nodes;
    garbage->capacity = capacity;
}

void elements_drop(struct elements_node *root, struct elements_garbage *garbage)
{
    if (root == NULL) {
        return;
    }
    CHECK(root->references > 0);
    root->references--;
    if (root->references > 0) {
        return;
    }
    while (garbage->count == garbage->capacity) {
        garbage_grow(garbage);
    }
    garbage->nodes[garbage->count++] = root;
}

void elements_drop_before(const struct elements_place *place, struct elements_garbage *garbage)
{
    for (unsigned depth = 0; depth < place->leaf && place->nodes[depth]->references == 1; depth++) {
        struct elements_inner *inner = inner_of(place->nodes[depth]);
        for (unsigned slot = 0; slot < place->slots[depth]; slot++) {
            elements_drop(inner->children[slot], garbage);
            inner->children[slot] = NULL;
        }
    }
}

static void free_node(struct elements_node *node, struct elements_garbage *garbage)
{
    for (size_t i = 0; node->level > 0 && i < node->count; i++) {
        elements_drop(inner_of(node)->children[i], garbage);
    }
    if ((node->holds & HOLDS_OUTSIDE) != 0) {
        records_drop(slice_of(leaf_of(node)->bytes, leaf_of(node)->size), garbage);
    } else if ((node->holds & HOLDS_LARGE) != 0) {
        large_elements_drop(slice_of(leaf_of(node)->bytes, leaf_of(node)->size), garbage);
    }
    elements_node_free(node);
}

void elements_drop_eagerly(struct elements_node *root, struct elements_garbage *garbage)
{
    if (root != NULL && root->references == 1) {
        free_node(root, garbage);
    } else {
        elements_drop(root, garbage);
    }
}

bool elements_free_step(struct elements_garbage *garbage, size_t *nodes)
{
    while (garbage->count > 0 && *nodes > 0) {
        free_node(garbage->nodes[--garbage->count], garbage);
        (*nodes)--;
    }
    if (garbage->count > 0) {
        return false;
    }
    free(garbage->nodes);
    *garbage = (struct elements_garbage){0};
    return true;
}

void elements_release(struct elements_node *root)
{
    struct elements_garbage garbage = {0};
    size_t nodes = SIZE_MAX;
    elements_drop_eagerly(root, &garbage);
    (void)elements_free_step(&garbage, &nodes);
}

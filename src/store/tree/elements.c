/* Reads the tree of elements. elements_node.h describes its nodes, elements_write.c changes it. */
#include "store/tree/elements.h"

#include "base/assert.h"
#include "base/pause.h"
#include "base/prefetch.h"
#include "store/tree/elements_search.h"

enum { PREFETCHED_LEAF_SIZE = RUN_SIZE_MAX / 5 * 4 }; /* a bit more than the average */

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

/* Loads the heads or the counts of an inner node. */
static inline void prefetch_node(const void *from)
{
#pragma GCC unroll 16
    for (size_t at = 0; at < offsetof(struct elements_inner, counts); at += CACHE_LINE) {
        PREFETCH((const char *)from + at);
    }
}

/* Loads a fixed number of bytes, because reading the leaf's size would wait for memory. */
static inline void prefetch_leaf(const struct elements_node *node)
{
#pragma GCC unroll 16
    for (size_t at = 0; at < PREFETCHED_LEAF_SIZE; at += CACHE_LINE) {
        PREFETCH((const char *)node + at);
    }
}

static inline void move_to_waypoint(const struct elements_leaf *leaf, size_t number,
                                    struct elements_place *place)
{
    place->offset = leaf_trailer(leaf)->offsets[number];
    place->index = leaf_trailer(leaf)->indexes[number];
}

/* Moves the place to the last waypoint whose key is not greater. */
static inline void search_waypoints(const struct elements_leaf *leaf, struct slice key,
                                    struct elements_place *place)
{
    size_t passed = 0;
#pragma GCC unroll 3
    for (size_t step = (WAYPOINTS + 1) / 2; step > 0; step /= 2) {
        const size_t offset = leaf_trailer(leaf)->offsets[passed + step - 1];
        struct slice found;
        if (offset < leaf->size) {
            (void)element_read_part(leaf->bytes + offset, &found);
            passed += step_if(slice_compare_inline(found, key) <= 0, step);
        }
    }
    if (passed > 0) {
        move_to_waypoint(leaf, passed - 1, place);
    }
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
        const bool is_above_leaves = node->level == 1;
        node = inner_of(node)->children[slot];
        if (is_above_leaves && elements_exceed_cache(elements)) {
            prefetch_leaf(node);
        }
    }
    enter_leaf(ret_place, depth, node);
    if (node != NULL && leaf_has_waypoints(leaf_of(node))) {
        search_waypoints(leaf_of(node), key, ret_place);
    }
    const struct slice bytes = elements_leaf_bytes(elements, ret_place);
    const uint8_t *at = bytes.data + ret_place->offset;
    const bool has_values = elements->has_values;
    uint16_t index = ret_place->index;
    int order = -1;
    for (; at < slice_end(bytes); index++) {
        struct element element;
        const uint8_t *next = element_read(at, has_values, &element);
        order = slice_compare_inline(element.key, key);
        if (order >= 0) {
            break;
        }
        at = next;
    }
    ret_place->index = index;
    ret_place->offset = (uint32_t)(at - bytes.data);
    return order == 0;
}

void elements_prefetch(const struct elements *elements, const struct slice keys[], size_t count)
{
    CHECK(count <= PREFETCH_MAX);
    const struct elements_node *nodes[PREFETCH_MAX];
    struct elements_node *const *children[PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        nodes[i] = elements->root;
    }
    for (unsigned level = elements_exceed_cache(elements) ? elements->root->level : 0; level > 0;
         level--) {
        for (size_t i = 0; i < count; i++) {
            const struct elements_inner *inner = inner_of(nodes[i]);
            /* In upper levels, a long key prefix gives many children the same head, so a guess
             * would pick the wrong child. */
            const size_t slot =
                level > 1 ? inner_search(inner, keys[i]) : inner_guess(inner, keys[i]);
            children[i] = &inner->children[slot];
            PREFETCH(children[i]);
        }
        for (size_t i = 0; i < count; i++) {
            nodes[i] = *children[i];
            if (level > 1) {
                prefetch_node(nodes[i]);
            } else {
                prefetch_leaf(nodes[i]);
            }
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
    if (node != NULL && rank == node->count) {
        ret_place->index = node->count;
        ret_place->offset = (uint32_t)bytes.size;
        return;
    }
    const size_t waypoints = node != NULL && leaf_has_waypoints(leaf_of(node)) ? WAYPOINTS : 0;
    for (size_t i = 0; i < waypoints && leaf_trailer(leaf_of(node))->indexes[i] <= rank; i++) {
        move_to_waypoint(leaf_of(node), i, ret_place);
    }
    const uint8_t *at =
        element_skip(bytes.data + ret_place->offset, rank - ret_place->index, elements->has_values);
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
            PREFETCH(paths[i].node);
        }
        for (size_t i = 0; i < count; i++) {
            const struct elements_node *node = *paths[i].node;
            if (level > 1) {
                PREFETCH(node);
                prefetch_node(inner_of(node)->counts);
            } else {
                prefetch_leaf(node);
            }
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
    const struct elements_inner *parent = inner_of(place->nodes[depth - 1]);
    if (place->slots[depth - 1] + 1u < parent->node.count) { /* The walk probably continues. */
        prefetch_leaf(parent->children[place->slots[depth - 1] + 1]);
    }
    pause_point((size_t)leaf_of(node)->size / PAUSE_COPIED_BYTES); /* An element may be long. */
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

/* Moves the place past its element, which ends at `end`. */
static inline void advance(const struct elements *elements, struct elements_place *place,
                           const uint8_t *end)
{
    place->offset = (uint32_t)(end - elements_leaf_bytes(elements, place).data);
    place->index++;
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
        advance(elements, place, end);
    }
    return end != NULL;
}

bool elements_reach(const struct elements *elements, struct elements_place *place, struct slice key,
                    struct element *ret_element)
{
    enum { STEPS_BEFORE_SEARCH = 16 };
    for (unsigned steps = 0; steps < STEPS_BEFORE_SEARCH; steps++) {
        const uint8_t *end = read_at(elements, place, ret_element);
        if (end == NULL || slice_compare_inline(ret_element->key, key) >= 0) {
            return end != NULL;
        }
        advance(elements, place, end);
    }
    (void)elements_find(elements, key, place);
    return elements_at(elements, place, ret_element);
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

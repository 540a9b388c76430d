/* Packs elements into bytes, searches nodes, and changes single nodes. elements.c decides which
 * elements and children move where. */
#include "store/tree/elements_node.h"

#include "base/assert.h"
#include "store/tree/elements_search.h"
#include "store/tree/item_record.h"
#include "store/tree/large_element.h"
#include "store/tree/tree_memory.h"

STATIC_CHECK(RUN_SIZE_MAX <= UINT16_MAX, "the elements of a leaf can be counted in its header");

/* ---- packed elements ---- */

enum { EXPIRY_SIZE = 8 };

static size_t part_size(size_t size)
{
    return (size < LONG_SIZE ? 1 : 5) + size;
}

static uint8_t *write_part(uint8_t *at, struct slice part)
{
    if (part.size < LONG_SIZE) {
        *at++ = (uint8_t)part.size;
    } else {
        *at = LONG_SIZE;
        put_u32(at + 1, (uint32_t)part.size);
        at += 5;
    }
    slice_copy(at, part);
    return at + part.size;
}

size_t element_last_size(const struct element *element, bool has_values)
{
    const size_t size = has_values ? element->value.size : element->key.size;
    if (element->expires_ms != 0) {
        return 5 + EXPIRY_SIZE + size;
    }
    return element->is_large ? 5 + size : part_size(size);
}

uint8_t *element_write_last(uint8_t *at, const struct element *element, bool has_values)
{
    const struct slice last = has_values ? element->value : element->key;
    if (element->expires_ms == 0 && !element->is_large) {
        return write_part(at, last);
    }
    *at = LONG_SIZE;
    put_u32(at + 1, (uint32_t)last.size | (element->expires_ms != 0 ? EXPIRES_MARK : 0) |
                        (element->is_large ? LARGE_MARK : 0));
    at += 5;
    if (element->expires_ms != 0) {
        put_u64(at, element->expires_ms);
        at += EXPIRY_SIZE;
    }
    slice_copy(at, last);
    return at + last.size;
}

size_t element_size(const struct element *element, bool has_values)
{
    return (has_values ? part_size(element->key.size) : 0) + element_last_size(element, has_values);
}

uint8_t *element_write(uint8_t *at, const struct element *element, bool has_values)
{
    return element_write_last(has_values ? write_part(at, element->key) : at, element, has_values);
}

const uint8_t *element_start(const struct element *element)
{
    const bool has_handle = element->is_large && element->value.data == NULL;
    return element->key.data - (has_handle || element->key.size >= LONG_SIZE ? 5 : 1);
}

bool element_is_large_at(const uint8_t *start)
{
    return part_is_large(start);
}

struct slice element_key_at(const uint8_t *start)
{
    struct slice key;
    (void)element_read_part(start, &key);
    return key;
}

const uint8_t *element_skip(const uint8_t *at, uint64_t count, bool has_values)
{
    for (uint64_t parts = has_values ? 2 * count : count; parts > 0; parts--) {
        size_t size = *at++;
        if (size == LONG_SIZE) {
            const uint32_t marked = get_u32(at);
            size = 4 + (size_t)(marked & ~(EXPIRES_MARK | LARGE_MARK));
            size += (marked & EXPIRES_MARK) != 0 ? EXPIRY_SIZE : 0;
        }
        at += size;
    }
    return at;
}

uint64_t element_expiry(const struct element *element, bool is_item)
{
    if (is_item) {
        return record_expiry(element->value);
    }
    return element->expires_ms == 0 ? UINT64_MAX : element->expires_ms;
}

uint64_t run_earliest(struct slice run, bool has_values, bool has_items)
{
    uint64_t earliest = UINT64_MAX;
    struct element element;
    for (const uint8_t *at = run.data; at < slice_end(run);) {
        at = element_read(at, has_values, &element);
        const uint64_t expiry = element_expiry(&element, has_items);
        earliest = expiry < earliest ? expiry : earliest;
    }
    return earliest;
}

/* ---- leaves ---- */

/* Returns the size of the allocation for a leaf with so many bytes. It grows in steps, so that most
 * writes need no new memory. Together with the allocator's overhead it is a multiple of the step.
 * An oversized leaf rarely gets more elements, so it needs no spare room. */
static size_t leaf_allocation(size_t size, bool has_trailer)
{
    enum { STEP = 64, OVERSIZED_STEP = 16, OVERHEAD = 8 };
    const size_t needed = offsetof(struct elements_leaf, bytes) + size + OVERHEAD +
                          (has_trailer ? sizeof(struct leaf_trailer) : 0);
    const size_t mask = size > RUN_SIZE_MAX ? OVERSIZED_STEP - 1 : STEP - 1;
    return ((needed + mask) & ~mask) - OVERHEAD;
}

static void clear_trailer(struct elements_leaf *leaf)
{
    if (leaf->has_trailer) {
        *leaf_trailer(leaf) = (struct leaf_trailer){0};
    }
}

static bool needs_trailer(size_t size, size_t count)
{
    return count > 2 * WAYPOINTS || size > WIDE_LEAF_SIZE_MAX;
}

static struct elements_leaf *leaf_allocate(size_t size, size_t count, unsigned holds)
{
    CHECK(size <= INT32_MAX);
    const bool has_trailer = needs_trailer(size, count);
    struct elements_leaf *leaf = tree_memory_new(leaf_allocation(size, has_trailer));
    leaf->node =
        (struct elements_node){.references = 1, .count = (uint16_t)count, .holds = (uint8_t)holds};
    leaf->size = size & INT32_MAX;
    leaf->has_trailer = has_trailer;
    clear_trailer(leaf);
    return leaf;
}

struct elements_node *leaf_new(struct slice bytes, size_t count, unsigned holds)
{
    struct elements_leaf *leaf = leaf_allocate(bytes.size, count, holds);
    slice_copy(leaf->bytes, bytes);
    return &leaf->node;
}

/* Copies a leaf into a smaller or larger one instead of using realloc(): so the allocator gets
 * whole leaves back, not many small pieces. */
struct elements_node *leaf_splice(struct elements_node *node, size_t offset, size_t old_size,
                                  size_t new_size)
{
    CHECK(node->references == 1);
    struct elements_leaf *leaf = leaf_of(node);
    const size_t size = leaf->size - old_size + new_size;
    const size_t behind = leaf->size - offset - old_size;
    if (needs_trailer(size, node->count) == leaf->has_trailer &&
        leaf_allocation(size, leaf->has_trailer) == elements_node_size(node)) {
        memmove(leaf->bytes + offset + new_size, leaf->bytes + offset + old_size,
                behind + (leaf->has_trailer ? sizeof(struct leaf_trailer) : 0));
        leaf->size = size & INT32_MAX;
        return node;
    }
    struct elements_leaf *other = leaf_allocate(size, node->count, node->holds);
    memcpy(other->bytes, leaf->bytes, offset);
    memcpy(other->bytes + offset + new_size, leaf->bytes + offset + old_size, behind);
    elements_node_free(node);
    return &other->node;
}

static bool may_have_waypoints(const struct elements_leaf *leaf)
{
    return leaf->has_trailer && leaf->node.count > 2 * WAYPOINTS && leaf->node.count <= UINT8_MAX &&
           leaf->size <= UINT16_MAX;
}

void leaf_set_waypoints(struct elements_node *node, bool has_values)
{
    struct elements_leaf *leaf = leaf_of(node);
    if (!may_have_waypoints(leaf)) {
        clear_trailer(leaf);
        return;
    }
    struct leaf_trailer *trailer = leaf_trailer(leaf);
    const uint8_t *at = leaf->bytes;
    size_t passed = 0;
    for (size_t i = 0; i < WAYPOINTS; i++) {
        const size_t index = (i + 1) * node->count / (WAYPOINTS + 1);
        at = element_skip(at, index - passed, has_values);
        passed = index;
        trailer->offsets[i] = (uint16_t)(at - leaf->bytes);
        trailer->indexes[i] = (uint8_t)index;
    }
}

void leaf_shift_waypoints(const struct elements_place *place, bool has_values, int64_t size,
                          int64_t count)
{
    struct elements_leaf *leaf = leaf_of(place->nodes[place->leaf]);
    /* A root is mostly the temporary leaf of a small collection, which nobody searches again. */
    if (place->leaf == 0 || !may_have_waypoints(leaf)) {
        clear_trailer(leaf);
        return;
    }
    if (!leaf_has_waypoints(leaf)) {
        leaf_set_waypoints(&leaf->node, has_values);
        return;
    }
    struct leaf_trailer *trailer = leaf_trailer(leaf);
    for (size_t i = WAYPOINTS; i-- > 0 && trailer->offsets[i] > place->offset;) {
        const bool is_removed = trailer->indexes[i] + count < place->index;
        trailer->offsets[i] = (uint16_t)(is_removed ? place->offset : trailer->offsets[i] + size);
        trailer->indexes[i] = (uint8_t)(is_removed ? place->index : trailer->indexes[i] + count);
    }
}

/* ---- inner nodes ---- */

/* Computes the prefix and all heads. */
static void set_heads(struct elements_inner *inner)
{
    inner->prefix_size = 0;
    if (inner->node.count < 2) {
        return;
    }
    struct slice keys[INNER_SLOTS] = {{0}};
    size_t prefix_size = INNER_PREFIX_MAX;
    for (size_t i = 1; i < inner->node.count; i++) {
        keys[i] = first_key(inner->children[i]);
        prefix_size = keys[1].size < prefix_size ? keys[1].size : prefix_size;
        prefix_size = common_prefix_size(slice_of(keys[1].data, prefix_size), keys[i]);
    }
    inner->prefix_size = (uint8_t)prefix_size;
    if (prefix_size > 0) {
        memcpy(inner->prefix, keys[1].data, prefix_size);
    }
    for (size_t i = 1; i < inner->node.count; i++) {
        inner->heads[i] = head_of(inner, keys[i]);
    }
}

static size_t inner_size(unsigned holds)
{
    const bool has = (holds & (HOLDS_ITEMS | HOLDS_EXPIRIES)) != 0;
    return sizeof(struct elements_inner) + (has ? INNER_SLOTS * sizeof(uint64_t) : 0);
}

/* Sets a child with what is known of it. */
static void set_child(struct elements_inner *inner, size_t slot, struct elements_node *child)
{
    inner->children[slot] = child;
    inner->counts[slot] = node_elements(child);
    if (has_earliest(&inner->node)) {
        inner->earliest[slot] = node_earliest(child);
    }
}

/* Moves the children from slot `from` on to the slots from `to` on. */
static void move_children(struct elements_inner *inner, size_t from, size_t to)
{
    const size_t count = inner->node.count - from;
    memmove(&inner->heads[to], &inner->heads[from], count * sizeof(uint64_t));
    memmove(&inner->counts[to], &inner->counts[from], count * sizeof(uint64_t));
    memmove(&inner->children[to], &inner->children[from], count * sizeof(struct elements_node *));
    if (has_earliest(&inner->node)) {
        memmove(&inner->earliest[to], &inner->earliest[from], count * sizeof(uint64_t));
    }
    inner->node.count = (uint16_t)(inner->node.count + to - from);
}

struct elements_node *inner_new(unsigned level, struct elements_node *const children[],
                                size_t count, bool is_sorted)
{
    CHECK(count >= 1 && count <= INNER_SLOTS);
    CHECK(level < ELEMENTS_DEPTH_MAX);
    unsigned holds = children[0]->holds & HOLDS_ITEMS;
    for (size_t i = 0; i < count && holds == 0; i++) {
        holds = children[i]->holds & HOLDS_EXPIRIES;
    }
    struct elements_inner *inner = tree_memory_new(inner_size(holds));
    inner->node = (struct elements_node){.references = 1,
                                         .count = (uint16_t)count,
                                         .level = (uint8_t)level,
                                         .holds = (uint8_t)holds};
    for (size_t i = 0; i < count; i++) {
        set_child(inner, i, children[i]);
    }
    if (is_sorted) {
        set_heads(inner);
    }
    return &inner->node;
}

struct elements_node *inner_add_earliest(struct elements_node *node)
{
    CHECK(node->references == 1 && !has_earliest(node));
    struct elements_inner *inner = tree_memory_new(inner_size(HOLDS_EXPIRIES));
    memcpy(inner, node, sizeof *inner);
    elements_node_free(node);
    inner->node.holds |= HOLDS_EXPIRIES;
    for (size_t i = 0; i < inner->node.count; i++) {
        inner->earliest[i] = UINT64_MAX;
    }
    return &inner->node;
}

/* Sets the heads of new children. The first of them keeps the head of the one that it replaces. */
static void set_new_heads(struct elements_inner *inner, unsigned slot, size_t count)
{
    for (unsigned i = slot + 1; i < slot + count; i++) {
        const struct slice key = first_key(inner->children[i]);
        if (inner->node.count <= 2 || compare_with_prefix(inner, key) != 0) {
            set_heads(inner);
            return;
        }
        inner->heads[i] = head_of(inner, key);
    }
}

void inner_replace(struct elements_inner *inner, unsigned slot, struct elements_node *const nodes[],
                   size_t count, bool is_sorted)
{
    CHECK(count >= 1 && inner->node.count + count - 1 <= INNER_SLOTS);
    move_children(inner, slot + 1, slot + count);
    for (size_t i = 0; i < count; i++) {
        set_child(inner, slot + i, nodes[i]);
    }
    if (is_sorted) {
        set_new_heads(inner, slot, count);
    }
}

void inner_remove(struct elements_inner *inner, unsigned slot)
{
    CHECK(slot < inner->node.count);
    move_children(inner, slot + 1, slot);
}

/* ---- all nodes ---- */

uint64_t node_elements(const struct elements_node *node)
{
    if (node->level == 0) {
        return node->count;
    }
    uint64_t count = 0;
    for (size_t i = 0; i < node->count; i++) {
        count += inner_of(node)->counts[i];
    }
    return count;
}

uint64_t node_earliest(const struct elements_node *node)
{
    uint64_t earliest = UINT64_MAX;
    if (node->level == 0) {
        const struct elements_leaf *leaf = leaf_of(node);
        /* Only items and fields of hashes expire, and both have values. */
        return (node->holds & HOLDS_EXPIRIES) == 0
                   ? earliest
                   : run_earliest(slice_of(leaf->bytes, leaf->size), true,
                                  (node->holds & HOLDS_ITEMS) != 0);
    }
    for (size_t i = 0; has_earliest(node) && i < node->count; i++) {
        const uint64_t below = inner_of(node)->earliest[i];
        earliest = below < earliest ? below : earliest;
    }
    return earliest;
}

size_t elements_node_size(const struct elements_node *node)
{
    return node->level == 0 ? leaf_allocation(leaf_of(node)->size, leaf_of(node)->has_trailer)
                            : inner_size(node->holds);
}

struct elements_node *elements_node_own(struct elements_node *node)
{
    if (node->references == 1) {
        return node;
    }
    struct elements_node *copy = tree_memory_new(elements_node_size(node));
    if (node->references == 1) {
        tree_memory_free(copy, elements_node_size(node));
        return node; /* The other trees were freed while this one waited for memory. */
    }
    node->references--;
    memcpy(copy, node, elements_node_size(node));
    copy->references = 1;
    for (size_t i = 0; copy->level > 0 && i < copy->count; i++) {
        inner_of(copy)->children[i]->references++;
    }
    if ((copy->holds & HOLDS_OUTSIDE) != 0) {
        records_share(slice_of(leaf_of(copy)->bytes, leaf_of(copy)->size));
    } else if ((copy->holds & HOLDS_LARGE) != 0) {
        large_elements_share(slice_of(leaf_of(copy)->bytes, leaf_of(copy)->size));
    }
    return copy;
}

void elements_node_free(struct elements_node *node)
{
    tree_memory_free(node, elements_node_size(node));
}

size_t elements_node_footprint(const struct elements_node *node)
{
    return allocation_footprint(elements_node_size(node));
}

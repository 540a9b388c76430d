/*
 * The nodes of a tree of elements (elements.h).
 *
 * A leaf has the packed bytes of its elements. An inner node has children, and for each of them the
 * number of elements below it, so that positions are found by counting.
 *
 * If the elements are sorted, each child but the first has a head: eight bytes of a key that
 * separates the child from the previous one, taken after the node's prefix. Heads may be outdated:
 * the separating key may not exist any more. They only have to be in order:
 *
 *     head of every key below child i - 1  <=  heads[i]  <=  head of every key below child i
 *
 * So a search mostly reads only heads. Where they are equal, it compares the first key of the
 * child.
 *
 * Elements differ in size, so a leaf can only be read in order. To shorten that, a leaf with many
 * elements has waypoints in a trailer: the positions of a few elements, in ascending order. A
 * waypoint may also be the end of the leaf, or equal to another one.
 */
#ifndef STORE_TREE_ELEMENTS_NODE_H
#define STORE_TREE_ELEMENTS_NODE_H

#include "store/tree/elements.h"

enum {
    INNER_SLOTS = 62,
    INNER_PREFIX_MAX = 31,
    WAYPOINTS = 7,

    /* Work for pause_point, when the nodes are not in the CPU cache. */
    PAUSE_ELEMENTS_SEARCH = 300,
    PAUSE_ELEMENTS_CHANGE = 500,
    PAUSE_ELEMENTS_LEAF = 2500, /* visiting all elements of a leaf */
};

struct elements_node {
    uint32_t references;
    uint16_t count; /* elements of a leaf, children of an inner node */
    uint8_t level;  /* 0 for a leaf */
    uint8_t holds;  /* bits of enum node_holds */
};

/* What is below a node. All bits except HOLDS_ITEMS stay set after the last element of that kind is
 * gone. */
enum node_holds {
    HOLDS_ITEMS = 1 << 0,    /* The elements are items (item_record.h). */
    HOLDS_OUTSIDE = 1 << 1,  /* only in leaves: some items have an outside value, which the leaf
                                references */
    HOLDS_EXPIRIES = 1 << 2, /* some elements expire; in a tree of items, set only in leaves */
    HOLDS_LARGE = 1 << 3,    /* only in leaves: some are large (large_element.h) */
};

struct elements_leaf {
    struct elements_node node;
    uint32_t size : 31;
    uint32_t has_trailer : 1; /* A struct leaf_trailer follows the bytes. */
    uint8_t bytes[];
};

struct __attribute__((packed)) leaf_trailer {
    union __attribute__((packed)) {
        uint16_t offsets[WAYPOINTS]; /* If the last one is 0, there are no waypoints. */
        uint64_t hash; /* of the leaf's only element, or 0: see elements_patch_value */
    };
    uint8_t indexes[WAYPOINTS];
};

STATIC_CHECK((WAYPOINTS - 1) * sizeof(uint16_t) >= sizeof(uint64_t),
             "the hash does not overlap the last offset, which tells whether there are waypoints");

struct elements_inner {
    struct elements_node node;
    /* Every separating key begins with the prefix. */
    uint8_t prefix_size;
    uint8_t prefix[INNER_PREFIX_MAX];
    uint64_t heads[INNER_SLOTS]; /* heads[0] is unused */
    uint64_t counts[INNER_SLOTS];
    struct elements_node *children[INNER_SLOTS];
    uint64_t earliest[]; /* only if has_earliest, INNER_SLOTS entries: the earliest expiry below
                            each child, or UINT64_MAX */
};

/* ---- packed elements ---- */

/* Writes the element and returns its end. */
uint8_t *element_write(uint8_t *at, const struct element *element, bool has_values);

/* The last part of an element is its value, or without values its key. */
size_t element_last_size(const struct element *element, bool has_values);
uint8_t *element_write_last(uint8_t *at, const struct element *element, bool has_values);

enum { LONG_SIZE = 255 /* the size is too large for one byte and follows as a u32 */ };

static const uint32_t EXPIRES_MARK = UINT32_C(1) << 31; /* in this u32 */
static const uint32_t LARGE_MARK = UINT32_C(1) << 30;

/* Whether the key or value that begins here is a handle. */
static inline bool part_is_large(const uint8_t *at)
{
    return *at == LONG_SIZE && (get_u32(at + 1) & LARGE_MARK) != 0;
}

static inline const uint8_t *element_read_part(const uint8_t *at, struct slice *ret_part)
{
    size_t size = *at++;
    if (size == LONG_SIZE) {
        size = get_u32(at) & ~LARGE_MARK;
        at += 4;
    }
    *ret_part = slice_of(at, size);
    return at + size;
}

/* Reads the element and returns its end. */
static inline const uint8_t *element_read(const uint8_t *at, bool has_values,
                                          struct element *ret_element)
{
    ret_element->expires_ms = 0;
    if (!has_values) {
        ret_element->is_large = part_is_large(at);
        ret_element->value = slice_of(NULL, 0);
        return element_read_part(at, &ret_element->key);
    }
    ret_element->is_large = false;
    at = element_read_part(at, &ret_element->key);
    size_t size = *at++;
    if (size == LONG_SIZE) {
        const uint32_t marked = get_u32(at);
        size = marked & ~(EXPIRES_MARK | LARGE_MARK);
        ret_element->is_large = (marked & LARGE_MARK) != 0;
        at += 4;
        if ((marked & EXPIRES_MARK) != 0) {
            ret_element->expires_ms = get_u64(at);
            at += 8;
        }
    }
    ret_element->value = slice_of(at, size);
    return at + size;
}

/* Returns the end of the next `count` elements. */
const uint8_t *element_skip(const uint8_t *at, uint64_t count, bool has_values);

/* ---- leaves ---- */

static inline struct elements_leaf *leaf_of(const struct elements_node *node)
{
    return (struct elements_leaf *)node;
}

struct elements_node *leaf_new(struct slice bytes, size_t count, unsigned holds);

/* Replaces `old_size` bytes at `offset` by `new_size` uninitialised ones. Returns the leaf, which
 * may have moved and then has no waypoints. The leaf has one reference, and already has its new
 * count. */
struct elements_node *leaf_splice(struct elements_node *node, size_t offset, size_t old_size,
                                  size_t new_size);

static inline struct leaf_trailer *leaf_trailer(const struct elements_leaf *leaf)
{
    return (struct leaf_trailer *)(leaf->bytes + leaf->size);
}

static inline bool leaf_has_waypoints(const struct elements_leaf *leaf)
{
    return leaf->has_trailer && leaf_trailer(leaf)->offsets[WAYPOINTS - 1] != 0;
}

/* Spaces the waypoints evenly, or removes them if they would not help. */
void leaf_set_waypoints(struct elements_node *node, bool has_values);

/* Call it after each change at the place. `size` and `count` are the bytes and elements that the
 * leaf has gained, or if negative lost. Also clears the trailer's hash. */
void leaf_shift_waypoints(const struct elements_place *place, bool has_values, int64_t size,
                          int64_t count);

/* ---- inner nodes ---- */

static inline struct elements_inner *inner_of(const struct elements_node *node)
{
    return (struct elements_inner *)node;
}

/* Whether the inner node stores the earliest expiry below each child. */
static inline bool has_earliest(const struct elements_node *inner)
{
    return (inner->holds & (HOLDS_ITEMS | HOLDS_EXPIRIES)) != 0;
}

/* Adds the `earliest` array to an unshared node, with no expiries in it. Returns the node, which
 * may have moved. */
struct elements_node *inner_add_earliest(struct elements_node *node);

/* Takes over the references to the children. */
struct elements_node *inner_new(unsigned level, struct elements_node *const children[],
                                size_t count, bool is_sorted);

/* Puts `count` nodes, at least one, in place of the child at `slot`. There must be room. */
void inner_replace(struct elements_inner *inner, unsigned slot, struct elements_node *const nodes[],
                   size_t count, bool is_sorted);

/* Removes a child, whose reference belongs to the caller now. */
void inner_remove(struct elements_inner *inner, unsigned slot);

/* ---- all nodes ---- */

/* Returns the number of elements below a node. */
uint64_t node_elements(const struct elements_node *node);

/* Returns the earliest expiry below the node, or UINT64_MAX. */
uint64_t node_earliest(const struct elements_node *node);

/* Returns an element's expiry, or UINT64_MAX. An item's expiry is read from its record. */
uint64_t element_expiry(const struct element *element, bool is_item);

/* Returns the earliest expiry in a run, or UINT64_MAX. */
uint64_t run_earliest(struct slice run, bool has_values, bool has_items);

/* Takes over a reference and returns a node that may be changed: the same one, or a copy if other
 * trees share it. */
struct elements_node *elements_node_own(struct elements_node *node);

/* Returns the size of the node's allocation. */
size_t elements_node_size(const struct elements_node *node);

/* Frees the node, but nothing that it refers to. */
void elements_node_free(struct elements_node *node);

/* Returns the memory that the node takes. */
size_t elements_node_footprint(const struct elements_node *node);

/* ---- helpers for both reading and writing ---- */

/* Returns how many elements a run has. */
uint64_t run_count(struct slice run, bool has_values);

/* Returns the bytes of the leaf at the place, or those of the run. */
struct slice elements_leaf_bytes(const struct elements *elements,
                                 const struct elements_place *place);

/* Moves from a leaf to the beginning of the next one. Returns false if it is the last. */
bool elements_next_leaf(struct elements_place *place);

/* Replaces the node at this depth of the path, and the pointer to it. */
void elements_set_node(struct elements *elements, struct elements_place *path, unsigned depth,
                       struct elements_node *node);

/* Frees a node that has left the tree, but not what it refers to. */
void elements_free_node(struct elements *elements, struct elements_node *node);

/* Removes empty nodes from the path, and merges small ones, from the bottom up. */
void elements_tidy_path(struct elements *elements, struct elements_place *path);

/* These functions update the digest. Call them before inserting an element at the place, removing
 * `count` elements from there, or replacing a value (in a list, an element). */
void elements_digest_insert(struct elements *elements, const struct elements_place *place,
                            const struct element *element);
void elements_digest_remove(struct elements *elements, const struct elements_place *place,
                            uint64_t count);
void elements_digest_exchange(struct elements *elements, const struct elements_place *place,
                              const struct element *before, const struct element *after);

/* The same before appending a run to a list. */
void elements_digest_append(struct elements *elements, struct slice run);

#endif

/*
 * The elements of one collection (a hash, set, sorted set or list) in order: a copy-on-write B+tree
 * whose leaves are packed bytes. All functions that find a position take O(log n).
 *
 * A small collection needs no tree: its elements are one run of such bytes, which the caller stores
 * where it likes. Reading works directly on a run. The first write copies it into a leaf.
 *
 *     run, leaf    element │ element │ …
 *     element      size │ key │ size │ value      a size is one byte, or 255 and a u32; collections
 *                                                 without values have no second size
 *     that expires size │ key │ 255 │ u32 with its highest bit set │ time u64 │ value
 *
 * The last part of a large element is a handle (large_element.h). Its size is a u32 with bit 30
 * set.
 *
 * Sorted elements have unique keys, in the order of their bytes. Those of a list stay where they
 * were inserted, and `key` is the whole element.
 */
#ifndef STORE_TREE_ELEMENTS_H
#define STORE_TREE_ELEMENTS_H

#include "base/bytes.h"
#include "base/limits.h"

struct elements_garbage;
struct elements_node; /* elements_node.h */

enum {
    RUN_SIZE_MAX = 984, /* bytes of a leaf or run; one with a single element may have more */
    ELEMENTS_DEPTH_MAX = 16,
    WALK_AHEAD_MAX = 64,
};

struct element {
    struct slice key;
    struct slice value;  /* empty in collections without values */
    uint64_t expires_ms; /* cluster time at which the field of a hash expires; 0: never. Items keep
                            this in their records. */
    bool is_large;       /* The value, or without values the key, is a handle: large_element.h. */
};

/* The last part of an element: its value, or without values its key. */
struct element_value {
    struct slice bytes;
    bool is_large; /* The bytes are a handle. */
};

/* A prefix of a list, and its contribution to the list's digest. */
struct elements_share {
    uint64_t count;
    uint64_t digest;
};

struct elements {
    bool is_sorted;
    bool has_values;
    bool has_digest;            /* Writes update `digest`. */
    bool has_items;             /* The values are records (item_record.h). */
    bool has_words;             /* The values are arrays of words (elements_words.h). */
    bool has_expiries;          /* Some elements of the run expire. */
    struct elements_node *root; /* NULL: the elements are in `run` */
    struct slice run;           /* borrowed */
    uint64_t count;             /* only with a root; elements_count() also counts a run */
    uint64_t memory;            /* of all nodes, with the overhead of the allocator */
    uint64_t bytes;             /* of all packed and large elements; only with a root */
    uint64_t digest;
    struct elements_share known_share; /* of a list: the elements before its last inner change */
    struct elements_garbage *garbage;  /* for removed large elements; NULL: freed immediately */
};

/* The position of an element, or the end position after the last one. Valid until the next
 * write. */
struct elements_place {
    struct elements_node *nodes[ELEMENTS_DEPTH_MAX]; /* from the root to a leaf */
    uint16_t slots[ELEMENTS_DEPTH_MAX];              /* the child to follow in each inner node */
    uint16_t leaf;                                   /* the leaf's place in `nodes` */
    uint16_t index;                                  /* of the element in the leaf */
    uint32_t offset;                                 /* of its bytes in the leaf */
};

uint64_t elements_count(const struct elements *elements);

/* Estimates the memory of a tree from its content: `count` elements with `bytes` in all. Unlike
 * `memory`, the result does not depend on the tree's shape, so it is equal on all servers. */
static inline uint64_t elements_weight(uint64_t count, uint64_t bytes)
{
    enum { LEAF_OVERHEAD = 128 }; /* header, rounding, and a slot in the parent */
    return bytes + (bytes / 4 < count * LEAF_OVERHEAD ? bytes / 4 : count * LEAF_OVERHEAD);
}

/* Finds a key among sorted elements. If it does not exist, the place is that of the first larger
 * key, which is also where elements_insert must insert the key. */
bool elements_find(const struct elements *elements, struct slice key,
                   struct elements_place *ret_place);

/* Finds the element with this zero-based rank. `rank` is at most the number of elements. */
void elements_seek(const struct elements *elements, uint64_t rank,
                   struct elements_place *ret_place);

/* Returns how many elements are before the place. */
uint64_t elements_rank(const struct elements *elements, const struct elements_place *place);

/* A tree up to this size stays in the L2 cache, so prefetching would not pay off. */
enum { CACHED_MEMORY_MAX = LIMIT(256 * 1024, 2048) };

static inline bool elements_exceed_cache(const struct elements *elements)
{
    return elements->memory > CACHED_MEMORY_MAX;
}

/* The maximum number of keys for elements_prefetch. */
enum { PREFETCH_MAX = 32 };

/* Prefetches the memory that a search for each of these keys will read. Goes level by level for all
 * keys at once, so that their cache misses overlap. */
void elements_prefetch(const struct elements *elements, const struct slice keys[], size_t count);

/* The same for elements_seek. All ranks must exist. */
void elements_prefetch_ranks(const struct elements *elements, const uint64_t ranks[], size_t count);

/* Returns the element at the place, or false at the end. The slices are valid until the next
 * write. */
bool elements_at(const struct elements *elements, struct elements_place *place,
                 struct element *ret_element);

/* Returns the element at the place and moves the place to the next one. Returns false at the end.
 * The slices are valid until the next write. */
bool elements_next(const struct elements *elements, struct elements_place *place,
                   struct element *ret_element);

/* Moves the place forward to the first key that is not smaller, and returns its element, or false
 * at the end. For keys in ascending order, this is faster than elements_find: it takes a few steps
 * before it searches the tree. */
bool elements_reach(const struct elements *elements, struct elements_place *place, struct slice key,
                    struct element *ret_element);

/* Returns the element with this rank, which must exist. */
struct element elements_nth(const struct elements *elements, uint64_t rank);

/* An iterator over the elements, in either direction. Valid until the next write. */
struct elements_walk {
    const struct elements *elements;
    bool is_backward;
    struct elements_place place; /* forward: that of the next element */
    /* backward: elements that were read ahead, how many there were and are left, and how many
     * elements are before them */
    struct element ahead[WALK_AHEAD_MAX];
    size_t ahead_count;
    size_t ahead_left;
    uint64_t before;
};

/* Begins with the element of this rank, or backward with the one before it. */
void elements_walk_begin(const struct elements *elements, uint64_t rank, bool is_backward,
                         struct elements_walk *ret_walk);

/* Returns the next element of the walk, or false at its end. */
bool elements_walk_next(struct elements_walk *walk, struct element *ret_element);

/* Copies those nodes on the path to the place that other trees share, so that the leaf's bytes may
 * be changed. The place stays valid. */
void elements_own(struct elements *elements, struct elements_place *place);

/*
 * Inserts an element before the place, which for sorted elements must come from elements_find. The
 * bytes of the new element must not belong to this collection. This function and the following ones
 * invalidate all places.
 */
void elements_insert(struct elements *elements, struct elements_place *place,
                     const struct element *element);

/* Inserts an element at the end. If the elements are sorted, its key must be the largest. */
void elements_append(struct elements *elements, const struct element *element);

/* Reads as many sized strings as fit the last leaf of a list, and appends them. The list must have
 * a root. The tree gets the same shape as with elements_insert. */
void elements_fill_last_leaf(struct elements *elements, struct reader *strings);

/* Appends a leaf to a tree that shares no nodes. `bytes` contains `count` packed elements, and
 * `holds` has their bits of enum node_holds (elements_node.h). */
void elements_append_leaf(struct elements *elements, struct slice bytes, size_t count,
                          unsigned holds);

/* Replaces the value of the element at the place, and sets its expiry (0: never). The new value
 * must not belong to this collection. If it is large, the caller must hold its own reference to
 * it. */
void elements_set_value_until(struct elements *elements, struct elements_place *place,
                              struct element_value value, uint64_t expires_ms);

static inline void elements_set_value(struct elements *elements, struct elements_place *place,
                                      struct slice value)
{
    elements_set_value_until(elements, place, (struct element_value){.bytes = value}, 0);
}

/* Overwrites part of the value at the place, from `offset` on. The value keeps its size. The
 * elements must be sorted, and have a digest. */
void elements_patch_value(struct elements *elements, struct elements_place *place, size_t offset,
                          struct slice bytes);

/* Removes the element at the place. */
void elements_remove(struct elements *elements, struct elements_place *place);

/* Removes `count` elements, the first of which has this rank. This is much faster than removing
 * them one by one. */
void elements_remove_range(struct elements *elements, uint64_t first, uint64_t count);

/*
 * Repacks the leaves around the element of this rank (at most 60 KiB) if they are underfull. Skips
 * nodes that other trees share, since copying them would use more memory. Returns the rank at which
 * to continue, or UINT64_MAX at the end.
 */
uint64_t elements_pack(struct elements *elements, uint64_t rank);

/* These three are for elements that are sorted by their keys. */
/* Returns false if the key does not exist. */
bool elements_get(const struct elements *elements, struct slice key, struct slice *ret_value);
/* Returns true if the key is new. The element does not expire. */
bool elements_put(struct elements *elements, struct slice key, struct slice value);
/* Returns false if the key did not exist. */
bool elements_delete(struct elements *elements, struct slice key);

/* Returns the earliest expiry of any element, or UINT64_MAX if no element expires. */
uint64_t elements_earliest(const struct elements *elements);

/* Finds the element with the earliest expiry; ties go to the lowest rank. Returns false if no
 * element expires. */
bool elements_first_to_expire(const struct elements *elements, struct elements_place *ret_place);

/* Advances the place to the first element at or after it that has an expiry. Returns false if there
 * is none. Only for trees of items. */
bool elements_skip_to_expiring(const struct elements *elements, struct elements_place *place);

/* Returns the elements as a run, or false if they are too large for one. The result does not depend
 * on the tree's shape. The run is valid until the next write; it may be in `room`. */
bool elements_as_run(const struct elements *elements, uint8_t room[RUN_SIZE_MAX],
                     struct slice *ret_run);

/* Returns the address of an element that was read from a collection. The pointer is a compact
 * reference for callers that keep many elements, and is valid until the next write. */
const uint8_t *element_start(const struct element *element);

/* Returns the key of the element at an address from element_start. */
struct slice element_key_at(const uint8_t *start);

/* Whether that key is the handle of a large element. */
bool element_is_large_at(const uint8_t *start);

/* Returns how many bytes the element takes in a run. */
size_t element_size(const struct element *element, bool has_values);

/* Reads the next element of a run that may be damaged. Returns false on damage or at the end of the
 * run. */
bool run_next(struct reader *run, bool has_values, struct element *ret_element);

/* Adds the element to the end of a run that is being built. */
void run_append(struct buf *run, const struct element *element, bool has_values);

/* Computes the digest from all elements. */
uint64_t elements_digest(const struct elements *elements);

/* Returns the digest that a part of a list would have on its own. The list must have a root and a
 * digest. It visits only the elements between each end of the part and the nearer end of the list.
 */
uint64_t elements_digest_of_part(const struct elements *elements, uint64_t first, uint64_t count);

/* ---- sharing and freeing ---- */

/* Adds a reference to a root, for another collection with the same elements. Takes NULL. */
void elements_share(struct elements_node *root);

/* Whether another collection has the same root, so that a write must copy it. */
bool elements_is_shared(const struct elements *elements);

/* Trees without references, which are freed in steps. A zeroed struct is empty. */
struct elements_garbage {
    struct elements_node **nodes;
    size_t count;
    size_t capacity;
};

/* Drops a reference to a root, which may be NULL. elements_free_step frees its nodes if that was
 * the last one. */
void elements_drop(struct elements_node *root, struct elements_garbage *garbage);

/* Like elements_drop, but frees the root node immediately. Each write to a run needs a temporary
 * leaf, and the next write can reuse that memory while it is in the CPU cache. */
void elements_drop_eagerly(struct elements_node *root, struct elements_garbage *garbage);

/* For a frozen tree that is read once, in order: drops the nodes before the place, unless another
 * tree shares one of their ancestors. Afterwards the tree may only be read forward from the place,
 * or dropped. */
void elements_drop_before(const struct elements_place *place, struct elements_garbage *garbage);

/* Frees up to `*nodes` nodes and subtracts their number. Returns true when nothing is left. */
bool elements_free_step(struct elements_garbage *garbage, size_t *nodes);

/* Like elements_drop, but frees the nodes immediately. */
void elements_release(struct elements_node *root);

/* Asserts every invariant. Visits all elements. */
void elements_check(const struct elements *elements);

/* ---- wide leaves ---- */

/*
 * A long element normally gets its own leaf. For a hash with a vector and a few short fields, the
 * inner node above those leaves would take as much memory as the vector. So such elements may share
 * one wide leaf, which exceeds RUN_SIZE_MAX. Only a root becomes wide; when the tree grows, it is
 * cut at the places of new elements.
 */

/* These bound the cost of a write, which may copy the leaf, and of a search. */
enum { WIDE_LEAF_SIZE_MAX = 8 * 1024, WIDE_LEAF_COUNT_MAX = 32 };

/* As elements_insert, but may make the root a wide leaf. */
void elements_insert_wide(struct elements *elements, struct elements_place *place,
                          const struct element *element);

#endif

/*
 * The keys of a database in order, each with its value, revisions and expiry (item.h). They are the
 * elements of a copy-on-write tree (elements.h), whose nodes also track the earliest expiry.
 *
 * A copy of the struct with a reference to the root (elements_share) is a frozen tree, or a fork
 * that may be changed like any other. Dropped roots, including those in values, go to a struct
 * elements_garbage, which is freed incrementally.
 */
#ifndef STORE_TREE_ITEMS_H
#define STORE_TREE_ITEMS_H

#include "base/limits.h"
#include "store/tree/item.h"

/* The place where a key is or would be inserted. Valid until the next write. */
struct item_place {
    struct elements_place at;
    bool is_found;
    struct item item; /* if the key was found */
};

struct items {
    struct elements elements;
    uint64_t outside;        /* memory of the values outside the nodes */
    uint64_t weight;         /* sum of item_weight */
    uint64_t expiring;       /* number of items that have an expiry */
    uint64_t persistent;     /* memory of the keys and values of the other items */
    uint64_t of_fields;      /* number of hashes with fields that expire */
    struct item_place known; /* the last result of items_find_known; still valid if `is_found` */
};

struct items items_new(void);

static inline uint64_t items_count(const struct items *items)
{
    return items->elements.count;
}

/* Returns the memory of all nodes and values in bytes, with the overhead of the allocator. Shared
 * memory is counted in every tree that shares it. */
static inline uint64_t items_memory(const struct items *items)
{
    return items->elements.memory + items->outside;
}

/* Returns the item of a key, or NULL. The result is in `room`. */
const struct item *items_get(const struct items *items, struct slice key, struct item *room);

/* As items_get, for a write: also returns the place, which holds the item. */
const struct item *items_find(const struct items *items, struct slice key,
                              struct item_place *ret_place);

/*
 * As items_find, but caches the place in the tree. The search is skipped if the last call was for
 * the same key and no item has moved since. So opening and closing a collection takes one search,
 * and further writes to the same key often take none.
 */
struct item_place *items_find_known(struct items *items, struct slice key);

/* Moves the place to the first item whose key is not less than `key`, which may have any size. */
void items_seek(const struct items *items, struct slice key, struct elements_place *ret_place);
/* Returns how many items have a key that is less than `key`. */
uint64_t items_rank(const struct items *items, struct slice key);

/* Returns the item at a place, or NULL at the end. */
const struct item *items_at(const struct items *items, struct elements_place *place,
                            struct item *room);

/* Returns the same, and moves the place to the next item. */
const struct item *items_next(const struct items *items, struct elements_place *place,
                              struct item *room);

/* Returns the earliest expiry of any item or hash field, or UINT64_MAX if there is none. */
uint64_t items_earliest(const struct items *items);

/* Returns the item with the earliest expiry of its key or of a field; ties go to the smallest key.
 * Returns NULL if nothing expires. */
const struct item *items_first_to_expire(const struct items *items, struct item *room);

/*
 * Writes the item at the place that items_find has returned for its key. If item->outside is set,
 * the new item shares that value. Otherwise the value is copied; if it has trees, the new item
 * takes over the caller's reference to each. Drops the value that was there before. The new value
 * may belong to an item of this tree, and so may the key if it already exists.
 */
void items_put(struct items *items, struct item_place *place, const struct item *item,
               struct elements_garbage *garbage);

/* Collects items in the order of their keys until they fill a leaf. A zeroed struct is empty. */
struct items_loader {
    uint32_t size;
    uint16_t count;
    uint8_t holds; /* bits of enum node_holds */
    uint8_t bytes[RUN_SIZE_MAX + KEY_SIZE_MAX];
};

/* Appends an item to a tree that shares no nodes. Copies the value; if it has trees, the new item
 * takes over the caller's reference to each. Call items_load_end after the last item, before any
 * other use of the tree. */
void items_load(struct items *items, struct items_loader *loader, const struct item *item);
void items_load_end(struct items *items, struct items_loader *loader);

/* Removes the item at the place. */
void items_remove(struct items *items, struct item_place *place, struct elements_garbage *garbage);

/* Copies the value of the item at the place if another item or a frozen tree shares it, so that the
 * caller may change its bytes. Trees in the value are still copied on write. Returns the item. */
const struct item *items_own_value(struct items *items, struct item_place *place,
                                   struct elements_garbage *garbage);

/* Appends zeros to a string of at least DIGEST_VALUE_SIZE_MIN bytes, after items_own_value. */
void items_grow_string(struct items *items, struct item_place *place, size_t size);

/* Replaces the item at the place with `changed`, which may differ in its trees, facts and digest.
 * The value must be unshared (items_own_value). Does not drop the references to the old roots,
 * because the caller has taken them over. */
void items_set_trees(struct items *items, struct item_place *place, const struct item *changed);

/* Asserts every invariant. Visits all items. */
void items_check(const struct items *items);

#endif

/*
 * The keys of a database in order, each with its value, revisions and expiry (item.h). They are the
 * elements of a copy-on-write tree (elements.h), whose nodes also know which of them expires first.
 *
 * A copy of the struct with a reference to the root (elements_share) is a frozen tree, or a fork
 * that may be changed like any other. Whoever drops a root, or a value with trees, hands them to a
 * struct elements_garbage, which is freed in steps.
 */
#ifndef STATE_TREE_ITEMS_H
#define STATE_TREE_ITEMS_H

#include "base/limits.h"
#include "state/tree/item.h"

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
    uint64_t of_fields;      /* number of hashes with fields that expire */
    struct item_place known; /* as items_find_known has returned it; still valid if `is_found` */
};

struct items items_new(void);

static inline uint64_t items_count(const struct items *items)
{
    return items->elements.count;
}

/* Returns the memory of all nodes and values in bytes, with the overhead of the allocator. What is
 * shared counts in each tree. */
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
 * As items_find, but returns a place that belongs to the tree. If no item has moved since the last
 * call, and that was for the same key, there is no search. So a collection is searched for once,
 * although each command opens and closes it, and the next one often writes to it again.
 */
struct item_place *items_find_known(struct items *items, struct slice key);

/* Moves the place to the first item whose key is not less than `key`, which may have any size. */
void items_seek(const struct items *items, struct slice key, struct elements_place *ret_place);
/* Returns how many items have a key that is less than `key`. */
uint64_t items_rank(const struct items *items, struct slice key);

/* Returns the item at a place, or NULL behind the last one. */
const struct item *items_at(const struct items *items, struct elements_place *place,
                            struct item *room);

/* Returns the same, and moves the place to the next item. */
const struct item *items_next(const struct items *items, struct elements_place *place,
                              struct item *room);

/* Returns when the first item, or field of a hash, expires; UINT64_MAX if none does. */
uint64_t items_earliest(const struct items *items);

/* Returns the item that expires first, or has the field that does; of several the one with the
 * least key. NULL: there is none. */
const struct item *items_first_to_expire(const struct items *items, struct item *room);

/*
 * Writes the item at the place that items_find has returned for its key. If item->outside is set,
 * the new item shares that value. Otherwise the value is copied; if it has trees, the new item
 * takes over the caller's reference to each. Drops the value that was there before. The new value
 * may belong to an item of this tree, and the key may, too, if it exists already.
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

/* Adds an item behind all others, to a tree that shares no nodes. Copies the value; if it has
 * trees, the new item takes over the caller's reference to each. items_load_end must follow the
 * last item, and nothing else may be done with the tree before. */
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

/* Stores `changed` in place of its item, whose value is not shared (items_own_value): it may have
 * other trees, facts and another digest. Does not drop the references to the old roots, because the
 * caller has taken them over. */
void items_set_trees(struct items *items, struct item_place *place, const struct item *changed);

/* Asserts every invariant. Visits all items. */
void items_check(const struct items *items);

#endif

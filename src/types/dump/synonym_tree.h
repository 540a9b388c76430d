/*
 * The second form of an item with synonyms (search/state/definitions/synonyms.h). A plain list is
 * rewritten by each update, so FT.SYNUPDATE turns a long one into a hash, which it changes in
 * place:
 *
 *     field                                              value
 *     empty                                              the size of the plain list u32
 *     term, with 0xff after each NUL │ 0 │ 0 │ group     revision_min u64
 *
 * The fields have the order of the list. Only snapshots have this form: whatever goes to another
 * cluster or shard is a plain list.
 */
#ifndef TYPES_DUMP_SYNONYM_TREE_H
#define TYPES_DUMP_SYNONYM_TREE_H

#include "store/tree/item.h"

struct map;

/* The next three functions take any item of INDEXES_DATABASE. */

static inline bool index_item_is_tree(const struct item *item)
{
    return (item->type & ITEM_TYPE) == TYPE_HASH;
}

/* Returns the item's value, or the plain list of a tree in the empty buffer `room`. May pause. */
struct slice index_item_value(const struct item *item, struct buf *room);

/* Returns the size of that. */
size_t index_item_size(const struct item *item);

/* Stores a plain list as a tree, in place of a plain list. Selects INDEXES_DATABASE. May pause. */
void synonym_tree_store(struct map *map, struct slice key, struct slice list);

/* Adds a plain list to the key's tree. Returns false, and changes nothing, if the tree's plain list
 * would exceed `size_max` bytes. Selects INDEXES_DATABASE. May pause. */
bool synonym_tree_add(struct map *map, struct slice key, struct slice list, size_t size_max);

/* Fills an empty buffer with a plain list of the synonyms that are new or have another revision.
 * Returns false if either item is no tree, if a synonym was removed, or if that list exceeds
 * `size_max` bytes. */
bool synonym_tree_list_added(const struct item *before, const struct item *after, size_t size_max,
                             struct buf *added);

#endif

/*
 * Holds single values of a map, or whole databases, so that later writes do not change them. A held
 * value costs memory only once the map has replaced or deleted it.
 *
 * The values are records in a plain buffer, which may be copied and appended to another one. Each
 * record owns a reference, so exactly one copy must be passed to held_values_release.
 */
#ifndef STORE_VALUES_HELD_VALUES_H
#define STORE_VALUES_HELD_VALUES_H

#include "store/values/map.h"

/* Appends an item of this database. Only its key and a short string are copied. */
void held_values_add(struct buf *held, unsigned database, const struct item *item);

/* Appends the root of a database, which holds all of its keys and values. */
void held_values_add_database(struct buf *held, const struct map *map, unsigned database);

/* Adds the values to a map that is only used for reading them. Its digests are not maintained. */
void held_values_show(struct slice held, struct map *view);

void held_values_release(struct slice held, struct elements_garbage *garbage);

/* Returns an upper bound for the size of an item's record that is equal on all servers. */
static inline size_t held_value_size(const struct item *item)
{
    enum { FIXED_SIZE = 112 };
    return FIXED_SIZE + item->key.size + (item->outside == NULL ? item->value.size : 0);
}

#endif

/* A temporary map from names to packed values, for objects that are too large to scan repeatedly.
 */
#ifndef TYPES_JSON_NAME_INDEX_H
#define TYPES_JSON_NAME_INDEX_H

#include "store/tree/elements.h"

/* It is a tree, so that no choice of names can make it slow. */
struct name_index {
    struct elements names;
};

struct name_index name_index_new(void);

/* Indexes the members of a packed object, given as its content. Of equal names, the last counts. */
struct name_index name_index_of(struct slice members);

void name_index_done(struct name_index *index);

/* Adds a name or replaces its value. Returns whether the name is new. */
bool name_index_put(struct name_index *index, struct slice name, const uint8_t *value);

/* Removes a name and returns its value, or returns NULL. */
const uint8_t *name_index_take(struct name_index *index, struct slice name);

#endif

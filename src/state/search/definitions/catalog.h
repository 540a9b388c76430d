/* The catalog: the definitions and aliases of indexes, which are replicated state in
 * INDEXES_DATABASE. */
#ifndef STATE_SEARCH_DEFINITIONS_CATALOG_H
#define STATE_SEARCH_DEFINITIONS_CATALOG_H

#include "state/commands/store.h"
#include "state/search/definitions/schema.h"

enum { LEVEL_SEARCH = 10 };

/* The slices are valid until the next write to the map. */
struct catalog_entry {
    struct slice name;
    struct slice definition; /* for schema_new */
};

/* Finds an index by its name or an alias. Returns false if there is none. */
bool catalog_find(const struct map *map, struct slice name, struct catalog_entry *ret_entry);

/* Moves to the next index in the order of names, or from a zeroed entry to the first one. Returns
 * false at the end. */
bool catalog_next(const struct map *map, struct catalog_entry *entry);

/* As catalog_find, but sets the error that client libraries look for. */
bool catalog_require(const struct map *map, struct slice name, struct search_error *error,
                     struct catalog_entry *ret_entry);

/* Whether the user of the running command may read every key that the index can cover. */
bool catalog_may_read(const struct store *store, const struct schema *schema,
                      struct search_error *error);

#endif

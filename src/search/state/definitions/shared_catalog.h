/* What the catalog of a sharded cluster may contain. Without shards, these functions accept
 * everything. They return false with an error. */
#ifndef SEARCH_STATE_DEFINITIONS_SHARED_CATALOG_H
#define SEARCH_STATE_DEFINITIONS_SHARED_CATALOG_H

#include "search/state/definitions/catalog.h"
#include "store/feature.h"

bool shards_accept_definition(const struct map *map, const struct schema *schema,
                              struct search_error *error);

/* `list` is about to replace `old_list`. */
bool shards_accept_synonyms(const struct map *map, struct slice old_list, struct slice list,
                            struct search_error *error);

extern const struct catalog_hooks catalog_hooks;

#endif

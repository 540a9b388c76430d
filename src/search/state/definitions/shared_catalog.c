/*
 * SKIPINITIALSCAN stores a revision, which means nothing in another shard. An index that had the
 * option before its cluster became shard 0 keeps it, because a split continues the revisions.
 */
#include "search/state/definitions/shared_catalog.h"

#include "base/amounts.h"
#include "search/state/definitions/synonym_list.h"
#include "store/slots/shared_items.h"
#include "types/dump/synonym_tree.h"

/* ---- changes at shard 0 ---- */

static bool check_item(size_t size, bool skips_scan, struct search_error *error)
{
    if (skips_scan) {
        return search_fail(error, "ERR SKIPINITIALSCAN does not work with shards: omit the option");
    }
    return size <= SHARED_VALUE_SIZE_MAX ||
           search_fail(error,
                       "ERR with shards, the definition and the synonyms of an index are each "
                       "limited to %d bytes",
                       SHARED_VALUE_SIZE_MAX);
}

bool shards_accept_definition(const struct map *map, const struct schema *schema,
                              struct search_error *error)
{
    return !map->shard.is_set ||
           check_item(schema->definition.size, schema->revision_min != 0, error);
}

static uint64_t newest_revision(struct slice list)
{
    uint64_t newest = 0;
    struct reader rest = reader_of(list);
    for (struct synonym synonym; synonyms_next(&rest, &synonym);) {
        newest = larger(newest, synonym.revision_min);
    }
    return newest;
}

bool shards_accept_synonyms(const struct map *map, struct slice old_list, struct slice list,
                            struct search_error *error)
{
    return !map->shard.is_set ||
           check_item(list.size, newest_revision(list) > newest_revision(old_list), error);
}

/* ---- copies at the other shards ---- */

static bool name_is_valid(struct slice name)
{
    return name.size > 0 && name.size <= INDEX_NAME_SIZE_MAX;
}

static bool definition_is_valid(struct slice definition)
{
    struct search_error error = {0};
    struct schema *schema = schema_new(definition, &error);
    const bool is_valid = schema != NULL;
    schema_free(schema);
    return is_valid;
}

static bool synonyms_are_valid(struct slice list)
{
    struct reader rest = reader_of(list);
    for (struct synonym synonym; synonyms_next(&rest, &synonym);) {
        if (synonym.term.size > SYNONYM_WORD_SIZE_MAX ||
            synonym.group.size > SYNONYM_WORD_SIZE_MAX) {
            return false;
        }
    }
    return list.size > 0 && reader_finished(&rest);
}

static bool item_is_valid(struct slice key, struct slice value)
{
    if (key.size == 0 || !name_is_valid(catalog_name_of(key))) {
        return false;
    }
    return key.data[0] == CATALOG_INDEX ? definition_is_valid(value)
           : key.data[0] == CATALOG_ALIAS
               ? name_is_valid(value)
               : key.data[0] == CATALOG_SYNONYMS && synonyms_are_valid(value);
}

const struct catalog_hooks catalog_hooks = {
    .is_valid = item_is_valid,
    .size = index_item_size,
    .flatten = synonym_trees_flatten,
};

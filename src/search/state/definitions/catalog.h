/* The catalog: the definitions, aliases and synonyms of indexes, which are replicated state in
 * INDEXES_DATABASE. */
#ifndef SEARCH_STATE_DEFINITIONS_CATALOG_H
#define SEARCH_STATE_DEFINITIONS_CATALOG_H

#include "search/state/definitions/schema.h"
#include "store/commands/store.h"
#include "store/feature.h"

enum { INDEX_NAME_SIZE_MAX = 500 };

/* An item's key is one of these bytes, and then the name, which is not empty. Synonyms have the
 * name of their index. */
enum catalog_kind { CATALOG_INDEX = 1, CATALOG_ALIAS = 2, CATALOG_SYNONYMS = 3 };

static inline struct slice catalog_name_of(struct slice key)
{
    return slice_of(key.data + 1, key.size - 1);
}

/* The slices are valid until the next write to the map. */
struct catalog_entry {
    struct slice name;
    /* for schema_new; of an alias: the name of its index; of synonyms: for synonyms_next, or
     * empty if they are stored as a tree */
    struct slice definition;
};

/* Finds an index by its name or an alias. Returns false if there is none. */
bool catalog_find(const struct map *map, struct slice name, struct catalog_entry *ret_entry);

/* Moves to the next index in the order of names, or from a zeroed entry to the first one. Returns
 * false at the end. */
bool catalog_next(const struct map *map, struct catalog_entry *entry);

/* As catalog_find, but sets the error that client libraries look for. */
bool catalog_require(const struct map *map, struct slice name, struct search_error *error,
                     struct catalog_entry *ret_entry);

/* Returns the revision at which an existing index was created, which FT.ALTER does not change. */
uint64_t catalog_creation(const struct map *map, struct slice name);

/* Whether a user with these key rules may read every key that the index can cover. */
bool catalog_may_read(struct slice user, const struct schema *schema, struct search_error *error);
bool catalog_may_read_entry(struct slice user, const struct catalog_entry *entry,
                            struct search_error *error);

/* The same for any bits of enum key_permission. */
bool catalog_may_use(struct slice user, const struct schema *schema, unsigned use,
                     struct search_error *error);

/* As catalog_find and catalog_next, but only for items of one kind. */
bool catalog_get(const struct map *map, enum catalog_kind kind, struct slice name,
                 struct catalog_entry *ret_entry);
bool catalog_next_of(const struct map *map, enum catalog_kind kind, struct catalog_entry *entry);

/* Both select INDEXES_DATABASE. Removing an index also removes its aliases and synonyms. */
void catalog_put(struct map *map, enum catalog_kind kind, struct slice name, struct slice value);
void catalog_remove(struct map *map, enum catalog_kind kind, struct slice name);

/* Returns the synonyms of an index for synonyms_next, or nothing. They may be in the empty buffer
 * `room`. May pause. */
struct slice catalog_synonyms(const struct map *map, struct slice index, struct buf *room);

/* Returns the size of that. */
size_t catalog_synonyms_size(const struct map *map, struct slice index);

/* These are synonym_tree_store and synonym_tree_add for an index. */
void catalog_put_synonym_tree(struct map *map, struct slice index, struct slice list);
bool catalog_add_to_synonym_tree(struct map *map, struct slice index, struct slice list,
                                 struct search_error *error);

/* Appends the FT.CREATE or FT.ALIASUPDATE that recreates the entry: all its words, each with its
 * size. Omits SKIPINITIALSCAN unless `may_skip_scan`, since it would exclude keys that were copied
 * first.
 */
void catalog_put_command(enum catalog_kind kind, const struct catalog_entry *entry,
                         bool may_skip_scan, struct buf *words);

/* The same for an entry of any kind. Synonyms need an FT.SYNUPDATE for each group, so each command
 * also has its size. */
void catalog_list_commands(enum catalog_kind kind, const struct catalog_entry *entry,
                           bool may_skip_scan, struct buf *commands);

/* ---- with shards ---- */

/* What the catalog of a sharded cluster may contain. Without shards, these functions accept
 * everything. They return false with an error. */

bool shards_accept_definition(const struct map *map, const struct schema *schema,
                              struct search_error *error);

/* `list` is about to replace `old_list`. */
bool shards_accept_synonyms(const struct map *map, struct slice old_list, struct slice list,
                            struct search_error *error);

extern const struct catalog_hooks catalog_hooks;

#endif

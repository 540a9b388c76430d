/* Every alias and synonym list refers to an existing index. An index hides an alias with the same
 * name. */
#include "search/state/definitions/catalog.h"

#include "base/amounts.h"
#include "search/state/definitions/synonyms.h"
#include "store/slots/shared_items.h"
#include "store/users/check.h"
#include "types/dump/index_record.h"
#include "types/dump/synonym_tree.h"

enum { KEY_ROOM = 1 + INDEX_NAME_SIZE_MAX, QUOTED_SIZE_MAX = 64 };

STATIC_CHECK((size_t)KEY_ROOM <= SHORT_KEY_SIZE_MAX, "a snapshot can hold every name");
STATIC_CHECK((int)CATALOG_SYNONYMS == INDEX_RECORD_SYNONYMS, "replication recognizes synonyms");

static struct slice key_of(enum catalog_kind kind, struct slice name, uint8_t room[KEY_ROOM])
{
    CHECK(name.size <= INDEX_NAME_SIZE_MAX);
    room[0] = (uint8_t)kind;
    slice_copy(room + 1, name);
    return slice_of(room, 1 + name.size);
}

static bool entry_of(const struct item *item, enum catalog_kind kind,
                     struct catalog_entry *ret_entry)
{
    if (item == NULL || item->key.data[0] != kind) {
        return false;
    }
    *ret_entry = (struct catalog_entry){catalog_name_of(item->key),
                                        index_item_is_tree(item) ? slice_of(NULL, 0) : item->value};
    return true;
}

bool catalog_get(const struct map *map, enum catalog_kind kind, struct slice name,
                 struct catalog_entry *ret_entry)
{
    uint8_t key[KEY_ROOM];
    struct item room;
    return name.size <= INDEX_NAME_SIZE_MAX &&
           entry_of(map_find_stored(map, INDEXES_DATABASE, key_of(kind, name, key), &room), kind,
                    ret_entry);
}

bool catalog_next_of(const struct map *map, enum catalog_kind kind, struct catalog_entry *entry)
{
    uint8_t key[KEY_ROOM];
    struct item room;
    return entry_of(map_next_stored(map, INDEXES_DATABASE, key_of(kind, entry->name, key), &room),
                    kind, entry);
}

bool catalog_find(const struct map *map, struct slice name, struct catalog_entry *ret_entry)
{
    struct catalog_entry alias;
    return catalog_get(map, CATALOG_INDEX, name, ret_entry) ||
           (catalog_get(map, CATALOG_ALIAS, name, &alias) &&
            catalog_get(map, CATALOG_INDEX, alias.definition, ret_entry));
}

bool catalog_next(const struct map *map, struct catalog_entry *entry)
{
    return catalog_next_of(map, CATALOG_INDEX, entry);
}

/* Libraries look for the words of different Redis versions, so the error has those of each. */
bool catalog_require(const struct map *map, struct slice name, struct search_error *error,
                     struct catalog_entry *ret_entry)
{
    return catalog_find(map, name, ret_entry) ||
           search_fail(error, "Unknown index name %.*s: no such index",
                       (int)least(name.size, QUOTED_SIZE_MAX), (const char *)name.data);
}

uint64_t catalog_creation(const struct map *map, struct slice name)
{
    uint8_t key[KEY_ROOM];
    struct item item;
    CHECK(map_find_stored(map, INDEXES_DATABASE, key_of(CATALOG_INDEX, name, key), &item) != NULL);
    return item.facts.create;
}

bool catalog_may_use(struct slice user, const struct schema *schema, unsigned use,
                     struct search_error *error)
{
    return key_rules_cover(user, schema->prefixes, schema->prefix_count, use) ||
           search_fail(error,
                       "NOPERM User does not have the required permissions to query the index: it "
                       "must be allowed to %s all keys with the index's prefixes",
                       use == KEY_READ ? "read" : "read and write");
}

bool catalog_may_read(struct slice user, const struct schema *schema, struct search_error *error)
{
    return catalog_may_use(user, schema, KEY_READ, error);
}

bool catalog_may_read_entry(struct slice user, const struct catalog_entry *entry,
                            struct search_error *error)
{
    struct schema *schema = schema_new(entry->definition, error);
    const bool may_read = catalog_may_read(user, schema, error);
    schema_free(schema);
    return may_read;
}

void catalog_put(struct map *map, enum catalog_kind kind, struct slice name, struct slice value)
{
    uint8_t key[KEY_ROOM];
    map_put_in(map, INDEXES_DATABASE, key_of(kind, name, key), value);
}

static void remove_key(struct map *map, struct slice key)
{
    struct item_place place;
    map_select(map, INDEXES_DATABASE);
    CHECK(map_locate(map, key, &place) != NULL);
    map_delete_at(map, &place);
}

void catalog_remove(struct map *map, enum catalog_kind kind, struct slice name)
{
    uint8_t room[KEY_ROOM];
    uint8_t other_room[KEY_ROOM];
    struct catalog_entry synonyms;
    const struct slice key = key_of(kind, name, room);
    remove_key(map, key);
    if (kind == CATALOG_INDEX &&
        catalog_get(map, CATALOG_SYNONYMS, catalog_name_of(key), &synonyms)) {
        remove_key(map, key_of(CATALOG_SYNONYMS, synonyms.name, other_room));
    }
    for (struct catalog_entry alias = {0};
         kind == CATALOG_INDEX && catalog_next_of(map, CATALOG_ALIAS, &alias);) {
        if (slice_equal(alias.definition, catalog_name_of(key))) {
            const struct slice alias_key = key_of(CATALOG_ALIAS, alias.name, other_room);
            remove_key(map, alias_key);
            alias.name = catalog_name_of(alias_key);
        }
    }
}

static const struct item *find_synonyms(const struct map *map, struct slice index,
                                        struct item *room)
{
    uint8_t key[KEY_ROOM];
    return map_find_stored(map, INDEXES_DATABASE, key_of(CATALOG_SYNONYMS, index, key), room);
}

struct slice catalog_synonyms(const struct map *map, struct slice index, struct buf *room)
{
    struct item item;
    return find_synonyms(map, index, &item) == NULL ? slice_of(NULL, 0)
                                                    : index_item_value(&item, room);
}

size_t catalog_synonyms_size(const struct map *map, struct slice index)
{
    struct item item;
    return find_synonyms(map, index, &item) == NULL ? 0 : index_item_size(&item);
}

void catalog_put_synonym_tree(struct map *map, struct slice index, struct slice list)
{
    uint8_t key[KEY_ROOM];
    synonym_tree_store(map, key_of(CATALOG_SYNONYMS, index, key), list);
}

void catalog_put_command(enum catalog_kind kind, const struct catalog_entry *entry,
                         bool may_skip_scan, struct buf *words)
{
    CHECK(kind != CATALOG_SYNONYMS);
    buf_put_sized(words, slice_of_string(kind == CATALOG_INDEX ? "FT.CREATE" : "FT.ALIASUPDATE"));
    buf_put_sized(words, entry->name);
    if (kind == CATALOG_ALIAS) {
        buf_put_sized(words, entry->definition);
        return;
    }
    struct reader definition = reader_of(entry->definition);
    if (reader_u64(&definition) != 0 && may_skip_scan) {
        buf_put_sized(words, slice_of_string("SKIPINITIALSCAN"));
    }
    buf_append(words, definition.at, definition.left);
}

void catalog_list_commands(enum catalog_kind kind, const struct catalog_entry *entry,
                           bool may_skip_scan, struct buf *commands)
{
    if (kind == CATALOG_SYNONYMS) {
        synonym_list_put_commands(entry->definition, entry->name, may_skip_scan, commands);
        return;
    }
    struct buf words = {0};
    catalog_put_command(kind, entry, may_skip_scan, &words);
    buf_put_sized(commands, buf_slice(&words));
    buf_done(&words);
}

/* ---- with shards: changes at shard 0 ---- */

/*
 * SKIPINITIALSCAN stores a revision, which means nothing in another shard. An index that had the
 * option before its cluster became shard 0 keeps it, because a split continues the revisions.
 */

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

bool catalog_add_to_synonym_tree(struct map *map, struct slice index, struct slice list,
                                 struct search_error *error)
{
    uint8_t key[KEY_ROOM];
    const size_t size_max =
        map->shard.is_set ? (size_t)SHARED_VALUE_SIZE_MAX : SYNONYM_LIST_SIZE_MAX;
    if (!shards_accept_synonyms(map, slice_of(NULL, 0), list, error)) {
        return false;
    }
    const bool fits = synonym_tree_add(map, key_of(CATALOG_SYNONYMS, index, key), list, size_max);
    if (!fits && map->shard.is_set) {
        return check_item(size_max + 1, false, error);
    }
    if (!fits) {
        synonym_list_fail_too_large(error);
    }
    return fits;
}

/* ---- with shards: copies at the other shards ---- */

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

/* A whole copy has stored a plain list. */
static void add_synonyms(struct map *map, struct slice key, struct slice added)
{
    struct item item;
    if (key.data[0] != CATALOG_SYNONYMS ||
        map_find_stored(map, INDEXES_DATABASE, key, &item) == NULL) {
        return;
    }
    if (!index_item_is_tree(&item)) {
        synonym_tree_store(map, key, item.value);
    }
    (void)synonym_tree_add(map, key, added, SHARED_VALUE_SIZE_MAX);
}

const struct catalog_hooks catalog_hooks = {
    .is_valid = item_is_valid,
    .size = index_item_size,
    .value = index_item_value,
    .list_added = synonym_tree_list_added,
    .add = add_synonyms,
};

#include "search/state/ft_commands/synonym_commands.h"

#include "search/state/definitions/catalog.h"
#include "search/state/definitions/synonyms.h"
#include "search/state/ft_commands/catalog_change.h"
#include "store/commands/store.h"
#include "store/users/selector.h"

/* ---- FT.SYNDUMP ---- */

/* The entries of a term are adjacent in a list, so the reply needs no sorting. */

/* Takes the entries of the next term, and returns how many there are. */
static size_t take_term(struct reader *list)
{
    struct synonym first;
    struct synonym other;
    size_t count = synonyms_next(list, &first);
    for (struct reader rest = *list;
         count > 0 && synonyms_next(&rest, &other) && slice_equal(other.term, first.term);
         *list = rest) {
        count++;
    }
    return count;
}

/* Writes a map from each term of a synonym list to its groups. Stops if the reply is too large. */
static void synonym_dump_put(struct store *store, struct slice list)
{
    size_t term_count = 0;
    for (struct reader rest = reader_of(list); take_term(&rest) > 0;) {
        term_count++;
    }
    (void)reply_put_many(&store->page, VALUE_MAP, term_count);
    for (struct reader rest = reader_of(list); term_count > 0 && !reply_is_too_large(store);
         term_count--) {
        struct reader groups = rest;
        struct synonym synonym;
        const size_t group_count = take_term(&rest);
        for (size_t i = 0; i < group_count && synonyms_next(&groups, &synonym); i++) {
            if (i == 0) {
                reply_put_bytes(&store->page, synonym.term);
                (void)reply_put_many(&store->page, VALUE_ARRAY, group_count);
            }
            reply_put_bytes(&store->page, synonym.group);
        }
    }
}

/* ---- the commands ---- */

enum {
    WORK_SORTED_SYNONYM_BYTE = LIMIT(100, 1), /* to sort terms */
    WORK_TREE_SYNONYM_BYTE = LIMIT(40, 1),    /* to add a list to a tree */
    WORK_UPDATE_BYTE = LIMIT(100, 1),         /* to read an update and its index */
    PLAIN_SYNONYMS_SIZE_MAX = LIMIT(4096, SYNONYM_LIST_SIZE_MAX),
};

static void store_synonyms(struct catalog_change *change, struct slice list, bool may_be_tree)
{
    struct map *map = &change->store->map;
    struct buf room = {0};
    const struct slice old = catalog_synonyms(map, change->index, &room);
    const bool is_stored =
        !slice_equal(list, old) && shards_accept_synonyms(map, old, list, &change->error);
    buf_done(&room);
    if (is_stored && may_be_tree && list.size > PLAIN_SYNONYMS_SIZE_MAX) {
        note_work(change->store, list.size * WORK_TREE_SYNONYM_BYTE);
        catalog_put_synonym_tree(map, change->index, list);
    } else if (is_stored && list.size > 0) {
        catalog_put(map, CATALOG_SYNONYMS, change->index, list);
    } else if (is_stored) {
        catalog_remove(map, CATALOG_SYNONYMS, change->index);
    }
}

static bool spend_on_synonyms(struct store *store, size_t list_size, struct reader words,
                              struct reply *reply)
{
    const uint64_t work = list_size * WORK_SYNONYM_BYTE + words.left * WORK_SORTED_SYNONYM_BYTE;
    return spend_work(store, work, reply);
}

static void update_synonyms(struct catalog_change *change, struct reader words, struct reply *reply)
{
    struct store *store = change->store;
    struct map *map = &store->map;
    struct catalog_entry plain = {0};
    const bool has_list = catalog_get(map, CATALOG_SYNONYMS, change->index, &plain);
    struct buf list = {0}; /* for a tree: only the additions */
    if (spend_on_synonyms(store, plain.definition.size, words, reply) &&
        synonym_list_update(plain.definition, words, map->revision, &list, &change->error)) {
        if (!has_list || plain.definition.size > 0) {
            store_synonyms(change, buf_slice(&list), store->is_newest);
        } else if (spend_work(store, list.size * WORK_TREE_SYNONYM_BYTE, reply)) {
            (void)catalog_add_to_synonym_tree(map, change->index, buf_slice(&list), &change->error);
        }
    }
    buf_done(&list);
}

void execute_update_synonyms(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct catalog_change change;
    const uint64_t byte_work = store->is_newest ? WORK_UPDATE_BYTE : WORK_DEFINITION_BYTE;
    if (change_begin(&change, store, arguments, byte_work) &&
        change_open_index(&change, change.name, KEY_READ)) {
        update_synonyms(&change, *arguments, reply);
    }
    change_end(&change);
}

/* A standby site clears the synonyms of an index that it has just dropped. That must succeed, and
 * must not affect the index of an alias with the same name. */
static void replace_synonyms(struct catalog_change *change, struct reader pairs,
                             struct reply *reply)
{
    struct buf list = {0};
    struct catalog_entry index;
    if (!catalog_get(&change->store->map, CATALOG_INDEX, change->name, &index)) {
        if (pairs.left > 0) {
            search_error_set(&change->error, "Unknown index name (or name is an alias itself)");
        }
    } else if (change_open_index(change, change->name, KEY_READ) &&
               spend_on_synonyms(change->store,
                                 catalog_synonyms_size(&change->store->map, change->index), pairs,
                                 reply) &&
               synonym_list_from_pairs(pairs, &list, &change->error)) {
        store_synonyms(change, buf_slice(&list), false);
    }
    buf_done(&list);
}

void execute_replace_synonyms(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct catalog_change change;
    if (change_begin(&change, store, arguments, WORK_DEFINITION_BYTE)) {
        replace_synonyms(&change, *arguments, reply);
    }
    change_end(&change);
}

void execute_dump_synonyms(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct search_error error = {0};
    struct catalog_entry index;
    if (catalog_require(&store->map, reader_sized(arguments), &error, &index)) {
        note_work(store, index.definition.size * WORK_DEFINITION_BYTE);
        (void)catalog_may_read_entry(store->user, &index, &error);
    }
    if (search_has_failed(&error)) {
        reply_put_error(&store->page, error.text);
        return;
    }
    const size_t size = catalog_synonyms_size(&store->map, index.name);
    if (spend_work(store, 2 * size * WORK_SYNONYM_BYTE, reply)) {
        struct buf room = {0};
        synonym_dump_put(store, catalog_synonyms(&store->map, index.name, &room));
        buf_done(&room);
        (void)result_fits(store, reply);
    }
}

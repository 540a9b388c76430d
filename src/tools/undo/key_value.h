/* Reads, copies and compares the values of keys in any map. Copies share their memory. */
#ifndef TOOLS_UNDO_KEY_VALUE_H
#define TOOLS_UNDO_KEY_VALUE_H

#include "store/tree/elements_diff.h"
#include "store/values/collection.h"
#include "store/values/map.h"

struct key_name {
    unsigned database; /* or the internal database of etcd keys, users, libraries or indexes */
    struct slice name;
};

static inline enum value_type key_value_type(const struct item *item)
{
    return (enum value_type)(item->type & ITEM_TYPE);
}

/* Whether the key is the synonym list of a search index. */
bool key_is_synonym_list(struct key_name key);

/* Returns the item, which may be NULL, unless it has expired by this cluster time. */
const struct item *key_value_if_live(const struct item *item, uint64_t time_ms);

/* Returns NULL if the key does not exist, or has expired by this cluster time. */
const struct item *key_value_find(const struct map *map, struct key_name key, uint64_t time_ms,
                                  struct item *room);

/* Finds keys in ascending order, each by a few steps from the previous one. Set `items` to NULL
 * before the first key, and whenever the map has changed. */
struct key_finder {
    const struct items *items;
    struct elements_place place;
};

/* As map_find_stored. */
const struct item *key_finder_find(struct key_finder *finder, const struct map *map,
                                   struct key_name key, struct item *room);

/* Stores the item's value and revisions, with this expiry. */
void key_value_store(struct map *map, struct key_name key, const struct item *item,
                     uint64_t expires_ms);

/* The same, but the key and its hash fields expire `shift_ms` later. Leaves out the fields that
 * have expired by `time_ms`. */
void key_value_store_shifted(struct map *map, struct key_name key, const struct item *item,
                             uint64_t time_ms, uint64_t shift_ms);

void key_value_remove(struct map *map, struct key_name key);

/* Replaces a database with that of another map, in constant time. */
void key_value_share_database(struct map *map, unsigned database, const struct map *from);

/* Whether the key was written between the two states. Either item may be NULL. */
bool key_value_has_changed(const struct item *before, const struct item *after);

/* Compares the digests of the values, without the expiry of the key. Fast, but may return false for
 * equal values that are encoded differently. */
bool key_values_are_identical(const struct item *a, const struct item *b);

/* Compares the content of the values at this time, without the expiry of the key. */
bool key_values_are_equal(const struct item *a, const struct item *b, uint64_t time_ms,
                          bool with_field_ttls);

/* The same for two synonym lists, of which either may be a tree. */
bool key_synonyms_are_equal(const struct item *a, const struct item *b);

/* Whether undo's own write has restored a key although the values differ. ACL SETUSER may normalize
 * the rules, and restored indexes and synonyms lose SKIPINITIALSCAN. Synonyms are still compared,
 * because undo also writes the present ones when it replaces their index. */
bool key_value_is_reworded(struct key_name key, const struct item *intended,
                           const struct item *present);

/* Whether key_values_are_equal may have to dump two large values of a module. Code that runs for
 * each write in the log assumes that they differ; the plan compares them once. */
bool key_values_compare_slowly(const struct item *a, const struct item *b);

/* Returns an empty collection for NULL. */
struct collection key_value_collection(const struct item *item, enum value_type type,
                                       uint64_t time_ms);

/* Releases a fork (map_fork), which can then be used again. */
void key_value_drop_fork(struct map *fork);

/* ---- the keys that differ between two versions of a map ---- */

STATIC_CHECK(TOMBSTONES_DATABASE <= 32 && TOMBSTONES_DATABASE + 1 == STORED_DATABASES,
             "each other database has a bit");

/* Set the first three fields, and zero the rest. */
struct changed_keys {
    const struct map *before;
    const struct map *after;
    uint32_t databases; /* a bit for each one to compare */
    unsigned database;
    bool has_begun;
    struct elements_diff diff;
};

bool changed_keys_next(struct changed_keys *keys, struct key_name *ret_key);

/* A key with its values in two states, as key_value_find returns them. */
struct key_change {
    struct key_name key;
    const struct item *before;
    const struct item *after;
    struct item rooms[2];
};

/* As changed_keys_next, and also reads the values, which needs no search. */
bool changed_keys_read(struct changed_keys *keys, uint64_t time_ms, struct key_change *ret_change);

#endif

/*
 * The map: databases of keys with their expiries, and the digest of all items. Most functions work
 * on the selected database (map_select).
 *
 * A key stops existing with the first log entry whose cluster time has reached the key's expiry.
 * Its item is removed later, because each entry removes only a few (expiry.c). So look keys up
 * with map_find, and check each item with map_is_expired when you walk through the tree. The same
 * holds for the fields of a hash: expiry.h.
 */
#ifndef STORE_VALUES_MAP_H
#define STORE_VALUES_MAP_H

#include "base/limits.h"
#include "base/pins.h"
#include "store/tree/items.h"
#include "store/values/changes.h"
#include "store/values/events.h"
#include "store/values/journal.h"
#include "store/values/settings.h"

struct usage;

enum {
    /* Internal databases, which clients cannot select: */
    USERS_DATABASE = DATABASES, /* store/records/users.h */
    LIBRARIES_DATABASE,         /* scripts/state/functions.h */
    FUNCTIONS_DATABASE,
    BACKUPS_DATABASE,   /* store/records/backups.h */
    SETTINGS_DATABASE,  /* store/values/settings.h */
    ETCD_KEYS_DATABASE, /* src/etcd/state */
    ETCD_HISTORY_DATABASE,
    ETCD_CHANGES_DATABASE,
    ETCD_LEASES_DATABASE,
    ETCD_FACTS_DATABASE,
    UPLOADS_DATABASE,    /* store/large_values/uploads.h */
    ETCD_AUTH_DATABASE,  /* etcd/state/auth.h */
    MIGRATION_DATABASE,  /* store/values/links.h */
    INDEXES_DATABASE,    /* search/state/definitions/catalog.h */
    TRUST_DATABASE,      /* store/records/trust.h */
    SHARDS_DATABASE,     /* store/slots/records.h */
    TOMBSTONES_DATABASE, /* store/values/tombstones.h */
    STORED_DATABASES,
};

/*
 * What the executor needs to know about the shard that a map belongs to. It is derived from the
 * shard's records (store/slots/records.h).
 */

struct shard_state {
    bool has_foreign_keys; /* Database 0 may still store keys that a split has moved. */
    uint8_t phase;         /* enum split_phase */
    bool is_set; /* False in a cluster without shards. Then only `pins` is defined below. */
    /* The directory still has this shard, and the users are new enough. Else it owns nothing. */
    bool is_ready;
    bool has_children; /* It has been split, so requests for its former slots may still arrive. */
    uint8_t number;
    uint8_t slots[SLOTS / 8 + 1]; /* a bit for each, including SLOT_OF_FIRST_SHARD */
    struct pins pins;
};

/* Whether a request may have been sent to this shard for keys that it has lost since. */
static inline bool shard_state_has_lost_keys(const struct shard_state *shard)
{
    return shard->is_set && (shard->has_children || shard->pins.generation > 0);
}

static inline bool shard_state_owns(const struct shard_state *shard, unsigned slot)
{
    return (shard->slots[slot / 8] >> slot % 8 & 1) != 0;
}

/* For a slot that is not set yet. */
static inline void shard_state_set(struct shard_state *shard, unsigned slot, bool owns)
{
    shard->slots[slot / 8] |= (uint8_t)(owns << slot % 8);
}

/* Whether the shard may have this key in database 0. */
static inline bool shard_state_owns_key(const struct shard_state *shard, struct slice key)
{
    return shard_state_owns(shard, pins_slot(&shard->pins, key)) || key_is_local(key);
}

/* Skips the slots in a cluster without shards. */
static inline void shard_state_copy(struct shard_state *to, const struct shard_state *from)
{
    to->has_foreign_keys = from->has_foreign_keys;
    to->phase = from->phase;
    to->is_set = from->is_set;
    if (from->is_set) {
        memcpy(to, from, offsetof(struct shard_state, pins));
    }
    pins_copy(&to->pins, &from->pins);
}

/* Each database has its own keys. Clients of the native protocol use the first one. */
struct database {
    struct items items;
    uint64_t items_digest; /* sum of the digests of all items */
    uint64_t collections;  /* items that are not strings */
    uint64_t large_strings;
    uint64_t of_later_types[LATER_TYPES]; /* items of each type from LATER_TYPE_FIRST on */
};

/* Bits for the keyspaces that follow a source: store/records/follow.h. */
enum followed_keyspace { FOLLOWED_REDIS = 1, FOLLOWED_ETCD = 2 };

struct map_counts {
    uint64_t hits;    /* reads of the value or facts of an existing key */
    uint64_t misses;  /* the same for keys that do not exist */
    uint64_t expired; /* expired keys of clients that were removed */
    uint64_t expired_fields;
    uint64_t evicted;
};

struct map {
    struct database databases[STORED_DATABASES];
    unsigned database_count;         /* databases created so far; the others are still unused */
    struct database *database;       /* the selected one */
    struct elements_garbage garbage; /* deleted trees, which are freed in steps */
    uint64_t revision; /* of the writes of the entry that is being applied: see kv_revision */
    uint64_t time_ms;  /* cluster time */
    struct setting settings[SETTINGS];
    unsigned followed;  /* bits of enum followed_keyspace */
    bool keeps_expired; /* The current write comes from a source, so nothing counts as expired. */
    /* A transaction's savepoint or a fork keeps the old root, so that all writes can be undone.
     * Overwriting a value then frees nothing, and `allocated` is the weight of what was written. */
    bool keeps_old_root;
    uint64_t allocated;
    bool defers_digests;       /* The caller will settle them: item_digest.h. */
    struct buf unsettled_keys; /* each with its size */
    struct usage *usage;       /* access statistics, not part of the state; or NULL */
    bool notes_usage;          /* Writes update `usage`. False in a fork. */

    /* What has happened to keys. */
    struct journal journal;
    uint32_t notify;          /* the events that are noted: bits of enum event_class */
    struct event_names event; /* the current command's names for them */
    struct change_notes changes;
    struct map_counts counts; /* of the last entry */

    struct shard_state shard;
};

/* Creates the first `count` databases, unless they exist already. */
void map_create_databases(struct map *map, unsigned count);

/* Makes a zeroed map share the trees of `map`. Later writes to either do not affect the other. */
void map_fork(struct map *fork, const struct map *map);

/* Selects the database that the following calls use. */
static inline void map_select(struct map *map, unsigned number)
{
    if (number >= map->database_count) {
        map_create_databases(map, number + 1);
    }
    map->database = &map->databases[number];
}

/* Returns the number of the selected database. */
static inline uint8_t map_selected(const struct map *map)
{
    return (uint8_t)(map->database - map->databases);
}

static inline bool map_has_change_stream(const struct map *map)
{
    return map->settings[SETTING_CHANGES_STREAM].number != 0;
}

static inline bool map_is_redis_8(const struct map *map)
{
    return map->settings[SETTING_REDIS_COMPATIBILITY].number == COMPATIBLE_WITH_8_4;
}

/* Whether clients can select the current database. */
static inline bool map_is_for_clients(const struct map *map)
{
    return map->database < map->databases + DATABASES;
}

static inline enum eviction_policy map_policy(const struct map *map)
{
    return (map->followed & FOLLOWED_REDIS) != 0
               ? POLICY_NOEVICTION
               : (enum eviction_policy)map->settings[SETTING_MAXMEMORY_POLICY].number;
}

/* Whether this key may be evicted, judging only by its name and database. */
bool map_may_evict(const struct map *map, unsigned database, struct slice key);

/* Returns the digest of all databases. The second function computes it from all items. */
uint64_t map_digest(const struct map *map);
uint64_t map_digest_recompute(const struct map *map);

/* Returns the time with which expiries are compared. */
static inline uint64_t map_expiry_time(const struct map *map)
{
    return map->keeps_expired ? 0 : map->time_ms;
}

static inline bool map_is_past(const struct map *map, uint64_t expires_ms)
{
    return expires_ms <= map_expiry_time(map);
}

/* Whether a split has moved this key to another shard, so that it only waits to be swept. */
bool map_is_foreign(const struct map *map, const struct database *database, struct slice key);

/* Whether the item is stored, but its key does not exist: it has expired, or is foreign. */
static inline bool map_is_expired_in(const struct map *map, const struct database *database,
                                     const struct item *item)
{
    return (item->facts.expires_ms != 0 && map_is_past(map, item->facts.expires_ms)) ||
           (__builtin_expect(map->shard.has_foreign_keys, 0) &&
            map_is_foreign(map, database, item->key));
}

/* The same for an item of the selected database. */
static inline bool map_is_expired(const struct map *map, const struct item *item)
{
    return map_is_expired_in(map, map->database, item);
}

/* Returns the item of a key, or NULL if the key does not exist. The result is in `room`; its slices
 * are valid until the next write to the map. */
const struct item *map_find(const struct map *map, struct slice key, struct item *room);

/* As map_find, but in any database, which need not exist. Also returns an expired key. */
const struct item *map_find_stored(const struct map *map, unsigned database, struct slice key,
                                   struct item *room);

/* As map_find_stored, but returns the first item whose key is greater than `after`. */
const struct item *map_next_stored(const struct map *map, unsigned database, struct slice after,
                                   struct item *room);

/* Returns the items of a database, even if it has not been created yet. */
const struct items *map_items(const struct map *map, unsigned database);

/* Returns the digest of a database's items, or 0 if the database does not exist. */
static inline uint64_t map_items_digest(const struct map *map, unsigned database)
{
    return database < map->database_count ? map->databases[database].items_digest : 0;
}

/* As map_find, for a command that returns the key's value or facts. Counts a hit or a miss. */
const struct item *map_read(struct map *map, struct slice key, struct item *room);

/* Counts a read key as a hit, or as a miss if `item` is NULL. */
void map_count_read(struct map *map, const struct item *item);

/* As map_find, and also returns the key's place for map_put, which must then be the next write to
 * the map. */
const struct item *map_locate(const struct map *map, struct slice key,
                              struct item_place *ret_place);

/* As map_locate, but with a place that belongs to the map: items_find_known. */
const struct item *map_locate_known(struct map *map, struct slice key,
                                    struct item_place **ret_place);

/*
 * Writes the key for which map_locate found the place. Sets its revisions and version according to
 * the entry that is being applied. expires_ms is 0 or in the future. `value` may belong to an item
 * of the map. `key` must not, because it is read again after the write, which may move items.
 */
void map_put(struct map *map, struct item_place *place, struct slice key, struct slice value,
             uint64_t expires_ms);

/* Selects the database, and writes a string that never expires. For the server's own records. */
void map_put_in(struct map *map, unsigned database, struct slice key, struct slice value);

/* As map_put, with a value of any type, in the form in which items store it (store/tree/item.h). If
 * the value has trees, the new item takes over the caller's reference to each. `fields_ms` is when
 * the first field of a hash expires, or 0. */
void map_put_typed(struct map *map, struct item_place *place, struct slice key, struct slice value,
                   unsigned type, uint64_t expires_ms, uint64_t fields_ms);

/* Corrects map->allocated after a put whose value shares `weight` bytes with existing data. */
static inline void map_count_shared(struct map *map, uint64_t weight)
{
    map->allocated -= weight < map->allocated ? weight : map->allocated;
}

/* As map_put, with the value of an item of the map, whatever its type. */
void map_put_copy(struct map *map, struct item_place *place, struct slice key,
                  const struct item *source, uint64_t expires_ms);

/* Stores a string with the facts that `item` has, for a database whose revisions are not log
 * indexes. Shares the value if item->outside is set. */
void map_put_with_facts(struct map *map, struct item_place *place, const struct item *item);

/* Deletes the key that was found at the place. */
void map_delete_at(struct map *map, struct item_place *place);

/* Stores the changed trees of the item at the place, which had trees before, as a write to the key.
 */
void map_update_trees(struct map *map, struct item_place *place, const struct item_trees *trees,
                      uint64_t fields_ms);

/* Returns the bytes of the long string at the place (item_digest.h), extended with zeros to `size`.
 * They are only copied if they are shared. If the string grows or the caller changes it,
 * map_put_edited must be the next write to the map. */
uint8_t *map_edit_string(struct map *map, struct item_place *place, size_t size);
void map_put_edited(struct map *map, struct item_place *place, struct slice key);

/* Deletes the key of a stored item. */
void map_delete(struct map *map, const struct item *item);

/* Returns the number of items in all databases, users included. */
uint64_t map_count(const struct map *map);

/* Returns the weight of all items (item_weight): an estimate of their memory that is equal on all
 * servers. Copies that share memory count in full. */
uint64_t map_weight(const struct map *map);

/* Deletes all keys of the database and returns how many there were. map_lazy_free_step frees their
 * memory. */
uint64_t map_clear(struct map *map);

/* As map_clear, but keeps the change stream. */
uint64_t map_flush(struct map *map);

/* Swaps the keys of two databases, except for keys with the change stream's name. */
void map_swap(struct map *map, unsigned first, unsigned second);

/* Removes up to `count_max` expired keys from all databases, and returns the count. Expired hash
 * fields count by the work of removing them (fields_purge). */
uint64_t map_purge(struct map *map, uint64_t count_max);

/* Returns when the next key or field expires in any database, or UINT64_MAX. That time has been
 * reached only if map_purge has work to do. */
uint64_t map_next_expiry(const struct map *map);

/* Appends an item from a snapshot to the database, with all of its facts. The value is as for
 * map_put_typed. */
void map_load(struct map *map, struct items_loader *loader, struct slice key, struct slice value,
              unsigned type, const struct item_facts *facts, uint64_t fields_ms);

/* Drops all databases. map_lazy_free_step frees their memory. */
void map_drop(struct map *map);

/* Frees up to `nodes` nodes of deleted trees. Returns true when nothing is left to free. */
bool map_lazy_free_step(struct map *map, size_t nodes);

/* Asserts every invariant of all trees, and that they agree. */
void map_check(const struct map *map);

#endif

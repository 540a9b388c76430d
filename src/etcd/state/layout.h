/*
 * How the keyspace is stored in five hidden databases of the map. All items are strings.
 *
 *     database   key                          value                   facts of the item
 *     KEYS       key                          lease varint │ value    of the newest version
 *     HISTORY    key, escaped │ 0 │ until     the same                of an older version
 *     CHANGES    revision │ [sub, unless 0]   kind u8 │ key           the cluster time, in seconds
 *     LEASES     'e' │ end_ms │ id
 *                'k' │ id │ key
 *                'l' │ id                     ttl u64 │ end_ms u64
 *     FACTS      "facts"                      revision u64 │ compacted u64 │ swept u64
 *
 * `until` is the revision that replaced or deleted a version. A version is thus visible from its
 * own revision to `until` - 1, and a delete needs no item of its own. A value moves from KEYS to
 * HISTORY, and is never in both.
 *
 * Item keys sort by their components. Escaping inserts 255 after each zero byte. `until`,
 * `revision` and `sub` are encoded as a byte count followed by that many big-endian bytes. `end_ms`
 * and `id` are eight big-endian bytes.
 */
#ifndef ETCD_STATE_LAYOUT_H
#define ETCD_STATE_LAYOUT_H

#include "etcd/state/keyspace.h"
#include "etcd/state/request.h"
#include "store/kv/etcd_databases.h"
#include "store/values/map.h"

enum { FACTS_SIZE = 24, LEASE_SIZE_MAX = 10 /* bytes before a value */ };

/* The keyspace of a map, with its facts. */
struct keyspace {
    const struct map *map;
    int64_t revision;
    int64_t compacted;
    uint64_t swept; /* changes of the compacted revision whose older versions are removed */
};

struct keyspace keyspace_of(const struct map *map);
void keyspace_save(const struct keyspace *keyspace, struct map *map);

/* Whether it holds an incomplete copy of an etcd (import.h), which clients must not read. */
static inline bool keyspace_is_loading(const struct keyspace *keyspace)
{
    return keyspace->revision < keyspace->compacted;
}

/* ---- items ---- */

/* Selects the database, and finds the key in it for a write. Returns its item, or NULL. */
const struct item *layout_locate(struct map *map, unsigned database, struct slice key,
                                 struct item_place *ret_place);

/* Stores an item that is not a key version. `stamp` is at least 1, and becomes its revisions. */
void layout_put(struct map *map, unsigned database, struct slice key, struct slice value,
                uint64_t stamp);

/* Removes an item if it exists. */
void layout_remove(struct map *map, unsigned database, struct slice key);

/* Whether the key is short enough for HISTORY: see ETCD_KEY_SIZE_MAX. */
bool layout_key_fits(struct slice key);

/* Copies a key of the keyspace out of the map, because writes move it. */
struct slice layout_copy_key(struct slice key, struct key_room *room);

/* ---- versions ---- */

/* A version of a key: what the API calls a KeyValue. */
struct pair {
    struct slice key;
    struct slice value;
    int64_t create;
    int64_t modify;
    int64_t version;
    int64_t lease;
};

/* Reads an item of KEYS or HISTORY. */
struct pair pair_of(struct slice key, const struct item *item);

/* Finds the version that a key had at a revision. The second function looks only at HISTORY. */
bool pair_find(const struct map *map, struct slice key, int64_t revision, struct pair *ret_pair);
bool pair_find_older(const struct map *map, struct slice key, int64_t revision,
                     struct pair *ret_pair);

/* Appends the pair as a field. pair_size returns its size without the tag and length. */
void pair_put(const struct pair *pair, uint32_t field, struct buf *out);
size_t pair_size(const struct pair *pair);

/* `key` may have any size. */
struct slice history_key(struct slice key, int64_t until, struct key_room *room);

/* Returns the key of the keyspace that a key of HISTORY begins with. */
struct slice history_key_read(struct slice stored, struct key_room *room);

/* Returns `until` of a key of HISTORY that belongs to `key`. */
int64_t history_key_until(struct slice stored, struct slice key);

/* ---- changes ---- */

enum change_kind { CHANGE_CREATES, CHANGE_REPLACES, CHANGE_DELETES };

struct change {
    int64_t revision;
    uint64_t sub;
    enum change_kind kind;
    struct slice key;
    uint64_t before_ms; /* The change was made before this cluster time. */
};

enum { CHANGE_KEY_SIZE_MAX = 18 };

struct slice change_key(int64_t revision, uint64_t sub, uint8_t room[CHANGE_KEY_SIZE_MAX]);
struct change change_of(const struct item *item);

/* Stores a change with the cluster time of the map. `scratch` is overwritten. */
void change_store(struct map *map, const struct change *change, struct buf *scratch);

/* Moves the place to this change, or to the first one after it. */
void change_seek(const struct map *map, int64_t revision, uint64_t sub,
                 struct elements_place *ret_place);
bool change_next(const struct map *map, struct elements_place *place, struct change *ret_change);

/* ---- leases ---- */

enum { LEASE_ENDS = 'e', LEASE_KEYS = 'k', LEASE_FACTS = 'l', LEASE_PREFIX_SIZE = 9 };

/* Returns a key of LEASES: one of the three letters, a number, and `rest` of any size. */
struct slice lease_key(uint8_t letter, uint64_t number, struct slice rest, struct key_room *room);

#endif

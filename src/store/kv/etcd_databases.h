/*
 * What the core must know about the hidden databases of etcd's keyspace, whose layout belongs to
 * src/etcd/state. In a build without that feature, features_databases returns NULL, the
 * databases are empty, and no link follows an etcd.
 */
#ifndef STORE_KV_ETCD_DATABASES_H
#define STORE_KV_ETCD_DATABASES_H

#include "base/limits.h"
#include "store/feature.h"

struct item_facts;
struct key_memory;

/* Room for a key of an item, or for a bound to search for. */
struct key_room {
    uint8_t bytes[2 * (ETCD_KEY_SIZE_MAX + 1) + 10];
};

struct etcd_databases {
    /* Whether an item that was loaded from a snapshot into one of the databases is valid. */
    bool (*item_is_sound)(unsigned database, struct slice key, struct slice value,
                          const struct item_facts *facts);
    /* If etcd's auth is enabled, creates or replaces an etcd user with the role root and this
     * password hash. `scratch` is overwritten. */
    void (*restore_root)(struct map *map, struct slice name, struct slice hash,
                         struct buf *scratch);
    /* Continues at this revision, as after a restore. */
    void (*skip_revisions)(struct map *map, int64_t revision);

    /* ---- internal calls. kv.h has the contracts. ---- */
    uint64_t (*kept_size)(const struct map *map, const struct command *call);
    bool (*reply_is_cut_off)(const struct reply *reply);

    /* ---- measuring: memory_scan.h ---- */
    uint64_t (*history_bytes)(const struct map *map);
    int64_t (*compacted)(const struct map *map); /* the revision of the last Compact */
    /* Convert between a key and the position of its old versions in ETCD_HISTORY_DATABASE. */
    struct slice (*history_position)(struct slice key, struct key_room *room);
    struct slice (*history_key)(struct slice position, struct key_room *room);
    /* Sets the size of the value, and the bytes that this version has in the log of changes. */
    void (*measure)(const struct item *item, struct slice name, int64_t compacted,
                    struct key_memory *key);

    /* ---- following another etcd: store/records/follow.h ---- */
    /* Whether the call changes etcd's users or roles in a way that the next import would undo. */
    bool (*import_would_undo)(const struct command *call);
    /* Hands the keyspace over to clients. Restarts all leases, which their holders have been
     * renewing in etcd, and makes an incomplete copy readable. */
    void (*end_import)(struct map *map);
    /* Keeps all present leases from expiring until they are released. */
    void (*hold_leases)(struct map *map);
    /* Releases the lease with this decimal id, which has expired at the source. */
    void (*release_lease)(struct map *map, struct slice id);
    /* Releases all leases, and restarts them, because the source may just have renewed them. */
    void (*release_leases)(struct map *map);
};

#endif

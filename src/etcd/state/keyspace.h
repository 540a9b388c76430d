/*
 * What a server reads of etcd's keyspace, besides ranges (range.h): revisions, changes and leases.
 * These functions take the map of the state machine (kv_map), and change nothing.
 *
 * Iterators and the slices that they return point into the map, so they must not be kept across an
 * entry or a turn. To resume later, begin a new iterator after the last result.
 */
#ifndef ETCD_STATE_KEYSPACE_H
#define ETCD_STATE_KEYSPACE_H

#include "base/bytes.h"
#include "store/kv/etcd_databases.h"
#include "store/tree/elements.h"

struct map;

/* Returns the newest revision. That of an unused keyspace is 1. Any entry may change it. */
int64_t etcd_revision(const struct map *map);

/* Returns the revision of the last Compact, or -1. Ranges and watches may begin there or later. */
int64_t etcd_compacted(const struct map *map);

/* Whether a Compact to this revision is applied, and all that it has freed is removed. A Compact
 * with `physical` waits for that. */
bool etcd_is_swept(const struct map *map, int64_t revision);

/* Returns the newest revision that is known to be from before this cluster time, or 0. */
int64_t etcd_revision_before(const struct map *map, uint64_t time_ms);

/* Returns the revision to compact to so that about `count` of the oldest changes are swept, or the
 * newest revision if there are fewer. */
int64_t etcd_revision_after_changes(const struct map *map, uint64_t count);

struct etcd_sizes {
    uint64_t keys;
    uint64_t bytes;         /* the memory of the whole keyspace */
    uint64_t history_bytes; /* the share of `bytes` for old versions and changes */
    uint64_t changes_bytes; /* the share of that for changes; deletions add to it */
};

struct etcd_sizes etcd_sizes(const struct map *map);

/* Whether the map contains any item of the keyspace. */
bool etcd_is_used(const struct map *map);

/* For a state restored from a backup: advances the keyspace to `revision`, or by a billion if it
 * has already reached `revision`, and compacts up to there. This cancels every earlier watch. */
void etcd_continue_restored(struct map *map, int64_t revision);

/* ---- changes ---- */

struct etcd_change {
    int64_t revision;
    uint64_t sub; /* its place among the changes of the revision, from 0 on */
    struct slice key;
    bool is_delete;
};

struct etcd_changes {
    const struct map *map;
    int64_t compacted;
    struct elements_place place;
};

/* Begins with the change `sub` of a revision, or with the next one that exists. The revision is at
 * least etcd_compacted. Each revision above 1 has a change, except that of a restore. */
void etcd_changes_begin(struct etcd_changes *changes, const struct map *map, int64_t revision,
                        uint64_t sub);
bool etcd_changes_next(struct etcd_changes *changes, struct etcd_change *ret_change);

/* Appends the change as one field `events` of a WatchResponse, with its tag and size. It has no
 * prev_kv if the key was absent, or if the change is at the compacted revision. */
void etcd_change_put_event(const struct etcd_changes *changes, const struct etcd_change *change,
                           bool with_prev_kv, struct buf *out);

/* ---- leases ---- */

/* A lease exists until an entry revokes or ends it, so `end_ms` may have passed. */
struct etcd_lease {
    int64_t id;
    int64_t ttl;     /* granted seconds */
    uint64_t end_ms; /* cluster time */
};

/* Whether the lease was revoked or has expired, and only exists until its remaining keys are
 * deleted. */
static inline bool etcd_lease_is_ending(const struct etcd_lease *lease)
{
    return lease->ttl == 0;
}

/* Returns false if the lease does not exist. */
bool etcd_lease_find(const struct map *map, int64_t id, struct etcd_lease *ret_lease);

/* Returns the whole seconds that are left at this cluster time, from 0 to the granted ones. */
int64_t etcd_lease_seconds_left(const struct etcd_lease *lease, uint64_t now_ms);

/* Returns when the first lease ends, or UINT64_MAX. */
uint64_t etcd_leases_first_end_ms(const struct map *map);

/* Iterates over all leases, or over the keys of one lease. */
struct etcd_lease_walk {
    const struct map *map;
    int64_t id;
    struct elements_place place;
};

/* Takes logarithmic time. */
uint64_t etcd_leases_count(const struct map *map);

/* Starts after the lease `after`, or at the first if that is 0. Ids are ordered as unsigned. */
void etcd_leases_begin(struct etcd_lease_walk *walk, const struct map *map, int64_t after);
bool etcd_leases_next(struct etcd_lease_walk *walk, struct etcd_lease *ret_lease);

/* Iterates in key order, starting after the key `after`, or at the first if that is empty. */
void etcd_lease_keys_begin(struct etcd_lease_walk *walk, const struct map *map, int64_t id,
                           struct slice after);
bool etcd_lease_keys_next(struct etcd_lease_walk *walk, struct slice *ret_key);

/* ---- for the core: databases.c ---- */

extern const struct etcd_databases etcd_databases;

#endif

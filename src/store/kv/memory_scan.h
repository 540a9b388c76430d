/*
 * Measures the keys of one keyspace in small steps, between which the keys may change. It feeds
 * them to a breakdown in order, and an etcd key together with its old versions.
 *
 * A key's size is computed from that key alone, so it reveals nothing about its neighbors in the
 * tree. It takes constant time, even for a large collection.
 */
#ifndef STORE_KV_MEMORY_SCAN_H
#define STORE_KV_MEMORY_SCAN_H

#include "base/limits.h"
#include "store/kv/breakdown.h"

struct map;

/* A keyspace is a Redis database, or this one. */
enum { KEYSPACE_ETCD = DATABASES, KEYSPACES };

enum scan_verdict {
    SCAN_COUNT,
    SCAN_SKIP, /* this key, and all keys before *ret_bound if the filter sets it */
    SCAN_STOP, /* Skip this key and all later ones. */
};

typedef enum scan_verdict scan_filter(void *context, struct slice key, unsigned type,
                                      struct slice *ret_bound);

enum { SCAN_TREES = 2 }; /* the current keys, and etcd's history */

struct memory_scan {
    /* The owner may set these before the first step: */
    scan_filter *filter; /* NULL: all keys count */
    void *context;
    uint64_t counted_max; /* The scan ends early after about so many records. */

    struct breakdown breakdown; /* Its names lack the prefix. */
    uint64_t visited;           /* records: keys, and old versions of etcd keys */
    uint64_t counted;           /* those of them that are in the breakdown */
    /* If the scan ended early, the `from` that resumes it: a prefix of a key that passed the
     * filter. */
    struct buf next;

    unsigned keyspace;
    struct buf prefix;
    struct buf positions[SCAN_TREES];
    bool is_over[SCAN_TREES];
};

/* Covers the keys with this prefix whose remaining bytes are not less than `from`. */
struct memory_scan *memory_scan_new(unsigned keyspace, struct slice prefix, struct slice from);
void memory_scan_free(struct memory_scan *scan); /* may be NULL */

/* Works for some tens of microseconds. Returns true when the scan has ended. */
bool memory_scan_step(struct memory_scan *scan, const struct map *map);

/* Returns the number of records from the key `first` up to `end`. An empty `end` is no limit. */
uint64_t memory_scan_count(const struct map *map, unsigned keyspace, struct slice first,
                           struct slice end);

#endif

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
#include "store/tree/item.h"

/* ---- the breakdown ---- */

/*
 * Adds up the memory of keys by prefix and by type, in a fixed amount of memory.
 *
 * A prefix ends with ':' or '/', as in the key browser, or after GROUP_NAME_SIZE_MAX bytes. Each
 * key belongs to one group on each level, down to the group of the key itself:
 *
 *     user:7:cart      level 0 "user:"      level 1 "user:7:"      level 2 "user:7:cart"
 *
 * Keys arrive in order, so a group is complete when the first key outside it arrives. A level keeps
 * only its largest groups, and their sums are exact. It also keeps its first and last group, so
 * that the breakdowns of adjacent ranges of keys can be merged exactly.
 */

enum {
    BREAKDOWN_LEVELS = 6,
    RANKED_GROUPS_MAX = 50,
    LEVEL_GROUPS_MAX = RANKED_GROUPS_MAX + 2,
    GROUP_NAME_SIZE_MAX = 512,
    LARGEST_KEYS_MAX = 20,
};

/* These continue enum value_type. */
enum { TYPE_ETCD_KEY = VALUE_TYPES, TYPE_ETCD_HISTORY, BREAKDOWN_TYPES };

const char *breakdown_type_name(unsigned type);

struct key_group {
    struct buf name;
    bool is_key;   /* The name is a whole key, and not a prefix. */
    unsigned type; /* only of the largest keys */
    uint64_t keys;
    uint64_t bytes;
    uint64_t type_bytes[BREAKDOWN_TYPES];
};

/* The largest group comes first. */
struct group_ranking {
    size_t count;
    struct key_group at[RANKED_GROUPS_MAX];
};

struct breakdown_level {
    struct key_group first; /* unused while its `bytes` are 0 */
    struct group_ranking ranking;
    struct key_group open; /* of the last key, if the level is below `depth` */
};

/* A zeroed struct is empty. */
struct breakdown {
    struct key_group total;
    uint64_t type_keys[BREAKDOWN_TYPES];
    struct group_ranking largest_keys; /* `bytes` is the size of the value */
    struct breakdown_level levels[BREAKDOWN_LEVELS];
    size_t depth;
    struct buf last_name; /* at most GROUP_NAME_SIZE_MAX bytes of it */
};

/* A key, or an old version of an etcd key. */
struct key_memory {
    struct slice name;
    unsigned type;
    uint64_t bytes;         /* of this type */
    uint64_t history_bytes; /* of TYPE_ETCD_HISTORY, in addition */
    uint64_t value_size;
};

void breakdown_done(struct breakdown *breakdown);

/* The name must not be less than the last one. */
void breakdown_add(struct breakdown *breakdown, const struct key_memory *key);

/* Returns the size of the shortest prefix of `name` that is greater than the last name, or 0 if
 * that prefix does not exist or is longer than GROUP_NAME_SIZE_MAX. */
size_t breakdown_split_size(const struct breakdown *breakdown, struct slice name);

/* Returns the groups of a level in no particular order. They are valid until the next change. */
size_t breakdown_groups(const struct breakdown *breakdown, size_t level,
                        const struct key_group *ret_groups[LEVEL_GROUPS_MAX]);

/* ---- the scan ---- */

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

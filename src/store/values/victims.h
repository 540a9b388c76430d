/*
 * Chooses the keys to evict, according to the cluster's policy. As in Redis, these are the least
 * valuable keys of a sample, which has `maxmemory-samples` keys for each evicted key. The sample is
 * spread over all keys of all databases.
 */
#ifndef STORE_VALUES_VICTIMS_H
#define STORE_VALUES_VICTIMS_H

#include "store/values/map.h"
#include "store/values/usage.h"

struct victim {
    struct slice key; /* valid until the next write to the map */
    uint64_t revision;
    uint64_t memory;   /* about what its deletion frees */
    uint64_t worth;    /* by the policy; the lowest is evicted first */
    uint32_t position; /* among the sampled keys, in the order of databases and names */
    uint8_t database;
};

struct victim_search {
    const struct map *map;
    const struct usage *usage;
    struct prng *chance;
    uint64_t memory;        /* that should be freed */
    uint64_t written_after; /* Only keys with a later revision may be evicted. */
    uint64_t spared_from;   /* Keys with this revision or a later one stay; 0: no such limit */
    unsigned first_database;
};

static inline bool policy_needs_expiry(enum eviction_policy policy)
{
    return policy < POLICY_ALLKEYS_LRU;
}

/* Whether the policy allows evicting this key. */
bool victim_is_allowed(const struct map *map, unsigned database, const struct item *item);

/* Returns the memory of the clients' keys that the policy never evicts, without the change stream.
 * It is a lower bound, which omits the overhead of the trees. Visits no keys. */
uint64_t victims_exempt_memory(const struct map *map);

/*
 * Returns the victims, least valuable first; the caller frees the array. They may free less memory
 * than requested, since a call is limited to a few milliseconds. There are none if no key may be
 * evicted.
 */
struct victim *victims_choose(const struct victim_search *search, size_t *ret_count);

#endif

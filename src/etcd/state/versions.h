/* The versions of single keys. Results point into the map, and are valid until the next write. */
#ifndef ETCD_STATE_VERSIONS_H
#define ETCD_STATE_VERSIONS_H

#include "base/bytes.h"

struct item;
struct items;
struct map;

struct etcd_version {
    struct slice value;
    int64_t create;
    int64_t modify;
    int64_t version;
    int64_t lease; /* 0: none */
    int64_t until; /* the revision that replaced or deleted it; 0: it is the current version */
};

/* Returns the current keys. etcd_version_of decodes their items. */
const struct items *etcd_current_keys(const struct map *map);
struct etcd_version etcd_version_of(const struct item *item);

/* Finds the newest version that was written at or before a revision, even if the key was deleted
 * since. Returns false if there is none, or if it is compacted. */
bool etcd_version_find(const struct map *map, struct slice key, int64_t revision,
                       struct etcd_version *ret_version);

#endif

/* Which shard a state or a backup holds. */
#ifndef TOOLS_COMMON_SHARD_FACTS_H
#define TOOLS_COMMON_SHARD_FACTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct map;

struct shard_facts {
    size_t count; /* of the cluster's shards; 0: the data is not that of a shard */
    size_t number;
    uint64_t origin; /* command/shard_directory.h */
};

struct shard_facts shard_facts_of(const struct map *map);

/* Does the same as backup_verify, and also finds the facts. It does not load the state. */
int shard_facts_of_backup(const char *path, struct shard_facts *ret_facts, char *error,
                          size_t error_size);

/* Checks that the data in `name` is the wanted shard's. A zero count or origin in `wanted` matches
 * any. Returns false with a message in `error`. */
bool shard_facts_check(struct shard_facts found, struct shard_facts wanted, const char *name,
                       char *error, size_t error_size);

#endif

/* Which shard a state or a backup holds. */
#ifndef TOOLS_COMMON_SHARD_FACTS_H
#define TOOLS_COMMON_SHARD_FACTS_H

#include <stddef.h>
#include <stdint.h>

struct kv;
struct map;
struct shard_directory;

struct shard_facts {
    /* The shards that the data knows of; a split may have added others since. 0: the data is not
     * that of a shard. 1: the cluster's first split has not moved any slots yet. */
    size_t count;
    size_t number;
    uint64_t origin; /* store/encoding/shard_directory.h */
};

struct shard_facts shard_facts_of(const struct map *map);

/* Does the same as backup_verify, and returns a state with only the shard's records and the trust
 * database. The caller frees it. */
int backup_read_records(const char *path, struct kv **ret_records, char *error, size_t error_size);

/* Does the same as backup_verify, and also finds the facts. It does not load the state. */
int shard_facts_of_backup(const char *path, struct shard_facts *ret_facts, char *error,
                          size_t error_size);

/* The same, and returns the backup's directory, or NULL without shards. The caller frees it. */
int shard_directory_of_backup(const char *path, struct shard_facts *ret_facts,
                              struct shard_directory **ret_directory, char *error,
                              size_t error_size);

/* Checks that the data in `name` is the wanted shard's, and knows of no more shards than `wanted`.
 * A zero count or origin in `wanted` matches any. Returns false with a message in `error`. */
bool shard_facts_check(struct shard_facts found, struct shard_facts wanted, const char *name,
                       char *error, size_t error_size);

/* The same, but also accepts data from before the split that has created the wanted shard. Only
 * the assembly can tell whether that data has the shard's slots. */
bool shard_facts_check_source(struct shard_facts found, struct shard_facts wanted, const char *name,
                              char *error, size_t error_size);

#endif

/*
 * A shard's replicated records. They are the items of an internal database, so snapshots, digests
 * and backups include them:
 *
 *     directory   command/shard_directory.h
 *     own         number u32 │ identity u64
 *     users       complete u64 │ newest u64 │ begun u64 │ digest u64 │ cursor
 */
#ifndef STATE_COMMANDS_SHARDS_RECORDS_H
#define STATE_COMMANDS_SHARDS_RECORDS_H

#include "command/shard_directory.h"

struct map;

enum {
    SHARD_NUMBER = 3303,  /* of the row of KV.SHARD, which changes the records */
    SHARDS_NUMBER = 3304, /* of KV.SHARDS, which returns them */
};

/* Which row of the directory was given to this cluster. */
struct shard_own {
    unsigned number;
    uint64_t identity;
};

/* The version of the users and settings that this shard has: shared_items.h. */
struct users_version {
    uint64_t complete;   /* All items are at least this new. */
    uint64_t newest;     /* No item is newer. */
    uint64_t begun;      /* of the first page of the copy that is in progress */
    uint64_t digest;     /* shard 0: of the items, when they got this version */
    struct slice cursor; /* the last item of that copy so far, borrowed; empty: no copy */
};

/* These return zeros or an empty slice in a cluster without shards. */
struct slice shard_stored_directory(const struct map *map);
struct shard_own shard_stored_own(const struct map *map);
struct users_version shard_users_version(const struct map *map);

/* After these, call shard_records_load. */
void shard_store_directory(struct map *map, const struct shard_directory *directory);
void shard_store_own(struct map *map, struct shard_own own);
void shard_store_users_version(struct map *map, const struct users_version *version);

/* Fills `map->shard` from the items. Returns false if they are invalid. */
bool shard_records_load(struct map *map);

#endif

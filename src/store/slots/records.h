/*
 * A shard's replicated records. They are the items of an internal database, so snapshots, digests
 * and backups include them:
 *
 *     directory   store/encoding/shard_directory.h
 *     own         number u32 │ identity u64
 *     users       complete u64 │ newest u64 │ begun u64 │ digest u64 │ cursor
 *     split       ticket u64 │ phase u8 │ generation u64 │ index u64 │ time_ms u64 │ directory
 *     sweep       the first key that the sweep has not visited; no item: there is no sweep
 *
 * The prefix rules (base/pins.h) are an item of the settings instead, because all shards share
 * them, and a cluster may have them before it has shards.
 */
#ifndef STORE_SLOTS_RECORDS_H
#define STORE_SLOTS_RECORDS_H

#include "store/encoding/shard_directory.h"

struct map;

enum {
    SHARD_NUMBER = 3303,  /* of the row of KV.SHARD, which changes the records */
    SHARDS_NUMBER = 3304, /* of KV.SHARDS, which returns them */
    PIN_NUMBER = 3305,    /* of KV.PIN, which changes the prefix rules */
    PINS_NUMBER = 3306,   /* of KV.PINS, which returns them */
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
    uint64_t digest;     /* of the items when they got this version; in a copy, plus `newest` */
    struct slice cursor; /* the last item of that copy so far, borrowed; empty: no copy */
};

/* This shard's part in splits: src/shards/split/README.md. */
struct shard_split {
    uint64_t ticket; /* the highest one so far: store/encoding/shard_split.h */
    enum split_phase phase;
    uint64_t generation;    /* of the parent's terms */
    uint64_t index;         /* of FREEZE */
    uint64_t time_ms;       /* of RELEASE */
    struct slice directory; /* after the split; borrowed, and empty with SPLIT_NONE */
};

/* These return zeros or an empty slice in a cluster without shards. */
struct slice shard_stored_directory(const struct map *map);
struct shard_own shard_stored_own(const struct map *map);
struct users_version shard_users_version(const struct map *map);
struct shard_split shard_stored_split(const struct map *map);
struct slice shard_sweep_cursor(const struct map *map);

/* Returns the encoded rules, or an empty slice. */
struct slice shard_stored_pins(const struct map *map);

/* After these, call shard_records_load. */
void shard_store_directory(struct map *map, const struct shard_directory *directory);
void shard_store_own(struct map *map, struct shard_own own);
void shard_store_users_version(struct map *map, const struct users_version *version);
void shard_store_split(struct map *map, const struct shard_split *split);
void shard_store_pins(struct map *map, const struct pins *pins);
/* NULL ends the sweep. */
void shard_store_sweep_cursor(struct map *map, const struct slice *cursor);

/* Fills `map->shard` from the items. Returns false if they are invalid. */
bool shard_records_load(struct map *map);

#endif

/*
 * Plans `kvapp client shard split`: the directory with one more shard.
 *
 * Two splits must never give their new shards the same number. So the operator first sends
 * KV.SHARD PREPARE with a new ticket to every shard, and then KV.SHARD SPLIT to the parent. A shard
 * refuses PREPARE if it is splitting, knows of more shards, or has seen such a ticket. The parent
 * refuses SPLIT if it has seen a higher ticket since. A cluster without shards needs no PREPARE.
 */
#ifndef STORE_ENCODING_SHARD_SPLIT_H
#define STORE_ENCODING_SHARD_SPLIT_H

#include "store/encoding/shard_assembly.h"

struct split_wish {
    unsigned parent;
    /* The parent's cluster id, port offset and members. It is used only if the cluster has no
     * shards yet. */
    struct shard_row first_row;
    /* The new servers, whose ids are chosen. The first data member leads first. */
    size_t member_count;
    struct shard_member members[MEMBERS_MAX];
    uint64_t used_id;  /* Their ids are higher. */
    const bool *slots; /* for each slot, whether it moves; NULL: the upper half of the parent's */
};

struct split_plan {
    uint64_t ticket;
    struct shard_directory before; /* for PREPARE */
    struct shard_directory after;  /* for SPLIT; its last row is the new shard */
    char error[512];
};

/* Fills a zeroed plan, or returns false with its `error`. `reports` are those of the leaders of all
 * shards, or the one report of a cluster without shards. */
bool shard_split_plan(const struct shard_report *reports, size_t count,
                      const struct split_wish *wish, struct prng *chance, struct split_plan *plan);

#endif

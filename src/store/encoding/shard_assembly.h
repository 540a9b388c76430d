/*
 * Plans `kvapp client shard assemble`: which clusters take a row of the directory. A new, restored
 * or recovered cluster serves nothing before that. Otherwise it could serve slots that another
 * cluster still has, or replace the users of all shards by its own.
 */
#ifndef STORE_ENCODING_SHARD_ASSEMBLY_H
#define STORE_ENCODING_SHARD_ASSEMBLY_H

#include "base/prng.h"
#include "store/encoding/shard_directory.h"

/* What KV.SHARDS returns. */
struct shard_report {
    struct shard_directory *directory; /* NULL: the cluster has never been a shard. */
    unsigned number;
    uint64_t identity;
    uint64_t users_complete;
    uint64_t users_newest;
    uint64_t ticket;  /* store/encoding/shard_split.h */
    bool is_sweeping; /* It still stores keys that a split has moved. */
    enum split_phase phase;
    /* Unless the phase is SPLIT_NONE, the shard that the split creates: */
    unsigned child;
    unsigned child_slot_count;
    struct shard_row child_row;
};

/* The cluster that the operator has listed for a shard. */
struct shard_candidate {
    struct shard_report report;
    struct shard_row row; /* its cluster id, port offset and members */
};

enum assembly_step {
    ASSEMBLY_KEPT,     /* It is assembled already, and only gets the new rows: KV.SHARD MERGE. */
    ASSEMBLY_NEW,      /* It takes a row that has never had data: KV.SHARD ASSIGN. */
    ASSEMBLY_RESTORED, /* It takes its row with the data of a backup or of a recovered server. */
    ASSEMBLY_EMPTY,    /* It takes a row without the data that the shard has had. */
};

struct shard_assembly {
    struct shard_directory directory;
    enum assembly_step steps[SHARDS_MAX];
    /* The rows of a running cluster that are replaced. The others have no members. */
    struct shard_row replaced[SHARDS_MAX];
    char error[512];
};

/*
 * Fills a zeroed plan, or returns false with its `error`. `owners` divides the slots of a new
 * cluster, and may be NULL for equal ranges.
 *
 * Send ASSIGN in the order of the shards, stop at the first error, and send MERGE afterwards. Then
 * an interrupted assembly can be planned again, and of two simultaneous ones only one succeeds.
 */
bool shard_assembly_plan(const struct shard_candidate *candidates, size_t count,
                         const uint8_t *owners, struct prng *chance, struct shard_assembly *plan);

/* Returns the first version of the users that shard 0 creates in an epoch. It is above all those of
 * earlier epochs, which a restored shard 0 does not know. */
static inline uint64_t users_version_of_epoch(uint64_t epoch)
{
    return epoch << 32;
}

#endif

/* Adapts the shard records of a restored state to the cluster that it will be a part of. */
#ifndef TOOLS_RESTORE_RESTORE_SHARD_H
#define TOOLS_RESTORE_RESTORE_SHARD_H

#include "kvapp/raft.h"

struct kv;
struct shard_directory;

struct shard_restore {
    const char *name;    /* of the backup */
    uint64_t cluster_id; /* of the backup */
    /* Those of the new cluster, with the backup's feature level. A shard may need a higher one. */
    struct raft_membership *members;
    const struct shard_directory *directory; /* of the new cluster, or NULL */
    unsigned number;
    bool has_shard; /* The server gets the option --shard. */
    bool is_of_set;
};

/* All members make the same change. Returns false with a message in `error`. */
bool restore_shard_records(const struct shard_restore *restore, struct kv *kv, char *error,
                           size_t error_size);

#endif

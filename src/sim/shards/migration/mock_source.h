/*
 * A model of a kvapp cluster that is the source of a migration. It has one to four shards, each
 * with a replication stream. It appends to keys, deletes them, flushes shards and splits them,
 * until a cut-over fences it.
 *
 * Each append has its own number, so a value shows which writes it includes, and in which order.
 */
#ifndef SIM_SHARDS_MIGRATION_MOCK_SOURCE_H
#define SIM_SHARDS_MIGRATION_MOCK_SOURCE_H

#include "sim/shards/run.h"
#include "tools/migrate/from_redis/position.h"

enum { MOCK_KEYS = 48 };

struct mock_key {
    char name[KEY_NAME_SIZE];
    unsigned slot;
    struct buf writes; /* struct mock_write */
};

struct mock_stream {
    char id[REPLICATION_ID_SIZE + 1];
    struct buf bytes;
    uint64_t announced_offset; /* The parent's stream announces this one up to that offset. */
};

struct mock_source {
    struct sharded *run;
    struct shard_directory directory;
    struct mock_stream streams[SIMULATED_SHARDS_MAX];
    struct mock_key keys[MOCK_KEYS];
    struct sim_event next;
    uint64_t append_count;
    uint64_t revision; /* of the last write */
    bool is_fenced;
};

void mock_source_init(struct mock_source *source, struct sharded *run);
void mock_source_done(struct mock_source *source);

static inline unsigned mock_source_owner(const struct mock_source *source,
                                         const struct mock_key *key)
{
    return source->directory.owners[key->slot];
}

/* Sets `value` to what the key had at an offset of a shard's stream; empty if it did not exist. The
 * shard is the key's owner, or one from which that was split. */
void mock_key_read(const struct mock_key *key, unsigned shard, uint64_t offset, struct buf *value);

#endif

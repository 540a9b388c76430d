/*
 * Redis replicates a command that creates a Bloom filter without the parameters that it took from
 * its settings. The migration adds them, so that both sides create the same filter.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_BLOOM_DEFAULTS_H
#define TOOLS_MIGRATE_FROM_REDIS_BLOOM_DEFAULTS_H

#include "tools/connection/resp_channel.h"

enum bloom_setting { BF_ERROR_RATE, BF_INITIAL_SIZE, BF_EXPANSION_FACTOR, BF_SETTINGS };

/* A value is empty if it is unknown, or equal to kvapp's. */
struct bloom_defaults {
    char values[BF_SETTINGS][64];
    bool are_known; /* False if the source has no such module, or may be hiding a value. */
};

/* Redis 8 and Valkey have settings, and RedisBloom 2 has module arguments. Returns false with
 * channel->error. */
bool bloom_defaults_read(struct channel *channel, struct bloom_defaults *ret_defaults);

/* Warns of each setting that the cluster lacks after the cut-over. */
void bloom_defaults_warn(const struct bloom_defaults *defaults);

/* These append the request that replaces BF.ADD or BF.MADD, BF.INSERT, and BF.RESERVE. They take a
 * command whose name was removed, but still counts in `number`. */
void bloom_defaults_put_add(const struct bloom_defaults *defaults, struct response arguments,
                            struct buf *out);
void bloom_defaults_put_insert(const struct bloom_defaults *defaults, struct response arguments,
                               struct buf *out);
void bloom_defaults_put_reserve(const struct bloom_defaults *defaults, struct response arguments,
                                struct buf *out);

#endif

/*
 * Redis replicates a command that creates a Bloom filter without the parameters that it took from
 * its bf-* settings. The migration adds them, so that both sides create the same filter.
 */
#ifndef TOOLS_MIGRATE_REDIS_BLOOM_DEFAULTS_H
#define TOOLS_MIGRATE_REDIS_BLOOM_DEFAULTS_H

#include "protocol/resp/resp_client.h"

enum bloom_setting { BF_ERROR_RATE, BF_INITIAL_SIZE, BF_EXPANSION_FACTOR, BF_SETTINGS };

/* A value is empty if it is unknown, or equal to kvapp's. */
struct bloom_defaults {
    char values[BF_SETTINGS][64];
};

#define BLOOM_DEFAULTS_REQUEST WORDS("CONFIG", "GET", "bf-*")

/* Takes the reply to that request, which may be an error. */
struct bloom_defaults bloom_defaults_of(struct response reply);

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

/*
 * Follows one primary:
 *
 *     feed ─► temporary file ─► full_sync.c, then stream.c ─► applier ─► the cluster
 *       ▲                                                        │
 *       └────────────── ACK of the committed offset ◄────────────┘
 */
#ifndef TOOLS_MIGRATE_REDIS_FOLLOWER_H
#define TOOLS_MIGRATE_REDIS_FOLLOWER_H

#include "tools/migrate/follow.h"
#include "tools/migrate/redis/feed.h"
#include "tools/migrate/redis/source.h"

/* The part of the stream that was read from the feed, but not applied yet. */
struct stream_input {
    struct buf bytes;
    size_t scanned; /* the size of the complete commands of an incomplete MULTI */
};

struct follower {
    struct link_follower base; /* Its name is the address of the server in use. */
    const struct shard *shard;
    bool is_kvapp;            /* Any of the URL's servers can continue the stream. */
    bool ignores_zero_scores; /* as in struct source */
    const struct migration *migration;
    bool has_connected;
    size_t declined_count; /* full syncs that were declined since the last connection */
    struct feed feed;
    struct position position; /* of the commands given to the applier */
    struct stream_input input;
    uint64_t copy_count; /* transactions of all full syncs, for their positions */
    bool has_caught_up;
    bool is_quiet;
    uint64_t reported_us;
    uint64_t reported_offset;
};

/* Follows the shard's link until it ends. The caller sets `shard`, `is_kvapp`,
 * `ignores_zero_scores`, and the group and `may_replace` of the base. */
enum link_end follower_run(struct follower *follower, struct migration *migration,
                           const atomic_bool *stops);

/* Handles replies, acknowledges and reports progress. Returns false if the link has ended. */
bool follower_poll(struct follower *follower);

/* full_sync.c: submits the RDB file that the feed receives. Returns false if the link has ended or
 * the source's connection was lost. */
bool follower_load_file(struct follower *follower);

/* stream.c: submits all complete commands and transactions of `input`. */
bool follower_apply_stream(struct follower *follower);

#endif

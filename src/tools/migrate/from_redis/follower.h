/*
 * Follows one primary:
 *
 *     feed ─► temporary file ─► full_sync.c, then stream.c ─► applier ─► the cluster
 *       ▲                                                        │
 *       └────────────── ACK of the committed offset ◄────────────┘
 *
 * Unless the source is kvapp, recopy.c copies the keys of JSON commands over a second connection.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_FOLLOWER_H
#define TOOLS_MIGRATE_FROM_REDIS_FOLLOWER_H

#include "tools/migrate/follow.h"
#include "tools/migrate/from_redis/dirty_keys.h"
#include "tools/migrate/from_redis/feed.h"
#include "tools/migrate/from_redis/source.h"

#include <pthread.h>
#include <stdatomic.h>

/* The part of the stream that was read from the feed, but not applied yet. */
struct stream_input {
    struct buf bytes;
    size_t scanned; /* the size of the complete commands of an incomplete MULTI */
};

/* The address of a Redis Cluster's primary, which one thread updates after a failover for the
 * thread of its follower. */
struct current_primary {
    pthread_mutex_t lock;
    char address[ADDRESS_SIZE_MAX];
    atomic_bool has_changed; /* since the last current_primary_take */
};

static inline void current_primary_set(struct current_primary *primary,
                                       const char address[ADDRESS_SIZE_MAX])
{
    (void)pthread_mutex_lock(&primary->lock);
    if (strcmp(primary->address, address) != 0) {
        memcpy(primary->address, address, ADDRESS_SIZE_MAX);
        atomic_store(&primary->has_changed, true);
    }
    (void)pthread_mutex_unlock(&primary->lock);
}

static inline void current_primary_take(struct current_primary *primary,
                                        char ret_address[ADDRESS_SIZE_MAX])
{
    (void)pthread_mutex_lock(&primary->lock);
    memcpy(ret_address, primary->address, ADDRESS_SIZE_MAX);
    atomic_store(&primary->has_changed, false);
    (void)pthread_mutex_unlock(&primary->lock);
}

struct follower {
    struct link_follower base; /* Its name is the address of the server in use. */
    const struct shard *shard;
    const struct source *source; /* Other threads share it. */
    const struct migration *migration;
    struct current_primary *primary; /* NULL unless the cluster has shards */
    char address[ADDRESS_SIZE_MAX];  /* taken from `primary` */
    bool has_connected;
    size_t declined_count; /* full syncs that were declined since the last connection */
    struct feed feed;
    struct position position;  /* of the commands given to the applier */
    struct position submitted; /* of the last transaction; `input` begins there */
    struct stream_input input;
    struct dirty_keys keys;
    struct loss_writer writer;
    struct channel dumps;
    uint64_t large_copied; /* bytes of the large keys that were copied since the last pause */
    uint64_t copy_count;   /* transactions of full syncs and split copies, for their positions */
    bool has_caught_up;
    bool is_quiet;
    uint64_t reported_us;
    uint64_t reported_offset;
};

/* All primaries have the same indexes, and so do all shards. */
static inline bool follower_copies_indexes(const struct follower *follower)
{
    return follow_is_first(&follower->base) && follower->base.applier.target->shard == 0;
}

/* Follows the shard's link until it ends. The caller sets `shard`, `source`, and the group and
 * `may_replace` of the base. */
enum link_end follower_run(struct follower *follower, struct migration *migration,
                           const atomic_bool *stops);

/* Handles replies, acknowledges and reports progress. Returns false if the link has ended. */
bool follower_poll(struct follower *follower);

/* full_sync.c: submits the RDB file that the feed receives. Returns false if the link has ended or
 * the source's connection was lost. */
bool follower_load_file(struct follower *follower);

/* Makes the stream continue at this position, with which `input` begins. */
void follower_continue_at(struct follower *follower, struct position position);

/* Ends the connection, so that the next one begins with a full sync. Returns false. */
bool follower_demand_sync(struct follower *follower, const char *reason);

/* stream.c: submits all complete commands and transactions of `input`. After a failure, `input` has
 * those that were not submitted. */
bool follower_apply_stream(struct follower *follower);

/* recopy.c: gives the dirty keys to the applier. A failure ends the link or the connection. */
bool follower_copy_dirty_keys(struct follower *follower);

/* recopy.c: opens `dumps`, unless it is open. */
bool follower_reach_dumps(struct follower *follower);

/* recopy.c: whether the stream that the feed has resumed has all writes that copies include. After
 * a failover, the new primary may lack some. */
bool follower_shares_history(struct follower *follower);

/* ---- history.c ---- */

/* The server that a follower is connected to. Its address is the follower's name. */
struct history_source {
    const struct migration *migration; /* of the follower's thread */
    bool is_kvapp;
    const char *stream_id; /* of the follower's replication stream; NULL with --scan */
};

/* The step check_history of follow.h. Prints why it fails. A first copy that is still partial
 * needs no check. */
bool history_check(struct link_follower *follower, struct history_source source);

/* Records the identity of a source whose copy is whole. After a failure, the next check only has
 * less evidence. */
void history_remember(struct link_follower *follower, struct history_source source);

#endif

/*
 * Follows one primary:
 *
 *     feed ─► temporary file ─► full_sync.c, then stream.c ─► applier ─► the cluster
 *       ▲                                                        │
 *       └────────────── ACK of the committed offset ◄────────────┘
 *
 * recopy.c copies the keys of commands that cannot be repeated, over a second connection.
 *
 * After a restart, the cluster's shards may have different positions. The stream resumes at the
 * lowest one, and a transaction ends at each of the others. So a shard either skips a transaction,
 * or needs all of it.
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

/* The servers that have a primary's stream. One thread updates them, after a failover or a change
 * of members, for the thread of the follower. */
struct current_servers {
    pthread_mutex_t lock;
    struct address_list servers;
    atomic_bool has_changed; /* since the follower has last taken them */
};

struct follower {
    struct link_follower base; /* Its name is the address of the server in use. */
    const struct shard *shard;
    const struct source *source; /* Other threads share it. */
    struct migration *migration;
    struct current_servers *current;
    struct address_list servers; /* taken from `current` */
    char address[ADDRESS_SIZE_MAX];
    size_t next_server;
    unsigned swept;        /* the cluster's shards in which the link has only some of the keys */
    bool is_clear;         /* The cluster has none of its keys. */
    size_t declined_count; /* full syncs that were declined since the last connection */
    struct feed feed;
    struct position position;     /* of the commands given to the applier */
    struct position submitted;    /* of the last transaction; `input` begins there */
    uint64_t offsets[SHARDS_MAX]; /* of the shards that the applier skips */
    struct stream_input input;
    struct dirty_keys keys;
    struct buf words; /* for request_keys_find */
    struct loss_writer writer;
    struct channel dumps;
    uint64_t large_copied; /* bytes of the large keys that were copied since the last pause */
    uint64_t copy_count;   /* transactions of full syncs and split copies, for their positions */
    bool wants_sync;       /* The source could have resumed. */
    bool has_caught_up;
    bool is_quiet;
    uint64_t reported_us;
    uint64_t reported_offset;
};

static inline unsigned follower_number(const struct follower *follower)
{
    return (unsigned)(follower->shard - follower->source->shards);
}

/* Follows the shard's link until it ends. The caller sets `shard`, `source`, `current`, `is_clear`
 * and the base's `may_replace`. */
enum link_end follower_run(struct follower *follower, struct migration *migration,
                           const atomic_bool *stops);

/* The parts of follower_run that concern only the cluster. The simulator brings its own source. */
void follower_init(struct follower *follower, struct migration *migration,
                   const atomic_bool *stops);
void follower_done(struct follower *follower);

/* Handles replies, acknowledges and reports progress. Returns false if the link has ended. */
bool follower_poll(struct follower *follower);

/* full_sync.c: submits the RDB file that the feed receives. Returns false if the link has ended or
 * the source's connection was lost. */
bool follower_load_file(struct follower *follower);

/* Makes the stream continue at this position, with which `input` begins. */
void follower_continue_at(struct follower *follower, struct position position);

/* Returns the highest offset of any of the cluster's shards that the stream has not reached. */
uint64_t follower_highest_offset(const struct follower *follower);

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

/* ---- link_slots.c ---- */

/* Sets `swept`, and the applier's `flushed`. */
void follower_compare_slots(struct follower *follower);

/* Ends the link, before a full sync changes anything, if the cluster cannot sweep. */
bool follower_may_sweep(struct follower *follower);

/* The step `sweep` of follow.h. */
bool follower_sweep(struct link_follower *base);

/* Takes the argument of a PING of the stream. Returns whether that announces a shard which has no
 * link yet. */
bool follower_finds_split(const struct follower *follower, struct slice text, unsigned *ret_child,
                          char ret_position[LINK_TEXT_SIZE]);

/* Creates the link of a new shard of the source, and ends this one. Returns false. */
bool follower_branch(struct follower *follower, unsigned child, const char *position);

/* Gives a link to each shard of the source's directory that was split from this one and lacks it.
 * Returns true if there is none. Otherwise, this link ends. */
bool follower_branch_for_copy(struct follower *follower, const struct shard_directory *directory);

/* Checks that a kvapp server belongs to the link's shard. Before a full sync, which lacks the keys
 * that splits have moved, also gives those shards their links. */
bool follower_check_server(struct follower *follower, struct channel *server, bool copies);

/* Adds a loss, and returns true, if this is a local key that no link copies. */
bool follower_loses_key(struct follower *follower, uint64_t database, struct slice key);

/* ---- history.c ---- */

/* The server that a follower is connected to. Its address is the follower's name. */
struct history_source {
    struct migration *migration; /* of the follower's thread */
    const struct source *whole;
    unsigned number;       /* of the primary */
    const char *stream_id; /* of the follower's replication stream; NULL with --scan */
};

/* The step check_history of follow.h. Prints why it fails. A first copy that is still partial
 * needs no check. */
bool history_check(struct link_follower *follower, struct history_source source);

/* Records the identity of a source whose copy is whole. After a failure, the next check only has
 * less evidence. */
void history_remember(struct link_follower *follower, struct history_source source);

#endif

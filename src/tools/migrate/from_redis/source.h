/* A Redis, Valkey, Redis Cluster or kvapp cluster as a source: its primaries, and their links. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SOURCE_H
#define TOOLS_MIGRATE_FROM_REDIS_SOURCE_H

#include "tools/migrate/applier.h"
#include "tools/migrate/hand_over.h"
#include "tools/migrate/loss_list.h"

#define REDIS_LINK "redis" /* of a source with one primary */

enum { TOKEN_SIZE = 24, RUN_ID_SIZE = 41 };

/* How a primary's writes were blocked (fence.h), from the least to the most durable way. */
enum fence { FENCE_NONE, FENCE_BY_PAUSE, FENCE_BY_SETTING, FENCE_BY_SAVED_SETTING, FENCE_BY_LINK };

/* A primary. A source without cluster mode has one. */
struct shard {
    char address[ADDRESS_SIZE_MAX];
    struct channel channel;      /* for ordinary commands; opened on demand */
    struct source_link link;     /* Its epoch is 0 if the cluster does not follow the shard. */
    char last_token[TOKEN_SIZE]; /* --scan: published when writes were paused; may be empty */
    struct buf replicas;         /* their addresses, cached from the first non-empty listing */
    enum fence fence;
    bool is_fenced_in_file;   /* by fence_raise_for_restart */
    char run_id[RUN_ID_SIZE]; /* the primary's run_id when it was fenced */
    /* With shards: */
    bool is_cut_over; /* An unfinished cut-over has already removed this link. */
    bool may_replace; /* Its shard has no keys that must be kept. */
};

struct source {
    struct migration *migration;
    bool is_cluster;        /* a Redis Cluster */
    bool is_kvapp;          /* another kvapp cluster, which counts as one primary */
    bool is_paired;         /* The cluster has a shard for each primary: pairs.h */
    bool moves_etcd;        /* The cut-over includes the etcd keyspace of that cluster: site.h */
    bool uses_scan;         /* --scan */
    uint64_t major_version; /* of Redis, or the one that the source claims to be */
    uint64_t minor_version;
    bool ignores_zero_scores; /* in FT.SUGADD, as Redis before 8.10 does */
    struct shard *shards;     /* ordered by their first slot */
    size_t count;
    size_t link_count;     /* of all Redis links, including those that match no shard */
    size_t cut_over_count; /* of the shards that are cut over */

    /* What the steps of a cut-over or a rollback have found: */
    bool has_way_back;      /* Nothing is known to prevent a rollback: one_way.h */
    bool has_all_writes;    /* A forced rollback loses nothing. */
    bool lacks_users;       /* It was reopened while the cluster was down. */
    bool hides_events;      /* Its notify-keyspace-events cannot be read. */
    bool hides_indexes;     /* It did not list them when it was last asked. */
    uint64_t users_digest;  /* of its ACL LIST, when the users were last copied; 0: refused */
    struct losses unstored; /* the losses that were found, but are not in a link: loss_list.h */
};

/* Runs the mode that the options select. */
bool migrate_redis(struct migration *migration);

/* Returns a channel with the source's login and TLS. */
struct channel source_channel(const struct migration *migration, uint32_t timeout_ms);

/* Returns a primary without a connection, whose link has this name. */
struct shard shard_of(const struct migration *migration, const char *address, const char *name);

/* Returns the cluster, or its shard that gets this primary's keys. */
static inline struct target *source_target(const struct source *source, const struct shard *shard)
{
    return migration_target(source->migration,
                            source->is_paired ? (size_t)(shard - source->shards) : 0);
}

static inline size_t source_target_count(const struct source *source)
{
    return source->is_paired ? source->count : 1;
}

/* Counts the primaries that have a link. If source->link_count is higher, others are foreign. */
size_t source_linked_count(const struct source *source);

/* Frees the primaries. */
void source_close(struct source *source);

/* Refreshes the list of primaries of a Redis Cluster. Prints nothing. */
bool source_rediscover(struct source *source);

/* Returns why kvapp cannot store a key with this name and database, or NULL. */
const char *source_key_problem(struct slice name, uint64_t database);

/* Returns a field of a line of CLIENT LIST. */
struct slice client_field(struct slice line, const char *name);

/* Redis before 7.0 cannot load the cluster's full sync. */
static inline bool source_is_reliable_replica(const struct source *source)
{
    return source->major_version >= 7;
}

/* The functions below print why they fail. */

/* Reloads the shards' links from the cluster. */
bool source_load_links(struct source *source);

/* Whether the target has no functions, indexes or Redis keys, except for its change stream. */
bool source_target_is_empty(struct target *target, bool *ret_is_empty);

/* Sends a command to a primary. shard_demand also fails after an error reply. */
bool shard_call(struct shard *shard, const char *const *words, struct response *ret_reply);
bool shard_demand(struct shard *shard, const char *const *words, struct response *ret_reply);
bool shard_fail(const struct shard *shard);

/* Fills shard->replicas with the replicas, or with the other servers of a kvapp source. */
bool shard_list_replicas(struct source *source, struct shard *shard);

/* Calls `visit` with a channel to each server in shard->replicas. If a visit fails, prints a
 * warning with the server's address and `consequence`, and continues. */
bool shard_visit_replicas(struct source *source, struct shard *shard,
                          bool (*visit)(struct channel *server), const char *consequence);

/* With --scan, a published token marks a position in the source's events (mirror.h). */
void shard_make_token(const struct shard *shard, char ret_token[TOKEN_SIZE]);

/* Waits until the cluster has committed everything that the primary has executed so far. */
bool shard_await_cluster(struct source *source, struct shard *shard);

/* The same, and with --scan, includes the changes that cause no events. */
bool shard_await_all(struct source *source, struct shard *shard);

/* Whether the primary replicates from the cluster, as it does after a cut-over. */
bool shard_replicates_cluster(struct source *source, struct shard *shard, bool *ret_replicates);

/* Detects whether Sentinel monitors the primary. Reports none if the primary refuses PUBSUB. */
bool shard_find_sentinels(struct shard *shard, bool *ret_has_sentinels);

/* The modes, each in its own file. */
bool source_follow(struct source *source);
bool source_check(struct source *source);
bool source_verify(struct source *source);
bool source_cut_over(struct source *source);
bool source_roll_back(struct source *source);

/* roll_back.c and cut_over.c: the source's part of hand_over.h. */
struct hand_over source_hand_over(struct source *source);
bool source_say_what_is_lost(void *source, bool is_cluster_fenced);
bool source_reopen(void *source, bool has_diverged);

/* users.c: these functions also update the losses of users.
 *
 * Creates and updates the cluster's users to match the source. The links must exist. A source that
 * has restarted may have lost its users, so set `deletes` only if its data is intact. */
bool source_copy_users(struct source *source, bool deletes);

/* Changes no user. With `reports`, prints what a cut-over would do. */
bool source_compare_users(struct source *source, bool reports);

/* Stores the baseline for a rollback (user_records.h). */
bool source_store_baseline(struct source *source);

/* Whether ACL LIST differs from that of the last copy. */
bool source_find_new_users(struct source *source, bool *ret_has_changed);

/* settings.c: both warn about source settings that the cluster lacks. source_copy_settings also
 * copies those that still have their default value in the cluster. */
bool source_compare_settings(struct source *source);
bool source_copy_settings(struct source *source);

/* subscribers.c: for the end of a cut-over. */
void source_disconnect_subscribers(struct source *source);

/* functions.c: adds the libraries that differ. */
bool source_compare_functions(struct source *source, struct losses *losses);

/* verify.c: compares the keys again that have a stored loss. */
bool source_recheck_keys(struct source *source);

/* ---- a source with shards ---- */

/*
 * Refuses a kvapp source with shards, because each of its servers has only the keys of one shard.
 * A first split counts from its beginning. The link gets LINK_PHASE_SPLIT for `health`.
 */

/* Whether a kvapp server with this reply to INFO belongs to a shard. */
bool sharded_source_shows_in(struct slice info);

/* Prints the refusal, and returns false. */
bool sharded_source_refuse(struct source *source);

/* While following: asks the source, and ends the applier if it has shards. Also returns false if
 * the channel fails. */
bool sharded_source_check(struct applier *applier, struct channel *channel);

/* ---- cycles ---- */

/* A cluster must not follow itself: it would replay its own FLUSHALL, and lose all keys. */

/* Fails with a message if the source is the cluster itself, or replicates directly from it. */
bool source_check_no_cycle(struct source *source);

/* ---- loss_watch.c ---- */

struct loss_watch;

/* Returns NULL after printing why. */
struct loss_watch *loss_watch_start(const struct source *source);

/* Accepts NULL. */
void loss_watch_stop(struct loss_watch *watch);

/* ---- missed_keys.c ---- */

/* While the source accepts writes: scans it for the types that kvapp lacks. */
bool missed_keys_check_types(struct source *source);

/* After the source is fenced and drained. Its clients are waiting, so this compares the numbers of
 * keys, and scans both sides only if those differ. */
bool missed_keys_check_rest(struct source *source);

#endif

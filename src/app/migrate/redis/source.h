/* A Redis, Valkey, Redis Cluster or kvapp cluster as a source: its primaries, and their links. */
#ifndef APP_MIGRATE_REDIS_SOURCE_H
#define APP_MIGRATE_REDIS_SOURCE_H

#include "app/migrate/migrate.h"

enum { TOKEN_SIZE = 24 };

/* A primary. A source without cluster mode has one. */
struct shard {
    char address[ADDRESS_SIZE_MAX];
    struct channel channel;      /* for ordinary commands; opened on demand */
    struct target_link link;     /* Its epoch is empty if the cluster does not follow the shard. */
    char last_token[TOKEN_SIZE]; /* --scan: was published when writes were paused; may be empty */
};

struct source {
    struct migration *migration;
    bool is_cluster;        /* a Redis Cluster */
    bool is_kvapp;          /* another kvapp cluster, which counts as one primary */
    bool uses_scan;         /* --scan */
    uint64_t major_version; /* of Redis, or the one that the source claims to be */
    struct shard *shards;   /* ordered by their first slot */
    size_t count;
    size_t link_count; /* of all Redis links, including those that match no shard */
};

/* Runs the mode that the options select. */
bool migrate_redis(struct migration *migration);

/* Returns a channel with the source's login and TLS. */
struct channel source_channel(const struct migration *migration, uint32_t timeout_ms);

/* Asks the primaries of a Redis Cluster who the primaries are now. Prints nothing. */
bool source_rediscover(struct source *source);

/* Returns why kvapp cannot store a key with this name and database, or NULL. */
const char *source_key_problem(struct slice name, uint64_t database);

/* Returns the number of keys in all databases, from the text of INFO keyspace. */
uint64_t source_count_keys(struct slice keyspace_info);

/* The functions below print why they fail. */

/* Reloads the shards' links from the cluster. */
bool source_load_links(struct source *source);

/* Puts the key of a kvapp cluster's change stream into the empty `name`, if that stream exists and
 * the user may see it. The channel must be open. May select database 0. */
bool source_find_change_stream(struct channel *channel, struct buf *name);

/* Whether the cluster has neither functions nor Redis keys, except for its change stream. */
bool source_cluster_is_empty(struct source *source, bool *ret_is_empty);

/* Sends a command to a primary. shard_demand also fails after an error reply. */
bool shard_call(struct shard *shard, const char *const *words, struct response *ret_reply);
bool shard_demand(struct shard *shard, const char *const *words, struct response *ret_reply);
bool shard_fail(const struct shard *shard);

/* With --scan, a published token marks a place among the source's events (mirror.h). */
void shard_make_token(const struct shard *shard, char ret_token[TOKEN_SIZE]);

/* Waits until the cluster has committed everything that the primary has executed so far. */
bool shard_await_cluster(struct source *source, struct shard *shard);

/* Whether the primary's stream is that of the cluster, as after a cut-over. */
bool shard_replicates_cluster(struct source *source, struct shard *shard, bool *ret_replicates);

/* The modes, each in its own file. */
bool source_follow(struct source *source);
bool source_check(struct source *source);
bool source_verify(struct source *source);
bool source_cut_over(struct source *source);
bool source_roll_back(struct source *source);

/* users.c: creates the source's users that the cluster lacks. */
bool source_copy_users(struct source *source);

/* settings.c: warns of the source's settings that the cluster lacks. */
bool source_compare_settings(struct source *source);

/* functions.c: prints the libraries that differ. */
bool source_compare_functions(struct source *source, uint64_t *ret_different_count);

/* Returns false, with a warning, if the source is too old to be a reliable replica of kvapp. */
bool source_can_replicate(const struct source *source);

#endif

/* A Redis, Valkey, Redis Cluster or kvapp cluster as a source: its primaries, and their links. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SOURCE_H
#define TOOLS_MIGRATE_FROM_REDIS_SOURCE_H

#include "store/values/value_kind.h"
#include "tools/migrate/applier.h"
#include "tools/migrate/from_redis/slot_map.h"
#include "tools/migrate/hand_over.h"
#include "tools/migrate/loss_list.h"

#define REDIS_LINK "redis" /* of a source with one primary, or of shard 0 of a kvapp source */

enum { TOKEN_SIZE = 24, RUN_ID_SIZE = 41 };
enum { SPLITS_LEVEL = 12 }; /* A side that is split during a migration needs this feature level. */

/* How a primary's writes were blocked (fence.c), from the least to the most durable way. */
enum fence { FENCE_NONE, FENCE_BY_PAUSE, FENCE_BY_SETTING, FENCE_BY_SAVED_SETTING, FENCE_BY_LINK };

/* A primary, or a shard of a kvapp source. */
struct shard {
    char address[ADDRESS_SIZE_MAX];
    struct address_list servers; /* all that have its stream; for Redis, only `address` */
    bool is_kvapp;
    struct channel channel; /* for ordinary commands; opened on demand */
    /* What all of the cluster's shards have of its link. The epoch is 0 if any lacks it. */
    struct source_link link;
    struct link_part parts[SHARDS_MAX];
    bool awaits_link;            /* Its parent's link has not come to the split yet: link_slots.c */
    char last_token[TOKEN_SIZE]; /* --scan: published when writes were paused; may be empty */
    struct buf replicas;         /* their addresses, cached from the first non-empty listing */
    enum fence fence;
    bool is_fenced_in_file;   /* by fence_raise_for_restart */
    char run_id[RUN_ID_SIZE]; /* the primary's run_id when it was fenced */
};

struct source {
    struct migration *migration;
    bool is_cluster;        /* a Redis Cluster */
    bool is_kvapp;          /* another kvapp cluster */
    bool moves_etcd;        /* The cut-over includes the etcd keyspace of that cluster: site.c */
    bool uses_scan;         /* --scan */
    uint64_t major_version; /* of Redis, or the one that the source claims to be */
    uint64_t minor_version;
    bool ignores_zero_scores; /* in FT.SUGADD, as Redis before 8.10 does */
    struct shard *shards;     /* ordered by their first slot, or by their number in kvapp */
    size_t count;
    struct layout layout;
    struct shard_directory *directory; /* NULL unless the source is kvapp with shards */
    struct address_list seeds;         /* the servers of the URL */

    size_t link_count;    /* of the Redis links in all of the cluster's shards */
    size_t foreign_count; /* of those that match no primary */
    /* Sets of the cluster's shards that have no links, although others do: */
    unsigned cut_over_shards; /* An unfinished cut-over has removed them. */
    unsigned unlinked_shards; /* the others */
    bool has_started;         /* This command has created the links, and must not do it again. */

    /* What the steps of a cut-over or a rollback have found: */
    bool has_way_back;      /* Nothing is known to prevent a rollback: one_way.c */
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

/* Opens a channel. A kvapp server then answers only for its own shard, at any port. */
bool source_connect(struct channel *channel, const char *address, bool is_kvapp);

/* Whether this shard of the cluster should have the links. */
static inline bool source_is_followed_by(const struct source *source, size_t target)
{
    return (source->cut_over_shards & SHARD_BIT(target)) == 0;
}

/* Merges the link of one of the cluster's shards into shard->link. Call it for each, in order. */
void shard_take_part(struct shard *shard, size_t target, const struct source_link *link);

/* Frees the primaries. */
void source_close(struct source *source);

/* Connects to one of the primary's servers, unless the channel is up. Prints nothing. */
bool shard_reach(struct shard *shard);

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

/* Creates or takes over the links in all of the cluster's shards. Returns NULL, or the shard that
 * has failed, whose error the caller prints. */
struct target *source_start_links(struct source *source);

/* The same at the start of a command. Sets `has_started`. */
bool source_create_links(struct source *source);

/* Waits until every shard of the cluster has a whole copy of every primary. */
bool source_await_complete_copy(struct source *source);

/* The last check of a cut-over: the cluster has not been split, and its copies are still whole. */
bool source_prove_cluster(struct source *source);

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

/* functions.c: adds the libraries that differ. */
bool source_compare_functions(struct source *source, struct losses *losses);

/* verify.c: compares the keys again that have a stored loss. */
bool source_recheck_keys(struct source *source);

/* ---- primaries.c ---- */

#define MOVED_SLOT_REMEDY "When the resharding has finished, start again with --replace."

struct link_name {
    char text[32];
};

/* Returns the name of the link of a kvapp source's shard. */
struct link_name source_link_name(unsigned shard);

/* Returns the client addresses of a shard's data members. */
struct address_list source_list_servers(const struct shard_row *row);

/* Asks a kvapp server, as channel_read_directory does. Refuses shards that cannot be followed. */
bool source_ask_server(struct channel *server, unsigned *ret_shard,
                       struct shard_directory **ret_directory);

/* Finds the primaries of a Redis Cluster, or the shards of a kvapp source, by asking any known
 * server. Prints nothing, and leaves the reason of a failure in the first primary's channel. */
bool source_rediscover(struct source *source);

/* Checks that no slot has moved since source_rediscover, or since a Redis Cluster's links were
 * created, and that none is moving. Prints why it fails. */
bool source_check_slots(struct source *source);

/* For --check: warns if the cluster's shards divide the source's transactions. */
void source_warn_of_division(const struct source *source);

/* Returns the value of LINK_RECORD_SLOTS. */
struct decimal source_digest_slots(const struct source *source);

/* ---- cycles ---- */

/* A cluster must not follow itself: it would replay its own FLUSHALL, and lose all keys. */

/* Fails with a message if the source is the cluster itself, or replicates directly from it. */
bool source_check_no_cycle(struct source *source);

/* ---- loss_watch.c ---- */

struct loss_watch;
struct site_follower;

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

/* ---- fence.c ---- */

/* Sets shard->fence. Also fences the replicas, in case one is promoted. */
bool fence_raise(struct source *source, struct shard *shard);

/* For FAILOVER, which pauses writes itself. Fences only the replicas and the primary's
 * configuration file, in case the primary restarts before it has saved its new role. */
bool fence_raise_for_restart(struct source *source, struct shard *shard);

/* Checks that the fence is still in place, and that the primary has not restarted or failed
 * over. */
bool fence_prove(struct shard *shard);

/* Whether an earlier command has left a fence in place. Cannot detect a CLIENT PAUSE. */
bool fence_is_raised(const struct source *source, struct shard *shard);

/* Lifts shard->fence, and any persistent fence that a cut-over has left. */
bool fence_lift(struct source *source, struct shard *shard);

/* Lifts the fence of a former primary that is now a read-only replica. Its replicas stay fenced.
 * Prints nothing. */
void fence_lift_at_replica(struct shard *shard);

/* As fence_lift, but also ends a pause or a FAILOVER, and promotes a replica. */
bool fence_lift_all(struct source *source, struct shard *shard);

/* Makes the source's settings and role survive its restart. Returns false, silently, if the source
 * has no writable configuration file, or forbids CONFIG. */
bool fence_persist(struct channel *server);

/* Call the first function before the source becomes a replica, and the second one afterwards. They
 * ensure that it refuses writes in that role. */
bool fence_prepare_replica(struct shard *shard);
bool fence_check_replica(struct shard *shard);

/* Finds the keyspaces of a kvapp source that a cut-over has fenced: bits of followed_keyspace. */
bool fence_find_keyspaces(struct shard *shard, unsigned *ret_keyspaces);

/* Fences a kvapp source that the cluster has taken over from, unless it follows a source already.
 * The channel must be open. */
bool fence_old_site(const struct source *source, struct shard *shard);

/* Makes a fenced kvapp source continue above this revision when it is reopened. */
bool fence_skip_revisions(struct shard *shard, uint64_t revision);

/* ---- loss_review.c ---- */

/* Stores --skip with all links. `resets`: see loss_list_accept. */
bool source_accept_losses(struct source *source, bool resets);

/* Opens the list of the first link, which has the losses that concern no single key. */
bool source_open_losses(struct source *source, struct loss_list *list);

/* Stores the list unless `is_complete` is false, and frees it. Returns whether it was stored. */
bool source_close_losses(struct source *source, struct loss_list *list, unsigned kinds,
                         bool is_complete);

/* Updates the losses of indexes, libraries and a site's etcd keyspace. */
bool source_compare_definitions(struct source *source);

/* Prints the losses of all links and source->unstored, and empties the latter. */
bool source_report_losses(struct source *source, size_t *ret_unaccepted_count);

/* For a cut-over: copies the users, and fails if there is a loss that nobody has accepted. */
bool source_require_whole(struct source *source);

/* The same after the source was fenced and drained. Only repeats the quick comparisons. */
bool source_require_still_whole(struct source *source);

/* ---- one_way.c ---- */

enum way_back {
    WAY_BACK_OPEN,
    WAY_BACK_DOUBTFUL,    /* The source may be unable to connect to the cluster. */
    WAY_BACK_NO_ROLLBACK, /* It may become a replica, but a rollback may fail. */
    WAY_BACK_NO_LOGIN,    /* The source cannot log in to the cluster. */
    WAY_BACK_NONE,        /* The source must not become a replica of the cluster. */
};

/* Prints the reason on failure. */
bool source_find_way_back(struct source *source, bool uses_scan, enum way_back *ret_way);

/* ---- followers.c ---- */

/* Follows all links until one ends. `is_clear`: The cluster has no keys of any link. */
enum link_end followers_run(struct source *source, bool may_replace, bool is_clear);

/* ---- site.c ---- */

/* Whether the source uses its etcd keyspace, given the text of INFO etcd. */
bool site_uses_etcd(struct slice info);

/* Tells each shard that removing the links promotes a site, and above which revision. */
bool site_record_revision(struct source *source, uint64_t revision);

/* Starts following in background threads. The etcd keyspace is followed once the source uses it. */
bool site_follow(struct source *source, struct site_follower **ret_follower);

/* Ends those threads, and returns false if one had failed. Takes NULL. */
bool site_stop_following(struct site_follower *follower);

/* For --check and --verify. */
bool site_check(struct source *source);
bool site_verify(struct source *source);

/* Waits for the follower, and sets source->moves_etcd. A cut-over calls it before the fence. */
bool site_await(struct source *source);

/* Once the source is fenced, waits again, and copies its revision, leases and etcd users. */
bool site_drain(struct source *source);

/* If the cluster has taken over from this source and has not fenced it yet, waits until the source
 * responds, and fences it. The source need not be open. */
bool site_fence_after_takeover(struct source *source, bool *ret_has_taken_over);

/* For a forced rollback: names the etcd users that differ, since it does not copy them. */
void site_report_etcd_users(struct source *source);

/* Adds the source's etcd keyspace if it is not copied. Prints why it fails. */
bool site_find_losses(struct source *source, struct losses *losses);

/* ---- source_modules.c ---- */

bool shard_find_module(struct shard *shard, const struct value_kind *kind, bool *ret_exists);

/* Whether JSON.DEL keeps a document whose last child it removes, as in Valkey and RedisJSON 2. */
bool shard_keeps_empty_documents(struct shard *shard, bool *ret_keeps);

/* For --check and --cut-over: names the modules that applications must not start to use. */
bool source_note_missing_modules(struct source *source);

/* For a rollback: prints a line, which begins with `severity`, for each type of the cluster's keys
 * whose module the source lacks. */
bool source_find_needed_modules(struct source *source, const char *severity, bool *ret_has_all);

/* Tells the cluster which writes the source can execute once it is a replica. */
bool source_declare_abilities(struct source *source);

#endif

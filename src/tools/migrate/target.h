/*
 * The cluster that receives the data: a channel to one of its servers, preferably the leader, and
 * the KV.FOLLOW commands (store/records/follow.h). Functions that return false leave the
 * reason in `channel.error`.
 *
 * With shards, a target is one shard, at first shard 0. Every connection checks that it has reached
 * that shard. If --cluster lists only one, its directory provides the servers of the others.
 */
#ifndef TOOLS_MIGRATE_TARGET_H
#define TOOLS_MIGRATE_TARGET_H

#include "base/address_list.h"
#include "base/fixed_text.h"
#include "store/encoding/shard_directory.h"
#include "store/records/follow.h"
#include "store/values/links.h"
#include "tools/common/cli.h"
#include "tools/migrate/layout.h"

struct target {
    struct channel channel;
    struct address_list servers; /* with their client ports */
    size_t next;                 /* the server to try first */
    struct io_tls *tls;
    bool lacks_link; /* The last target_demand failed with NOLINK. */
    bool is_fenced;  /* The same for FENCED. */
    const struct kvapp_client_options *options;
    unsigned shard;
    /* 0: The cluster has no shards, or --cluster lists only one and no server has replied yet. */
    size_t shard_count;
    struct shard_directory *directory; /* as of the last connection; NULL without shards */
};

/* Does not connect yet. `connection` must outlive the target. */
bool target_init(struct target *target, struct io *io, const struct cli_connection *connection);
void target_done(struct target *target);

/* Makes a new target that of another shard. `directory` may be NULL if --cluster lists them all. */
bool target_choose_shard(struct target *target, unsigned shard,
                         const struct shard_directory *directory);

struct target_name {
    char text[24];
};

/* Returns "the cluster" or "shard N", for messages. */
struct target_name target_name(const struct target *target);

/* Whether the reply says that a key belongs to another shard. */
bool target_is_wrong_shard(const struct target *target, const struct response *reply);

/* Sends KV.SHARDS to a kvapp server. The caller frees the directory, which is NULL without shards.
 */
bool channel_read_directory(struct channel *channel, unsigned *ret_shard,
                            struct shard_directory **ret_directory);

/* Makes a kvapp server apply everything that is committed. INFO and KV.SHARDS are local, so a
 * server that lags or has just restarted would report an old feature level, or no shards. */
bool channel_catch_up(struct channel *channel);

/* Makes a kvapp server catch up, and returns its cluster's feature level. */
bool channel_read_level(struct channel *channel, uint64_t *ret_level);

/* Connects to the next server that responds and catches up. Tries each server once. */
bool target_connect(struct target *target);

/* Reads `directory` again, over the open connection. */
bool target_refresh_directory(struct target *target);

/* Sends a command that is safe to repeat. Reconnects and retries until the timeout. Other error
 * replies are returned as replies. */
bool target_call(struct target *target, const char *const *words, struct response *ret_reply);
/* The same, but an error reply is a failure. */
bool target_demand(struct target *target, const char *const *words, struct response *ret_reply);

/* Reads the cluster's feature level. */
bool target_read_level(struct target *target, uint64_t *ret_level);

/* Makes a server catch up, and returns a section of its INFO. */
bool target_read_current_info(struct target *target, const char *section,
                              struct response *ret_reply);

/* A cut-over stores this in the cluster with etcd's last data, as three u64. */
struct cut_over_receipt {
    uint64_t cluster_id; /* etcd's */
    int64_t revision;
    uint64_t fence;
};

/* The cluster's etcd keyspace, as KV.ETCDINFO describes it. */
struct target_keyspace {
    int64_t revision;
    uint64_t keys;
    uint64_t users_and_roles;
    bool is_auth_enabled;
    struct cut_over_receipt receipt; /* zeros if there is none */
};

bool target_read_etcd(struct target *target, struct target_keyspace *ret_keyspace);

/* Counts the Redis keys, excluding the change stream. */
bool target_count_keys(struct target *target, uint64_t *ret_count);

/* Puts the key of a kvapp cluster's change stream into the empty `name`, if that stream exists and
 * the user may see it. The channel must be open. May select database 0. */
bool channel_find_change_stream(struct channel *channel, struct buf *name);

/* Returns the first value in an INFO line, such as 7 for "db0:keys=7,expires=2". 0: none. */
uint64_t first_number_in_info(struct slice line);

/* Returns the number of keys in all databases, from the text of INFO keyspace. */
uint64_t key_count_in_info(struct slice info);

/* Returns the cluster id from the text of a kvapp server's INFO. */
uint64_t cluster_id_in_info(struct slice info);

/* Lists the links of one keyspace. The caller frees *ret_links, which is NULL if there are none. */
bool target_list(struct target *target, bool is_etcd, struct source_link **ret_links,
                 size_t *ret_count);

/* Reloads the link called link->name. If it does not exist, link->epoch becomes 0. */
bool target_find(struct target *target, struct source_link *link);

enum link_start {
    LINK_CONTINUES,
    LINK_RESETS,
    LINK_EXISTS, /* The link continues, and is not created. It needs feature level 12. */
};

/* Creates or takes over the link with this name, keyspace and source, and fills in the rest. */
bool target_start(struct target *target, struct source_link *link, enum link_start how);

/* The reply is OK, or an error: NOLINK after a cut-over, FENCED after a takeover. */
bool target_note(struct target *target, const struct source_link *link, const char *phase,
                 uint64_t lag, struct response *ret_reply);

/* Stores a record of a link, or of no link if `link` is empty. An empty value removes it. */
bool target_record(struct target *target, const char *link, const char *name, const char *value);

/* Reads a record. The value is empty if there is none, or if the cluster refuses to list them. */
bool target_read_record(struct target *target, const char *link, const char *name,
                        char ret_value[LINK_TEXT_SIZE]);

/* Removes a link, even a partial one. That does not count as a takeover. */
bool target_stop(struct target *target, const char *name);

#endif

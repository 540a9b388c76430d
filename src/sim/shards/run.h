/* The state of a run with shards, and what the files of this directory offer each other. */
#ifndef SIM_SHARDS_RUN_H
#define SIM_SHARDS_RUN_H

#include "sim/clients/tcp_link.h"
#include "sim/redis/replies.h"
#include "sim/server.h"
#include "store/encoding/shard_directory.h"

enum {
    GROUP_SIZE_MAX = 3,
    GROUPS_MAX = SIMULATED_SHARDS_MAX + 1, /* One shard may be replaced by other servers. */
    CLUSTER_CLIENTS = 3,
    LIBRARY_CLIENTS = 2,
    PLAIN_CLIENTS = 3,
    WRITERS = CLUSTER_CLIENTS + LIBRARY_CLIENTS + PLAIN_CLIENTS,
    NO_SHARD = SIMULATED_SHARDS_MAX,
    LIST_SIZE = 80, /* of the members of one group, as --cluster takes them */
};

/* The users and the setting of a state: users.c. */
struct shared_view {
    uint64_t users; /* a bit for each change that creates one */
    int64_t setting;
};

struct shard_node {
    struct server base;
    struct group *group;
    unsigned id;
    bool is_destroyed; /* It never starts again. */
    char client_address[24];
    char direct_address[24];
    uint64_t keys_digest;  /* of the state that was checked last */
    uint64_t other_digest; /* the same for the users, the settings and the shard's records */
    uint64_t links_digest; /* the same for the links of a migration */
};

/* The Raft cluster that has a shard, or had it. */
struct group {
    struct sharded *run;
    unsigned shard;
    size_t count;
    struct shard_node nodes[GROUP_SIZE_MAX];
    char list[LIST_SIZE];
    bool lacks_option;    /* It began without shards, so its servers have no --shard. */
    struct group *parent; /* that its servers join; NULL: they found a cluster */

    /* Since its disks were last empty: */
    bool was_assigned;         /* The operator has sent KV.SHARD ASSIGN. */
    uint64_t applied_index;    /* of the newest state in which a member had changed records */
    bool is_ready;             /* That state owns its slots, */
    struct shared_view shared; /* and has these users. */
    uint64_t linked_index;     /* of a state with the links of a migration; 0: none had any */
};

/* What runs on a host. */
struct process {
    void (*turn)(void *context);
    void (*kill)(void *context); /* NULL unless it is a client */
    void *context;
    struct sim_host *host;
};

struct sharded {
    struct simulation simulation; /* without its cluster and its other parts */
    unsigned count;               /* of the shards */
    uint8_t owners[SLOTS + 1];    /* by the newest RELEASE that any server has applied */
    /* The same when there were this many shards. */
    uint8_t owners_with[SIMULATED_SHARDS_MAX + 1][SLOTS + 1];
    bool has_pins; /* All shards have acknowledged the rule for PINNED_PREFIX. */
    struct kvapp_timing timing;
    uint64_t snapshot_entries;
    struct group groups[GROUPS_MAX];
    size_t group_count;
    struct group *current[SIMULATED_SHARDS_MAX];
    struct process processes[SIM_HOSTS_MAX]; /* by the number of the host */
    size_t process_count;

    /* The shard that has lost its disks or is being replaced, until it serves again. */
    unsigned renewed;
    uint64_t renewed_step;  /* when shard 0 last finished that */
    uint64_t losses;        /* how often a shard has lost its data */
    struct group *replaced; /* NULL: no shard has got other servers */

    /* A probe counts what the clients achieve with the requests that they begin after a step. */
    uint64_t probe_step;
    unsigned written[WRITERS]; /* for each client, a bit for each shard that took its write */
    bool has_changed_users;
    bool has_searched;
    bool has_broadcast; /* All subscribers have received one message. */
    unsigned down;      /* the shard that the probe keeps down, or NO_SHARD */
    /* The requests that begin later meet no fault but the crash of one leader. */
    uint64_t failover_step;

    /* The last split. */
    struct group *child; /* NULL: there has been none */
    uint64_t freeze_index;
    uint64_t freeze_term;
    uint64_t release_ms;     /* cluster time */
    uint64_t sendable_index; /* the last entry that the new servers may have */
    uint64_t outcome_index;  /* the FREEZE for which a leader has last logged an outcome */

    struct assembler *assembler;
    struct splitter *splitter;
    struct shard_faults *faults;
    struct keys *keys;
    struct users *users;
    struct cluster_client *cluster_clients;
    struct library_client *library_clients;
    struct plain_client *plain_clients;
    struct queue_clients *queue_clients;
    struct cache_client *cache_clients;
    struct subscribers *subscribers;
    struct searchers *searchers;
    struct migrator *migrator; /* With --migration, it replaces the clients. Otherwise NULL. */
};

static inline struct sharded *sharded_of(struct simulation *simulation)
{
    return CONTAINER_OF(simulation, struct sharded, simulation);
}

static inline uint64_t sharded_draw(struct sharded *run, uint64_t low, uint64_t high)
{
    return simulation_draw(&run->simulation, low, high);
}

static inline bool sharded_chance(struct sharded *run, uint32_t percent)
{
    return simulation_chance(&run->simulation, percent);
}

/* ---- sharded.c ---- */

void sharded_simulate(const struct simulation_options *options,
                      struct simulation_result *ret_result);
/* Call it for each host, directly after creating it. */
void sharded_add_process(struct sharded *run, struct sim_host *host, struct process process);
/* Creates and starts the process of a link, on the host 10.1.`network`.(`number` + 1). */
void sharded_add_link(struct sharded *run, struct tcp_link *link, unsigned network, size_t number,
                      tcp_link_event_fn *on_next, tcp_link_received_fn *on_received,
                      tcp_link_event_fn *on_lost);

/* ---- servers.c ---- */

/* Adds servers for a shard, which start soon, and makes them its current group. With a `parent`,
 * they are the new servers of its split. */
struct group *group_add(struct sharded *run, unsigned shard, struct group *parent);
void groups_free(struct sharded *run);
/* Cuts the power of all members, and empties their disks. */
void group_wipe(struct group *group);
struct shard_node *group_draw_data_member(struct group *group);
/* Returns the group as a row of the directory. Without a leader, its cluster id is 0. */
struct shard_row group_describe(const struct group *group, uint32_t client_port_offset);
/* Return the data member whose client port or direct port has this address, or its group; or NULL.
 */
const struct shard_node *data_member_at(const struct sharded *run, struct slice address);
struct group *group_at(struct sharded *run, struct slice address);
/* Writes the current members of all shards, as --cluster takes them. */
void groups_list(const struct sharded *run, char text[SIMULATED_SHARDS_MAX * LIST_SIZE]);

void shard_node_start(struct shard_node *server);
/* The server restarts after `down_us`, even if it was down already. */
void shard_node_crash(struct shard_node *server, enum sim_crash crash, uint64_t down_us);

/* ---- faults.c ---- */

void shard_faults_new(struct sharded *run);
/* Makes the next fault come soon, and hit this server, or with NULL any server of the split. */
void shard_faults_strike(struct sharded *run, const struct shard_node *target);
/* A plain client is sending a write for this shard, so now a fault may hit its leader. */
void shard_faults_aim_at_leader(struct sharded *run, unsigned shard, const struct tcp_link *link);
void shard_faults_heal(struct sharded *run);

/* ---- assembler.c ---- */

void assembler_new(struct sharded *run);
void assembler_free(struct sharded *run);
/* Makes the operator run `shard assemble --force` until it succeeds. */
void assembler_begin(struct sharded *run);
/* Returns why the operator has not finished, or NULL. */
const char *assembler_problem(const struct sharded *run);

/* ---- splitter.c ---- */

void splitter_new(struct sharded *run);
void splitter_free(struct sharded *run);
/* Whether the operator is busy with a split, and whether all splits have ended. */
bool splitter_is_busy(const struct sharded *run);
const char *splitter_problem(const struct sharded *run);

/* ---- splits.c ---- */

/* Follows the splits in a server's state, whose records have changed. */
void splits_observe(struct shard_node *server, const struct map *map);
/* Checks the rules of a split after each turn of a server. */
void splits_after_turn(struct shard_node *server);
/* Whether a shard owns a slot now, or did before a split. */
bool splits_has_owned(const struct sharded *run, unsigned shard, unsigned slot);

/* ---- checks.c ---- */

void checks_after_turn(struct shard_node *server);
/* Returns what keeps the servers from being equal and in service, or NULL. */
const char *checks_find_disorder(struct sharded *run);

/* ---- keys.c ---- */

#define PINNED_PREFIX "{pinned"

enum { KEY_NAME_SIZE = 32, APPENDED_SIZE = 8, PINNED_KEYS = NO_SHARD };

/* A read or an append. Its client keeps it until the reply. */
struct key_request {
    size_t number;
    unsigned shard;
    unsigned slot;
    bool is_write;
    char key[KEY_NAME_SIZE];
    char token[APPENDED_SIZE + 1]; /* what a write appends */
};

void keys_new(struct sharded *run);
void keys_free(struct sharded *run);
/* Returns the slot of a key, without the code of the servers. */
unsigned keys_slot(struct slice key);
/* Chooses a shard for a writer's next request. */
unsigned keys_draw_shard(struct sharded *run, size_t writer);
/* Begins a request for one of a shard's two present keys, which have the same slot. With
 * PINNED_KEYS for the shard, they are two keys of shard 0 with different hash tags. */
struct key_request keys_begin(struct sharded *run, size_t writer, unsigned shard, bool is_second,
                              bool is_write);
/* Report the reply. An unknown outcome needs no call. */
void keys_appended(struct sharded *run, const struct key_request *request, uint64_t size);
void keys_read(struct sharded *run, const struct key_request *request, struct slice value);
void keys_refused(struct sharded *run, const struct key_request *request, struct slice error);
/* Whether the request's key is not abandoned, and the size of its longest value in any reply. */
bool keys_is_checked(const struct sharded *run, const struct key_request *request);
size_t keys_replied_size(const struct sharded *run, const struct key_request *request);
/* Notes a name that SCAN has returned. Returns whether it was noted already. */
bool keys_mark_found(struct slice name, struct buf *found);
/* Checks that `found` has each key that existed when the scan began. */
void keys_check_found(struct sharded *run, struct slice found, uint64_t began_step);
/* Checks a key in the state of a server. */
void keys_observe(struct sharded *run, const struct item *item);
/* Stops checking the keys that a shard has had so far. keys_renew gives it new ones. */
void keys_abandon(struct sharded *run, unsigned shard);
void keys_renew(struct sharded *run, unsigned shard);
/* The last shard has just taken its slots from `parent`. */
void keys_split(struct sharded *run, unsigned parent);
unsigned keys_present_slot(const struct sharded *run, unsigned shard);
/* Whether the map has all committed writes of the shard. */
bool keys_are_complete(const struct sharded *run, unsigned shard, const struct map *map);
void keys_check_end(struct sharded *run);

/* ---- users.c ---- */

void users_new(struct sharded *run);
/* Begins a change, and appends the words of its command, each sized. Returns its number, or 0 if
 * the run has had enough of them. */
size_t users_begin(struct sharded *run, bool may_configure, struct buf *words);
void users_acknowledged(struct sharded *run, size_t number);
void users_refused(struct sharded *run, size_t number);
struct shared_view users_view(const struct sharded *run, const struct map *map);
/* A new shard begins with the users of this state. */
void users_inherit(struct sharded *run, unsigned shard, const struct map *map);
/* Checks the newest state of a group against the replies so far. */
void users_check(struct sharded *run, const struct group *group);

/* ---- cluster_clients.c, library_clients.c, subscribers.c ---- */

/* Whether a reply is an error that guarantees no effect, or one that leaves the outcome open. */
bool shard_reply_is_refusal(const struct redis_reply *reply);
bool shard_reply_is_unknown(const struct redis_reply *reply);

void cluster_clients_new(struct sharded *run);
/* The clients take the last shard to be at its parent's address. */
void cluster_clients_split(struct sharded *run, unsigned parent);

void library_clients_new(struct sharded *run);
void library_clients_free(struct sharded *run);

void subscribers_new(struct sharded *run);
void subscribers_add(struct sharded *run, unsigned shard);
void subscribers_free(struct sharded *run);
/* Appends the words of a new PUBLISH, which is sent to a member of `shard`. */
void subscribers_put_publish(struct sharded *run, unsigned shard, struct buf *words);

/* ---- plain_clients.c, queue_clients.c, cache_clients.c, pinner.c ---- */

/* Before a round: chooses any server's client port for a link without a connection. Returns false
 * if it has closed the connection instead, so that `on_lost` continues. */
bool plain_link_prepare(struct tcp_link *link);
void plain_link_ask(struct tcp_link *link, struct slice bytes);
void plain_link_lost(struct tcp_link *link);
/* Takes a reply other than that of success, and checks that a plain client may get it. Returns
 * whether the request has had no effect. */
bool plain_link_is_refused(const struct tcp_link *link, uint64_t began_step,
                           const struct redis_reply *error);

void plain_clients_new(struct sharded *run);
void plain_clients_free(struct sharded *run);

void queue_clients_new(struct sharded *run);

void cache_clients_new(struct sharded *run);
/* Returns NULL unless a cache has a stale value at the moment. */
const char *cache_clients_problem(struct sharded *run);

void pinner_new(struct sharded *run);

/* ---- searchers.c ---- */

void searchers_new(struct sharded *run);
/* A shard loses its data, and perhaps the index. */
void searchers_note_loss(struct sharded *run);

/* ---- migration/ ---- */

void migrator_new(struct sharded *run);
void migrator_free(struct sharded *run);
/* Checks the state of a server, whose keys, links or slots have changed. */
void migrator_observe(struct shard_node *server, const struct map *map);
/* The parent has just applied RELEASE, with this state. */
void migrator_split(struct sharded *run, const struct map *map);
/* Returns NULL once the cut-over is complete, and all migrated keys have accepted a write. */
const char *migrator_problem(struct sharded *run);

#endif

/*
 * One server of a Raft group: requests in, results out. Each part of the struct is owned by the
 * file of the same name. Other directories use it only through the functions in that file's header.
 *
 * The struct embeds the few parts that all layers use, and points to the others. So a file sees
 * only the parts whose headers it includes.
 *
 * A function that needs other parts takes the whole node, and one that does not takes only its
 * part. The state machine, TLS and the latency monitor point to `shared`, and the memory account to
 * the node, because fronts and tests use them without a node.
 *
 * Fronts do not see this struct: they use the headers in interface/.
 */
#ifndef CLUSTER_NODE_H
#define CLUSTER_NODE_H

#include "base/list.h"
#include "base/trace.h"
#include "cluster/config.h"
#include "cluster/level.h"
#include "cluster/memory/account.h"
#include "cluster/shared.h"
#include "cluster/state_machine/state_machine.h"
#include "cluster/step.h"
#include "io/io.h"
#include "kvapp/node.h"
#include "store/kv/kv.h"

enum {
    LAZY_FREE_NODES = 64, /* tree nodes of deleted data that one turn frees */
    REQUEST_TIMEOUT_MS = 30 * 1000,
    UNCOMMITTED_MAX = 16384, /* log entries that are proposed but not committed */
    PENDING_WRITES_MAX = 2 * UNCOMMITTED_MAX,
    APPEND_BYTES = 512 * 1024, /* bytes of entries in one append, unless a single entry is larger */
    APPEND_WINDOW = 32,        /* appends in flight to one member */
};

struct kvapp_node {
    struct node_config config;
    /* Do not use its strings: the caller of kvapp_node_new may have freed them. */
    struct kvapp_node_options options;
    struct shared shared;
    int ended_err;
    char error[512];
    uint64_t cluster_id; /* 0: not known yet, because the data directory is empty or not open */
    uint64_t incarnation;
    uint64_t started_us;
    uint64_t serving_us; /* when this server began to serve clients */

    /* The node holds these pointers for higher layers and features, and never dereferences them. */
    struct server_state *server;
    struct peers *peers;
    struct front *front;
    struct indexer *indexer;
    struct linker *linker;
    struct script_runner *scripts;

    /* ---- the parts that all layers use ---- */
    struct io *io;
    struct trace trace;
    struct core core;
    struct level level;
    struct state_machine machine;
    struct memory_account memory;
    struct list callers; /* struct caller */

    /* ---- the other parts: never NULL. Add a new one to PARTS in node.c too. ---- */
    struct node_tls *tls;
    struct log *log;
    struct alarms *alarms;
    struct write_obstacle *write_obstacle;
    struct trust_problems *trust_problems;
    struct own_facts *facts;

    struct commit_marks *commit_marks;
    struct membership_state *membership;
    struct other_cluster *other_cluster;
    struct leadership_transfer *transfer;
    struct founding *founding;
    struct new_servers *new_servers;

    struct disk_full *disk_full;
    struct compaction *compaction;
    struct retention *retention;
    struct undo_log *undo_log;
    struct snapshot *snapshot;
    struct snapshot_load *load;
    struct catch_up *catch_up;
    struct witness *witness;

    struct apply *apply;
    struct script_results *script_results;
    struct replay *replay;
    struct quarantine *quarantine;
    struct digests *digest;
    struct dispute *dispute;
    struct cluster_clock *clock;
    struct small_disk *small_disk;
    struct eviction *eviction;
    struct key_uses *uses;
    struct latency_monitor *latency;

    struct write_queue *queue;
    struct proposer *proposer;
    struct staging *staging;
    struct user_names *user_names;
    struct pending_writes *pending_writes;
    struct commit_stall *commit_stall;
    struct orphaned_writes *orphaned_writes;
    struct write_phases *write_phases;
    struct reads *reads;
    struct waits *waits;
    struct user_changes *user_changes;
    struct admin *admin;
};

/* Returns the newest membership in the log, which may not be committed. */
static inline const struct raft_membership *logged_members(const struct kvapp_node *node)
{
    return &raft_membership(node->core.raft)->membership;
}

/* The same without the new servers of a split, unless this server is one of them. They get the log,
 * but must never delay, limit or alarm the cluster. */
static inline const struct raft_membership *newest_members(const struct kvapp_node *node)
{
    return node->core.hides_new_servers ? &node->core.own_members : logged_members(node);
}

/* A cluster without the option --shard is shard 0 if it is ever split. */
static inline uint32_t own_shard_option(const struct kvapp_node *node)
{
    return node->options.has_shard ? node->options.shard : 0;
}

/* Returns the state; NULL until recovered. */
static inline struct kv *node_kv(const struct kvapp_node *node)
{
    return node->machine.kv;
}

static inline struct search_engine *node_search(const struct kvapp_node *node)
{
    return node->machine.search;
}

/* A witness serves no requests, so it never counts as the leader here. */
static inline bool node_leads(const struct kvapp_node *node)
{
    return core_role(&node->core) == RAFT_LEADER && !node->config.is_witness;
}

/* Returns the last committed entry on this server's disk. */
uint64_t node_stored_index(const struct kvapp_node *node);

/* Returns the last entry that this server has applied or, if it is a witness, stored. */
static inline uint64_t node_progress(const struct kvapp_node *node)
{
    return node->config.is_witness ? node_stored_index(node) : kv_applied_index(node->machine.kv);
}

/* ---- node.c ---- */

/* Allocates a node with all of its parts, which are zeroed. One call of free() releases them. */
struct kvapp_node *node_allocate(void);

/* Stops the node with an error. `sentence` is the human-readable explanation. */
void node_fail(struct kvapp_node *node, int err, const char *sentence);

/* Whether a linearizable read has succeeded here in the last seconds. Servers make such a read
 * regularly, even without clients. */
bool node_is_caught_up(const struct kvapp_node *node);

/* Returns how long a request that arrived at `asked_ms` waits for a leader, as a deadline. It
 * applies to requests with fails_without_leader. */
uint64_t leader_deadline_ms(const struct kvapp_node *node, uint64_t asked_ms);

#endif

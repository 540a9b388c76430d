/*
 * What fronts can see of the replicated group: this server's role, the members, the feature level
 * and the keys. Nothing here changes the group.
 */
#ifndef NODE_INTERFACE_VIEW_H
#define NODE_INTERFACE_VIEW_H

#include "kvapp/raft.h"
#include "node/level.h"
#include "node/write_phases.h"
#include "state/machine/kv.h"
#include "storage/storage.h"

struct histogram;
struct io_stream;
struct kvapp_node;
struct raw_request;

enum node_state {
    NODE_STARTING, /* The data directory is being recovered. */
    NODE_SERVING,
    NODE_DRAINING, /* The server was told to stop: it accepts no new requests, and open ones have a
                      second to end. */
    NODE_CLOSING,  /* Storage and connections are being closed. */
    NODE_ENDED,
};

/* ---- this server ---- */

struct group_view {
    bool is_recovered; /* Until then, `role` is NULL, and terms and indexes are 0. */
    bool has_keys;     /* They are loaded, and were not dropped for a snapshot. */
    const char *role;
    uint64_t cluster_id;
    uint64_t term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t members_index; /* of the entry that has view_members */
    uint64_t leader_changes;
    uint64_t leaderless_ms; /* when this server last lost its leader */
    uint64_t uptime_ms;
    bool is_held;       /* It does not apply an entry that crashes servers. */
    bool drops_entries; /* Its disk is full, so it stores no new entries. */
    bool receives_snapshot;
    bool holds_replies; /* until blocked clients have their elements: waits/held_replies.h */
    bool follows_log;   /* It will apply the next committed entries soon. */
};

struct group_view view_of(const struct kvapp_node *node);

/* Single facts, for the path of a request. */
enum node_state view_state(const struct kvapp_node *node);
bool view_is_leader(const struct kvapp_node *node);
uint64_t view_leader(const struct kvapp_node *node); /* its id; 0: none is known */
uint32_t view_level(const struct kvapp_node *node);  /* the feature level that the cluster uses */
uint64_t view_time_ms(struct kvapp_node *node);      /* the cluster time */

/* Whether this process helped to found the cluster, which then gets the newest feature level. */
bool view_is_new_cluster(const struct kvapp_node *node);

static inline bool view_is_serving(const struct kvapp_node *node)
{
    return view_state(node) == NODE_SERVING;
}

/* Whether writes that need space are refused, because a disk or the memory is full. */
bool view_is_full(struct kvapp_node *node);

/* Leader: returns when it may next log the end of keys or leases, which a full disk delays. */
uint64_t view_expiry_us(const struct kvapp_node *node);

/* Returns when a request that arrived at `asked_ms` stops waiting for a leader. */
uint64_t view_leader_deadline_ms(const struct kvapp_node *node, uint64_t asked_ms);

/* ---- the keys ---- */

/*
 * Returns the state machine, or NULL before recovery. Fronts answer clients from it only after
 * replay_is_done (node/replay.h), or after a linearizable read.
 */
const struct kv *view_keys(const struct kvapp_node *node);

/* Returns its map, or NULL while an entry has paused or a snapshot is being loaded. */
const struct map *view_map(const struct kvapp_node *node);

/* Executes a small read on the map, which must exist. The reply is valid until the next one. */
void view_query(struct kvapp_node *node, const struct command *read, struct reply *ret_reply);

/* How new the keys are. */
struct freshness {
    bool is_replayed;       /* replay_is_done */
    bool is_replay_awaited; /* replay_is_awaited */
    uint64_t fresh_ms;      /* They were the newest at this time. UINT64_MAX: not known */
};

struct freshness view_freshness(const struct kvapp_node *node);

/* Whether this request has crashed a server, so that it must be refused with this sentence. */
bool view_has_suspects(const struct kvapp_node *node);
bool view_is_suspect(struct kvapp_node *node, const struct raw_request *words);
extern const char quarantine_refusal_sentence[];

/* These are implemented by the part of their prefix. */

/* Whether the server is replaying its own log, and started less than a second ago. Even status
 * requests wait for that long. */
bool replay_delays_status(const struct kvapp_node *node);
extern const char replay_sentence[]; /* why a request is refused until replay_is_done */

/* Returns the arrival time of the oldest read that waits for an entry to be applied here, or the
 * present time if there is none. */
uint64_t reads_late_since_ms(const struct kvapp_node *node);

/* Follower: whether the leader should answer reads, because this server lags a second behind, or
 * its disk is full and it stores no new entries. */
bool reads_need_leader(const struct kvapp_node *node);

/* Leader: whether users with this users_digest have every change that was answered. */
bool user_changes_are_known(const struct kvapp_node *node, uint64_t digest);

/* ---- members ---- */

/* Returns the newest membership in the log, and the committed one. NULL before recovery. */
const struct raft_membership *view_members(const struct kvapp_node *node);
const struct raft_membership *view_committed_members(const struct kvapp_node *node);

/* Returns a member of view_members, or NULL. */
const struct raft_member *view_member(const struct kvapp_node *node, uint64_t id);

/* Returns the newest feature level that a server understands, which may be this one. 0: unknown */
uint32_t view_level_of(const struct kvapp_node *node, uint64_t id);

/* Whether a connected server understands the messages of a feature level. */
bool view_speaks(const struct kvapp_node *node, uint64_t id, uint32_t level);

/* What is known of another server. */
struct peer_view {
    bool is_reached;      /* This server has a connection to the peer. */
    bool is_connected;    /* The peer has a connection to this server. The fields up to heard_us are
                             known from it. */
    uint64_t incarnation; /* the id of the peer's data directory */
    uint32_t priority;    /* --priority of the peer: the highest one should lead */
    uint64_t heard_us;    /* when the peer last sent something */
    uint32_t level;       /* the newest feature level that the peer understands, 0: not known */
    uint32_t protocol;    /* version of the peer protocol on the connection to the peer */
    uint64_t snapshot_index; /* the last entry of the snapshot that this server is sending to the
                                peer, 0: none */
    bool has_transfer;     /* A snapshot transfer has not ended yet, even if it has no file now. */
    const char *tls_error; /* why TLS with the peer fails; NULL: it does not */
    const struct io_stream *stream;      /* the connection to the peer; NULL: is_reached is false */
    uint64_t failures;                   /* failed connections and dropped messages */
    const struct histogram *round_trips; /* leader: of appends; NULL: none so far */
};

struct member_view {
    struct peer_view peer;
    bool takes_part;      /* Both servers are connected to each other. */
    bool is_reachable;    /* peer_is_reachable */
    uint64_t match_index; /* leader: the last entry that the member is known to have stored */
};

struct member_view view_of_member(const struct kvapp_node *node, uint64_t id);

/* ---- statistics ---- */

/* Keys, counted since the process started, on the server that executed the command for a client. */
struct key_counts {
    uint64_t hits;           /* keys that were read and exist */
    uint64_t misses;         /* keys that a command wanted to read, but that do not exist */
    uint64_t expired;        /* expired keys that were removed. Every server removes them. */
    uint64_t expired_fields; /* the same for the fields of hashes */
    uint64_t evicted;        /* keys that a full cache has lost */
};

struct view_stats {
    bool has_log; /* The storage is open. Otherwise `log` is zeroed. */
    struct storage_stats log;
    struct key_counts keys;
    const struct write_phases *write_phases;
    uint64_t snapshot_index; /* of the newest snapshot */
    uint64_t snapshot_ms;    /* Unix time at which this process last took one; 0: never */
    uint64_t snapshots_taken;
    uint64_t snapshots_sent;
    uint64_t snapshots_received;
    uint64_t elections;
    uint64_t led_since_ms;        /* leader: when it was elected */
    uint64_t reads_out_of_memory; /* refused because there was no memory for their reply */
    bool is_taking_snapshot;
    bool has_snapshot_failed;
    bool is_disk_full;
};

struct view_stats view_stats(const struct kvapp_node *node);

#endif

/*
 * What fronts can see of the replicated group: this server's role, the members, the feature level
 * and the keys. Nothing here changes the group, and no type of Raft or storage appears.
 *
 * Each topic is a struct that one call fills in. Only values that every request needs have their
 * own accessors.
 */
#ifndef CLUSTER_INTERFACE_VIEW_H
#define CLUSTER_INTERFACE_VIEW_H

#include "base/limits.h"
#include "store/kv/kv.h"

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
    enum node_state state;
    bool is_recovered; /* Until then, `role` is NULL, and terms and indexes are 0. */
    bool has_keys;     /* The keys are loaded, and have not been dropped for a snapshot. */
    bool is_witness;   /* It never has keys. */
    bool has_stalled;  /* Writes are refused, because the leader commits nothing. */
    const char *role;
    uint8_t role_code; /* as in a status response of the native protocol */
    uint64_t cluster_id;
    uint64_t term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t members_index; /* index of the membership that view_members returns */
    uint64_t leader_changes;
    uint64_t leading_witness; /* the id of a witness that is handing over leadership; 0: none */
    uint64_t leaderless_ms;   /* when this server last lost its leader */
    uint64_t uptime_ms;
    bool is_held;       /* This server is holding an entry that crashes servers. */
    bool drops_entries; /* Its disk is full, so it stores no new entries. */
    bool receives_snapshot;
    bool holds_replies; /* until blocked clients have their elements: waits/held_replies.h */
    bool follows_log;   /* It will apply the next committed entries soon. */
};

struct group_view view_of(const struct kvapp_node *node);

/* Cheap accessors for the request path. */
bool view_is_serving(const struct kvapp_node *node);
/* A witness serves no requests, so it never counts as the leader here. */
bool view_is_leader(const struct kvapp_node *node);
uint64_t view_term(const struct kvapp_node *node);
uint64_t view_leader(const struct kvapp_node *node); /* its id; 0: none is known */
/* If this server refuses all reads and writes even when it has a leader, returns the reason as a
 * static string. Otherwise returns NULL. */
const char *view_outage(const struct kvapp_node *node);
/* Returns the feature level for which requests are translated: that of the cluster, and at least
 * LEVEL_FLOOR. */
uint32_t view_level(const struct kvapp_node *node);
uint64_t view_time_ms(struct kvapp_node *node);      /* the cluster time */
bool view_is_redis_8(const struct kvapp_node *node); /* redis-compatibility is 8.4. */
/* The version that INFO and HELLO report. */
const char *view_redis_version(const struct kvapp_node *node);
/* If this server cannot start because its data directory is empty, returns what it waits for.
 * Otherwise returns NULL. */
const char *view_waiting(const struct kvapp_node *node);
/* A cluster-wide setting as CONFIG GET shows it. */
const char *view_setting(const struct kvapp_node *node, enum setting_id id);

/* Returns when a request that arrived at `asked_ms` stops waiting for a leader. */
uint64_t view_leader_deadline_ms(const struct kvapp_node *node, uint64_t asked_ms);

/* ---- the keys ---- */

/*
 * Returns the state machine, or NULL before recovery. Fronts serve clients from it only after
 * replay_is_done (cluster/state_machine/replay.h), or after a linearizable read.
 */
const struct kv *view_keys(const struct kvapp_node *node);

/* Returns its map, or NULL while an entry has paused or a snapshot is being loaded. */
const struct map *view_map(const struct kvapp_node *node);

/* As view_map, but only for reading etcd's leases and revision, and etcd's users unless the next
 * entry changes them. It also works while a command is paused, unless that command is waiting for
 * memory. The paused entry may be partly applied. */
const struct map *view_lease_map(const struct kvapp_node *node);

struct logged_entry {
    uint64_t time_ms;
    struct slice command; /* encoded, and valid in this turn; empty if the entry has none */
};

/* Finds an entry of the log, whether it is committed or not. Returns false if it is not in memory.
 */
bool view_logged_entry(const struct kvapp_node *node, uint64_t index,
                       struct logged_entry *ret_entry);

/* Executes a small read on the map, which must exist. The reply is valid until the next one. */
void view_query(struct kvapp_node *node, const struct command *read, struct reply *ret_reply);

/* How fresh the state is. Cheap enough for the request path. */
struct freshness {
    bool is_replayed; /* replay_is_done */
    /* The server is replaying its own log, and started less than a second ago. Even status requests
     * wait for that long. */
    bool delays_status;
    uint64_t fresh_ms; /* when the state was last known to be current; UINT64_MAX: not known */
};

struct freshness view_freshness(const struct kvapp_node *node);
extern const char replay_sentence[]; /* why a request is refused until `is_replayed` */

/* How far this server is behind the leader. */
struct lag {
    bool is_replay_awaited; /* replay_is_awaited */
    bool is_caught_up;      /* A linearizable read succeeded recently, and the next one can too. */
    /* Arrival time of the oldest read that is waiting for an entry to be applied; now, if none
     * is. */
    uint64_t late_since_ms;
};

struct lag view_lag(const struct kvapp_node *node);

/* Whether any request has crashed a server. Only then can view_refusal return a sentence. */
bool view_has_suspects(const struct kvapp_node *node);

/* Returns the sentence with which to refuse a request that has crashed a server, or NULL. */
const char *view_refusal(struct kvapp_node *node, const struct raw_request *words);

/* Leader: whether this users_digest reflects every acknowledged change to the users. */
bool user_changes_are_known(const struct kvapp_node *node, uint64_t digest);

/* ---- members ---- */

/* What is known of another server. */
struct peer_view {
    bool is_reached;      /* This server has a connection to the peer. */
    bool is_connected;    /* The peer has a connection to this server. The fields up to heard_us are
                             known from it. */
    uint64_t incarnation; /* the id of the peer's data directory */
    uint32_t priority;    /* --priority of the peer: the highest one should lead */
    uint64_t heard_us;    /* when the peer last sent something */
    uint32_t level;       /* the newest feature level that the peer understands, 0: not known */
    bool is_witness;      /* as of its last handshake; not known while `level` is 0 */
    bool is_empty;        /* Its server has just reported an empty data directory. */
    uint32_t protocol;    /* version of the peer protocol on the connection to the peer */
    uint64_t snapshot_index;   /* the last entry of the snapshot that this server is sending to the
                                  peer, 0: none */
    unsigned snapshot_percent; /* how much of that snapshot has been sent */
    bool has_transfer;     /* A snapshot transfer has not ended yet, even if it has no file now. */
    const char *tls_error; /* why TLS with the peer fails; NULL: it does not */
    const struct io_stream *stream;      /* the connection to the peer; NULL: is_reached is false */
    const char *address;                 /* the address of that connection, or NULL */
    uint64_t failures;                   /* failed connections and dropped messages */
    const struct histogram *round_trips; /* leader: of appends; NULL: none so far */
};

struct member_view {
    uint64_t id;
    const char *address; /* for peers, borrowed; NULL: the server is not a member */
    bool has_started;    /* The membership records its data directory. */
    bool is_voter;
    bool is_witness;
    bool is_learner;      /* a permanent one, which is never promoted */
    bool takes_part;      /* This server and the member are connected in both directions. */
    bool is_reachable;    /* peer_is_reachable */
    uint32_t level;       /* the newest feature level that it understands; 0: not known */
    uint64_t match_index; /* leader: the last entry that the member is known to have stored */
    struct peer_view peer;
};

/* Describes any server, including this one. */
struct member_view view_of_member(const struct kvapp_node *node, uint64_t id);

/* Returns the leader's peer address, borrowed, or NULL. A server that waits for a snapshot has an
 * old membership or none, so it uses the address of its connection to the leader. */
const char *view_leader_address(const struct kvapp_node *node);

/* The newest membership in the log. It is empty before recovery. */
struct members {
    size_t count;
    size_t voter_count;
    size_t committed_voter_count;       /* of the committed membership */
    struct member_view at[MEMBERS_MAX]; /* sorted by id */
};

struct members view_members(const struct kvapp_node *node);
/* The new servers of a split, which view_members omits. */
struct members view_new_servers(const struct kvapp_node *node);

/* Whether these servers are a quorum of the newest membership; if that is joint, of both its sets.
 */
bool view_is_quorum(const struct kvapp_node *node, const uint64_t *ids, size_t count);

/* ---- space: call these when view_keys exists ---- */

/* How much the store may still grow. Only the leader knows it for the whole cluster. */
struct space {
    bool is_full;         /* leader: Writes that need disk space or memory are refused. */
    uint64_t expiry_us;   /* leader: when it may next log an expiry, which a full disk delays */
    uint64_t growth_left; /* memory_growth_left */
    uint64_t system_left; /* memory_system_left */
    uint64_t capacity;    /* memory_capacity: of this server, whatever the others can hold */
};

struct space view_space(const struct kvapp_node *node);

enum memory_consumer {
    MEMORY_KEYS,          /* the state without the next two; includes etcd's current keys */
    MEMORY_ETCD_HISTORY,  /* older revisions, which a compaction frees */
    MEMORY_CHANGE_STREAM, /* store/values/changes.h */
    MEMORY_INDEXES,       /* for search; not part of the state, but similar on all servers */
    MEMORY_CLIENTS,       /* differs between servers */
    MEMORY_CONSUMERS,
};

struct memory_usage {
    uint64_t bytes[MEMORY_CONSUMERS];
};

/* What this server's memory is used for. The call visits every client connection. */
struct memory_usage view_memory_usage(const struct kvapp_node *node);

struct memory_view {
    uint64_t max;   /* memory_configured_max */
    bool can_evict; /* memory_can_evict */
};

struct memory_view view_memory(const struct kvapp_node *node);

/* Returns the size of the largest reply for which memory is free now. */
size_t view_reply_room(struct kvapp_node *node);

/* Call it in each turn in which a request holds much memory outside the clients' buffers. */
void view_note_large_request(struct kvapp_node *node);

/* ---- statistics ---- */

/* Keys, counted since the process started, on the server that executed the command for a client. */
struct key_counts {
    uint64_t hits;           /* keys that were read and exist */
    uint64_t misses;         /* keys that a command wanted to read, but that do not exist */
    uint64_t expired;        /* expired keys that were removed. Every server removes them. */
    uint64_t expired_fields; /* the same for the fields of hashes */
    uint64_t evicted;        /* keys evicted from a full cache */
};

/* Writes to the log on disk, counted since the process started. */
struct log_counts {
    uint64_t writes;
    uint64_t syncs;
    uint64_t entries;
    uint64_t bytes;
    const struct histogram *write_durations; /* microseconds */
};

struct quarantine_counts {
    uint64_t held_index; /* the held entry; 0: none */
    uint64_t crashes;    /* crashes caused by requests since the machine booted */
    uint64_t voided;     /* writes */
    uint64_t refused;    /* requests */
};

/* See cluster/writes/write_phases.h. */
enum write_phase {
    WRITE_PHASE_QUEUE,
    WRITE_PHASE_DISK,
    WRITE_PHASE_REPLICATION,
    WRITE_PHASE_APPLY,
    WRITE_PHASES,
};

struct view_stats {
    bool has_log; /* The storage is open. Otherwise `log` is zeroed. */
    struct log_counts log;
    struct key_counts keys;
    struct quarantine_counts quarantine;
    /* Leader: these are NULL until there is a write. */
    const struct histogram *write_durations;               /* microseconds of each write */
    const struct histogram *phase_durations[WRITE_PHASES]; /* and of each batch */
    const struct histogram *batch_entries;
    size_t blocked_callers;  /* for which waits_is_blocked holds */
    uint64_t snapshot_index; /* of the newest snapshot */
    uint64_t snapshot_ms;    /* Unix time at which this process last took one; 0: never */
    uint64_t snapshots_taken;
    uint64_t snapshots_sent;
    uint64_t snapshots_received;
    uint64_t elections;
    uint64_t led_since_ms;        /* leader: when it was elected */
    uint64_t reads_out_of_memory; /* refused because there was no memory for their reply */
    uint64_t disk_needed;         /* bytes that a new member needs */
    bool is_taking_snapshot;
    bool has_snapshot_failed;
    bool is_disk_full;
};

struct view_stats view_stats(const struct kvapp_node *node);

#endif

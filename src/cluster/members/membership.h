/* The members of the cluster: membership.c. */
#ifndef CLUSTER_MEMBERS_MEMBERSHIP_H
#define CLUSTER_MEMBERS_MEMBERSHIP_H

#include "kvapp/raft.h"
#include "log/storage.h"
#include "wire/peer_frames/peer.h"

struct core;
struct kvapp_node;
struct node_config;

struct membership_state {
    uint64_t own_index;  /* log index of the newest membership that contains this server */
    struct buf received; /* the memberships (struct raft_logged_membership) in the append that is
                            being handled */
    bool has_changed;    /* Connections to the members have to be updated. */
    uint64_t told_removed_ms; /* when a member first said that this server was removed */
    bool removed;             /* This server was removed from the cluster and has to stop. */
    uint64_t refused_ms;      /* when another server last refused this one */
    char refusal[300];        /* the reason for that refusal */
};

/* What recovery found. */
struct restored_memberships {
    /* used until the log has a membership; empty if this server joins a cluster */
    struct raft_membership initial;
    struct raft_membership snapshot;       /* if there is a snapshot */
    struct raft_logged_membership *logged; /* The caller frees it. */
    size_t count;
};

/* Returns the newest of them. */
const struct raft_membership *membership_newest(const struct restored_memberships *memberships);
/* Whether `kvapp recover` has created the data directory. Only it stores a level with the initial
 * members. */
static inline bool membership_is_recovered(const struct restored_memberships *memberships)
{
    return memberships->initial.level != 0;
}

/* Appends the encoded initial members to `out`, or nothing if this server joins a cluster. */
void membership_initial(const struct node_config *config, struct buf *out);
/* Decodes what storage found. Returns 0; or an error, with a sentence for the user in `error`. */
int membership_restore(const struct node_config *config, const struct storage_recovered *restored,
                       struct restored_memberships *ret_memberships, char *error,
                       size_t error_size);
void membership_start(struct kvapp_node *node, const struct restored_memberships *memberships,
                      uint64_t snapshot_index);
/* Warns if this server's address differs from the one in the log, because clients could not find it
 * once it leads. Call it once the log is known to be as new as the leader's. */
void membership_check_address(const struct kvapp_node *node);
/* Adds the membership in a received entry to `received`. */
int membership_note_received(struct kvapp_node *node, const struct entry *entry);
void membership_changed(struct kvapp_node *node);
/* Sets the exit error of a server that was removed from the cluster, and logs it. */
void membership_end(struct kvapp_node *node);
/*
 * Handles a rejection by another member. This server stops if its data directory is an outdated
 * copy, or if it was removed. The member may not know yet that this server was added again; in that
 * case a leader soon contacts this server, which then keeps running.
 */
void membership_refused(struct kvapp_node *node, const struct peer_welcome *welcome);
/* Whether the server was removed after `its_index`, the newest membership that it knows of. */
bool membership_is_removed(const struct core *core, uint64_t id, uint64_t its_index);
/* Leader: logs the incarnations of members that have connected for the first time, and new
 * roles. */
void membership_log_facts(struct kvapp_node *node);
/* Leader: takes step 3 of cluster/founding.h, or raises an old cluster to LEVEL_FLOOR. Call it
 * before any other membership can be proposed in this turn. */
void membership_log_level(struct kvapp_node *node);

static inline struct buf *membership_received(struct membership_state *membership)
{
    return &membership->received;
}

/* Returns why another server has refused this one since that time, or NULL if none has. */
static inline const char *membership_refusal(const struct membership_state *membership,
                                             uint64_t since_ms)
{
    return membership->refusal[0] != '\0' && membership->refused_ms >= since_ms
               ? membership->refusal
               : NULL;
}

static inline uint64_t membership_own_index(const struct membership_state *membership)
{
    return membership->own_index;
}

static inline bool membership_has_changed(const struct membership_state *membership)
{
    return membership->has_changed;
}

static inline void membership_set_changed(struct membership_state *membership, bool has_changed)
{
    membership->has_changed = has_changed;
}

/* ---- splits ---- */

/*
 * The new servers of a split, which are learners of the parent until the cut, and keep its
 * cluster id. These functions keep the two sides apart, by the rules in
 * src/shards/split/README.md.
 */

struct new_servers {
    /* The parent: the last entry that the new servers of this child may get. */
    uint8_t child;
    uint64_t limit;
    /* A new server that has heard of RELEASE: it ignores the terms before this generation. */
    uint64_t generation_min;
};

static inline void new_servers_set_limit(struct new_servers *servers, unsigned child,
                                         uint64_t limit)
{
    servers->child = (uint8_t)child;
    servers->limit = limit;
}

static inline uint64_t new_servers_limit(const struct new_servers *servers, uint8_t child)
{
    return child == servers->child ? servers->limit : 0;
}

/* Whether a member may get the snapshot of this index. */
bool new_servers_allow_snapshot(const struct kvapp_node *node, uint64_t id, uint64_t index);

/* Whether this server is a new server that is still a learner of the parent. */
bool new_servers_include_self(const struct kvapp_node *node);

/* Such a server has heard of RELEASE. */
void new_servers_leave_parent(struct kvapp_node *node);

/* Whether a message comes from the parent that this server has left. A reply would give the parent
 * a term of the child. */
bool new_servers_ignore(const struct kvapp_node *node, const struct raft_message *message);

/* Whether a server with this option --shard may be connected to this one. */
bool new_servers_admit(const struct kvapp_node *node, uint64_t id, uint32_t shard);

#endif

/* Passes events to the Raft core, and carries out its effects: step.c. */
#ifndef CLUSTER_STEP_H
#define CLUSTER_STEP_H

#include "kvapp/raft.h"
#include "log/storage.h"

struct decisions;
struct kvapp_node;

/* Tickets of Raft steps that store something. */
struct tickets {
    uint64_t stored; /* the newest ticket that is durable, but not reported to Raft yet, 0: none */
    uint64_t staged; /* the newest ticket whose entries and votes are staged, but not flushed yet,
                        0: none */
    uint64_t newest;
    uint64_t reported; /* the newest ticket that Raft knows to be durable */
};

/* The Raft core and its latest results. While the node handles an event, the core may already be
 * ahead of these fields. */
struct core {
    struct raft *raft;       /* NULL until recovered */
    struct storage *storage; /* Raft's log on the disk; NULL once closed */
    struct tickets tickets;
    struct raft_effects effects; /* of the last event */
    /* During a split, the newest membership without the new servers: newest_members. */
    bool hides_new_servers;
    struct raft_membership own_members;
    enum raft_role role;
    uint64_t leader;        /* the id of the leader; 0: none is known, or a witness leads */
    uint64_t leaderless_ms; /* when this server last lost its leader */
    uint64_t commit_index;
    uint64_t wake_ms;     /* when the Raft core has to be told the time next */
    uint64_t leader_term; /* the newest term whose leader was known here */
    /* number of terms with a known leader since the process started */
    uint64_t leader_change_count;
    uint64_t led_since_ms; /* when this server last became the leader */

    struct decisions *decisions; /* those in the log, which the quarantine keeps */
    uint64_t recovered_index;    /* the last entry in the log when the process started */
    uint64_t skipped_index;      /* the last entry of the newest snapshot that was loaded */
    uint64_t applied_term;       /* of the last entry that was applied; 0: none since the start */
    uint64_t skip_count; /* how often a snapshot has replaced entries that were not applied */
};

/* Returns the role that the Raft core has at this moment. */
static inline enum raft_role core_role(const struct core *core)
{
    return core->raft == NULL ? RAFT_FOLLOWER : raft_role(core->raft);
}

/* Passes an event to Raft with the current time, and carries out its effects. Returns the core's
 * error. */
int step_event(struct kvapp_node *node, struct raft_event event);
/* The same for an event that has its time. `entries` are the encoded entries of an append. */
int step_handle(struct kvapp_node *node, const struct raft_event *event, struct slice entries);
void step_flush(struct kvapp_node *node);
/* Transfers leadership to a voter, 0: the most up-to-date one, even a witness. Returns the core's
 * error. */
int step_transfer(struct kvapp_node *node, uint64_t to);
/* Proposes a new membership, in which the new servers of a split stay. Returns the core's error,
 * or KV_ERR_REFUSED if one of them has a wanted id, or leaves no room. */
int step_change_members(struct kvapp_node *node, const struct raft_membership *wanted);
/* Call it when the newest membership has changed. */
void step_note_members(struct core *core, uint64_t own_id);
/* Ends this server's leadership, if it still leads. */
void step_down(struct kvapp_node *node);
/* Tells Raft that a newer snapshot is durable, and compacts its log up to `index`, which the
 * snapshot covers. undo_log_compact then removes the files. */
void step_compacted(struct kvapp_node *node, uint64_t index);
/* As step_compacted, but before the snapshot exists, and it removes the files itself
 * (snapshots/discard.h). Raft never asks for that snapshot, because a server that lacks committed
 * entries cannot become the leader. */
void step_discarded(struct kvapp_node *node, uint64_t index);
/* Tells Raft that a snapshot which this server received from the leader is durable. */
void step_snapshot_received(struct kvapp_node *node, const struct storage_snapshot_meta *meta,
                            const struct raft_membership *membership, uint64_t time_ms);
/* Tells Raft that the transfer of a snapshot to a member has ended, and whether it succeeded. */
void step_snapshot_sent(struct kvapp_node *node, uint64_t id, uint64_t index, bool ok);

#endif

/*
 * A restarted server never goes back in time. It starts with the state of its snapshot, which may
 * lack keys that clients have seen and users that protect them. So no front serves from the state
 * until replay_is_done. There are two ways to get there:
 *
 *     the crash record says what was applied ──► replay the own log that far ──┐
 *                                                                              ├──► done
 *     a leader confirms a linearizable read ──► apply up to its read index ────┘
 *
 * The first way needs no leader, but a crash record that can be trusted. After a reboot the record
 * may be out of date, and so may that of a copied directory. The server then still replays as far
 * as the record says, so that operators can log in to diagnose it, but only the second way ends the
 * replay.
 */
#ifndef CLUSTER_STATE_MACHINE_REPLAY_H
#define CLUSTER_STATE_MACHINE_REPLAY_H

#include "base/trace.h"

#include <stdint.h>

struct entry;
struct kvapp_node;
struct raft_message;

/* How far a server had applied its log. It is part of the crash record, and remains true after a
 * reboot, since committed entries stay committed. Tools end a directory's history there. */
struct replay_mark {
    uint64_t applied_index; /* 0: a witness wrote the mark. Version 0.7 ignores such a mark. */
    uint64_t commit_index;
    uint64_t commit_term; /* of the entry at commit_index */
    uint64_t term;        /* the server's term */
    uint64_t checksum;
};

/* Whether the mark was written by the server with this cluster id and incarnation. */
bool replay_mark_is_valid(const struct replay_mark *mark, uint64_t cluster_id,
                          uint64_t incarnation);

struct replay {
    bool is_done;
    uint64_t marked_index; /* The local log is replayed up to here without a leader. */
    uint64_t goal_index;   /* the highest entry that was ever applied here; UINT64_MAX: unknown */
    uint64_t started_ms;
    uint64_t started_index; /* of the snapshot */
    struct milestones milestones;
    /* The term of the first leader that this process heard from, and its commit index at that time.
     * 0: none yet */
    uint64_t first_term;
    uint64_t first_commit_index;
};

/* Call it when Raft and the quarantine have started, before Raft's first step. */
void replay_start(struct kvapp_node *node);
/* Call it in each turn, after entries were applied and before the fronts continue. */
void replay_step(struct kvapp_node *node);
/* Witness: only records the commit index. */
void replay_step_witness(struct kvapp_node *node);
/* Call it when Raft has handled an append. */
void replay_note_append(struct kvapp_node *node, const struct raft_message *append);

/* Whether the state is at least as new as any state that this server has shown before. */
static inline bool replay_is_done(const struct replay *replay)
{
    return replay->is_done;
}

/* Whether the server started so recently that requests should wait for the replay and for a first
 * leader, instead of failing. */
bool replay_is_awaited(const struct kvapp_node *node);

/* Whether the entry was logged before this process first heard of a leader. It is older than every
 * subscription here, so it publishes nothing. */
bool replay_is_old(const struct replay *replay, const struct entry *entry);

/* See `delays_status` in interface/view.h. */
bool replay_delays_status(const struct kvapp_node *node);

/* Whether this server had applied the entry before its restart. */
static inline bool replay_was_applied(const struct replay *replay, uint64_t index)
{
    return index <= replay->marked_index;
}

#endif

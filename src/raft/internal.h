/*
 * The state of the core, and the functions that its files share. raft.c passes each event to the
 * file that handles it.
 */
#ifndef RAFT_INTERNAL_H
#define RAFT_INTERNAL_H

#include "base/log_terms.h"
#include "base/prng.h"
#include "base/trace.h"
#include "kvapp/raft.h"
#include "raft/durable.h"
#include "raft/membership.h"
#include "raft/progress.h"

#include <stddef.h>
#include <stdint.h>

struct peer {
    uint64_t id;
    bool voter;     /* votes; while the membership is joint: votes in the new set */
    uint8_t child;  /* as in struct raft_member */
    bool voter_old; /* votes in the old set; only while the membership is joint */
    bool granted;   /* the peer granted its (pre-)vote in the current election */
    struct progress progress;
};

/* The acknowledgement that a follower sends once its entries are durable. */
struct pending_ack {
    bool pending;
    bool heartbeat; /* send it even if nothing new is durable */
    uint64_t prev_index;
    uint64_t read_round;
    uint64_t match_sent; /* the largest match index that was acknowledged in this term */
};

enum { ROUNDS_KEPT = 8 }; /* the start times of this many heartbeat rounds are kept */

/* A leader's pending reads (thesis 6.4). The driver numbers reads by rising tags; 0 means none. */
struct reads {
    uint64_t tag_last;     /* the newest read */
    uint64_t tag_waiting;  /* the newest read that waits for the next heartbeat round */
    uint64_t round;        /* the newest heartbeat round; rises until the process ends */
    uint64_t round_tag;    /* the newest read that the current read round confirms */
    uint64_t round_number; /* the number of the heartbeat round that confirms them */
    uint64_t round_index;  /* the read index: the commit index when that round started */

    uint64_t busy_until_ms; /* a round that starts before this time may be hedged */
    uint64_t hedge_ms;      /* when the current round goes to the other followers; 0: it has */

    /* When each of the newest rounds started, by round % ROUNDS_KEPT. */
    uint64_t sent_ms[ROUNDS_KEPT];

    bool lease_over; /* the leader told a voter to start an election: no lease in this term */
};

/* A leadership transfer (thesis 3.10). */
struct transfer {
    uint64_t target;       /* 0: no transfer is in progress */
    uint64_t deadline_ms;  /* when the leader gives up the transfer */
    bool timeout_now_sent; /* TimeoutNow was sent since the last heartbeat */
};

/* After a pause, a leader asks a quorum whether it still leads; see check_quorum.c. */
struct pause_check {
    uint64_t round; /* the check ends when a quorum replied to this round or a later one; 0: no
                       check is in progress */
    uint64_t deadline_ms; /* when the leader steps down if no quorum replied */
};

/* The entries that this server acknowledged and then lost; see repair.c. */
struct lost {
    uint64_t last_index; /* the loss bound; 0: nothing is lost, or the repair is complete */
    uint64_t term;       /* the server's term when it lost them */
};

/* The state at the last raft_check. */
struct shadow {
    bool valid;
    enum raft_role role;
    uint64_t now_ms;
    uint64_t term;
    uint64_t voted_for;
    uint64_t term_leader;
    uint64_t commit_index;
    uint64_t commit_term;
    uint64_t base_index;
    uint64_t snapshot_index;
    uint64_t last_index;
    uint64_t last_term;
    uint64_t read_round;
    uint64_t ticket_stored;
    bool repairing;
};

struct raft {
    struct raft_config config;
    bool requires_incarnations; /* see membership_require_incarnations */
    struct prng prng;
    uint64_t now_ms;
    uint64_t wake_ms;             /* effects.wake_ms of the last step */
    struct raft_effects *effects; /* of the current step; NULL between steps */

    /*
     * Durable state (Figure 2 of the paper). A ticket covers each change until it is on the disk.
     */
    uint64_t term;
    uint64_t voted_for;
    struct log_terms log;         /* the driver has the entries */
    struct log_position snapshot; /* the last entry in the newest durable snapshot */
    struct memberships memberships;
    /* The term was taken from the last log entry at startup. The first step stores it. */
    bool term_unstored;
    struct lost lost;

    enum raft_role role;
    uint64_t leader;      /* 0: unknown, or silent for an election timeout */
    uint64_t term_leader; /* the leader of this term, even if it is silent now; 0: none was seen */
    uint64_t commit_index;
    struct durable durable;
    uint64_t election_count; /* elections that this server has started since raft_new */

    /* All roles except leader. */
    uint64_t last_contact_ms;        /* when `leader` last sent a message */
    uint64_t votes_blocked_until_ms; /* with leases: a leader may rely on this server not to vote
                                        until then */
    uint64_t election_due_ms;

    /* Follower. */
    uint64_t verified; /* the log is equal to that of this term's leader up to here; at least
                          commit_index */
    struct pending_ack ack;
    bool membership_may_be_old; /* the leader may have a newer membership than this log */
    bool grant_pending;         /* the vote for voted_for is sent when it is durable */

    /* Candidate. */
    bool requests_pending; /* the vote requests are sent when the vote for itself is durable */
    bool transferred;      /* the leader started this election by TimeoutNow */

    /* Leader. */
    uint64_t noop_index; /* the first entry of the leader's term */
    uint64_t heartbeat_due_ms;
    uint64_t caught_up_index; /* a learner with this match index has caught up: the commit index at
                                 the last heartbeat */
    struct reads reads;
    struct transfer transfer;
    struct pause_check pause_check;

    struct peer peers[RAFT_MEMBERS_MAX]; /* the members of the newest membership, sorted by id */
    size_t peer_count;
    uint64_t *windows; /* memory for the windows of RAFT_MEMBERS_MAX peers */

    struct shadow shadow;
};

/* Trace events: every decision at TRACE_DEBUG, elections and membership changes at TRACE_INFO. */
#define TRACE_STEP(raft, ...) TRACE((raft)->config.trace, TRACE_DEBUG, __VA_ARGS__)
#define TRACE_EVENT(raft, ...) TRACE((raft)->config.trace, TRACE_INFO, __VA_ARGS__)

/* ---- raft.c: effects ---- */

/* Adds a message to the effects, with sender, receiver and current term filled in. */
struct raft_message *effects_message(struct raft *raft, enum raft_message_type type, uint64_t to);

/* Has the driver store the changed term and vote. */
void effects_store_vote(struct raft *raft);
/* Has the driver store the new entries first ... log.last. */
void effects_store_entries(struct raft *raft, uint64_t first);
/* Removes the entries from index `from` on. */
void effects_truncate(struct raft *raft, uint64_t from);
/* Removes all entries. The next one follows `base`, the last entry in a durable snapshot. */
void effects_reset(struct raft *raft, struct log_position base,
                   const struct raft_membership *membership);

/* Whether the event only says that time has passed. */
static inline bool event_is_tick(const struct raft_event *event)
{
    return event->type == RAFT_TICKED || event->type == RAFT_ABSTAINED;
}

/* Whether the current term and vote are durable. */
bool term_is_durable(const struct raft *raft);
/* Whether the disk has not completed a write for disk_stall_ms. */
bool disk_is_stalled(const struct raft *raft, uint64_t now_ms);
/* Returns NULL if the server is not in the newest membership. */
struct peer *peer_find(struct raft *raft, uint64_t id);
bool peer_is_self(const struct raft *raft, const struct peer *peer);
/* Raises the commit index. */
void commit_to(struct raft *raft, uint64_t index);

/* ---- append_terms.c: the terms of the entries in an append ---- */

/* Describes the entries first ... last, or as many of them as RAFT_RUNS_MAX runs can describe, and
 * returns the index of the last one. They must be in the log. */
uint64_t append_terms_write(const struct log_terms *log, uint64_t first, uint64_t last,
                            struct raft_append_request *request);
/* Returns the index of the first entry in the append that the log does not have, or the index after
 * its last entry if the log has them all. */
uint64_t append_terms_first_difference(const struct log_terms *log,
                                       const struct raft_append_request *request);

/* ---- message_check.c: validates received messages ---- */

/* Returns 0 or KV_ERR_INVALID. */
int message_check(const struct raft *raft, const struct raft_message *message);

/* Whether a leader of this term can have a snapshot whose last entry is at this position. */
bool snapshot_is_possible(const struct raft *raft, uint64_t term, struct log_position position);

/* ---- role.c: all changes of role and term; its head comment lists them ---- */

void role_start(struct raft *raft);
void role_adopt_term(struct raft *raft, uint64_t term, uint64_t from);
void role_follow(struct raft *raft, uint64_t term, uint64_t leader);
void role_support_candidate(struct raft *raft, uint64_t candidate);
void role_start_pre_vote(struct raft *raft);
void role_abandon_election(struct raft *raft);
void role_stay_follower(struct raft *raft, enum trace_level level, const char *why);
/* `transferred`: the leader requested the election by TimeoutNow. */
void role_start_election(struct raft *raft, bool transferred);
void role_become_leader(struct raft *raft);
void role_lose_quorum(struct raft *raft);
void role_lose_disk(struct raft *raft);
void role_leave(struct raft *raft);
void role_step_down(struct raft *raft);

/* ---- election.c: pre-votes, votes and the election timer ---- */

void election_reset_timer(struct raft *raft);
void election_timer(struct raft *raft, bool abstains);
void election_begin_pre_vote(struct raft *raft);
void election_vote_request(struct raft *raft, const struct raft_message *message);
void election_vote_response(struct raft *raft, const struct raft_message *message);
/* Sends the vote or the vote requests that waited for the disk. */
void election_stored(struct raft *raft);

/* ---- check_quorum.c: when a leader must step down ---- */

/* Whether this server is the leader, and check-quorum would still let it lead at now_ms. */
bool check_quorum_leads_at(const struct raft *raft, uint64_t now_ms);
/* Before each event: makes the leader step down if it has lost its quorum or its disk is
 * stalled. */
void check_quorum_step(struct raft *raft, const struct raft_event *event);
/* Ends the pause check once a quorum has replied to its heartbeat round. Called when a peer has
 * replied. */
void check_quorum_confirm(struct raft *raft);

/* ---- leader.c: replication, commit and heartbeats ---- */

void leader_start(struct raft *raft);
void leader_propose(struct raft *raft, uint64_t count);
void leader_append_response(struct raft *raft, const struct raft_message *message);
void leader_stored(struct raft *raft);
void leader_timer(struct raft *raft);
uint64_t leader_wake_ms(const struct raft *raft);
/* Sends an AppendEntries without entries. Its previous entry is the last one that was sent. */
void leader_send_heartbeat(struct raft *raft, struct peer *peer);
/* Continues replication with the entry `next`, or with a snapshot if that entry was compacted. */
void leader_probe(struct raft *raft, struct peer *peer, uint64_t next);
/* Sends a heartbeat to every peer. */
void leader_send_heartbeats(struct raft *raft);
/* Appends an entry with a new membership. */
void leader_append_membership(struct raft *raft, const struct raft_membership *membership);

/* ---- split.c ---- */

int split_check_cut(const struct raft *raft, const struct raft_cut *cut);
void split_cut(struct raft *raft, const struct raft_cut *cut);
/* Returns the last entry that a leader may send to the peer. */
uint64_t split_last_to_send(const struct raft *raft, const struct peer *peer);

/* ---- repair.c: a server that lost its log ---- */

void repair_start(struct raft *raft, const struct raft_restored *restored);
/* Whether this server lost entries. Until it has them again it does not vote or start elections. */
bool repair_is_pending(const struct raft *raft);
/* At the end of each step: checks whether the repair is complete. */
void repair_advance(struct raft *raft);
/* Leader, at each heartbeat: transfers leadership if a repairing server needs a new term. */
void repair_help_peers(struct raft *raft);

/* ---- follower.c: AppendEntries on the receiver ---- */

void follower_append(struct raft *raft, const struct raft_event *event);
/* Sends the acknowledgement that waited for the disk. */
void follower_stored(struct raft *raft);

/* Refuses a message from a leader of an earlier term. */
void follower_refuse_old_term(struct raft *raft, const struct raft_message *message);
/* Acknowledges the log up to `prev` once it is durable. The log up to there must be equal to the
 * leader's. */
void follower_acknowledge(struct raft *raft, uint64_t prev);

/* ---- snapshot.c: compaction, and snapshots for followers ---- */

/* Return 0 or KV_ERR_INVALID. */
int snapshot_check_compacted(const struct raft *raft, const struct raft_compacted *compacted);
int snapshot_check_installed(const struct raft *raft, const struct raft_installed *installed);

void snapshot_compacted(struct raft *raft, const struct raft_compacted *compacted);
void snapshot_request(struct raft *raft, const struct raft_message *message);
void snapshot_installed(struct raft *raft, const struct raft_installed *installed);
void snapshot_transfer_ended(struct raft *raft, const struct raft_snapshot_ended *ended);
/* Sends a snapshot, because the follower's next entry was compacted. */
void snapshot_start_transfer(struct raft *raft, struct peer *peer);
/*
 * Ends a snapshot transfer when the follower's match index has reached the snapshot, but the log
 * has been compacted further since. The next heartbeat then offers a newer snapshot. The driver may
 * never report the end of the old transfer.
 */
void snapshot_acknowledged(struct raft *raft, struct peer *peer);
/* At each heartbeat: starts the transfer again if the last one failed. */
void snapshot_retry_transfer(struct raft *raft, struct peer *peer);

/* ---- read_index.c: linearizable reads and the leader lease ---- */

void read_index_request(struct raft *raft, uint64_t tag);
/* Releases reads, or starts the next read round, after a reply or a higher commit index. */
void read_index_advance(struct raft *raft);
/* Sends a hedged round to the other followers, if it is late. */
void read_index_timer(struct raft *raft);
/* Prepares the lease of a new leader, which has none yet. */
void lease_start(struct raft *raft);
bool lease_holds(const struct raft *raft, uint64_t now_ms);
/* Starts a heartbeat round. The next appends carry its number. */
void read_index_next_round(struct raft *raft);
/*
 * Returns the local time until which a voter that replied to `round` withholds its vote, given a
 * promise of `promise_ms`. Returns 0 if the start of the round is no longer known.
 */
uint64_t lease_until(const struct raft *raft, uint64_t round, uint64_t promise_ms);
/* Forgets all pending reads when leadership ends. The driver fails them. */
void read_index_drop(struct raft *raft);

/* ---- membership_change.c: the membership in force, and how a leader changes it ---- */

/* Sets the peers from the newest membership. */
void membership_change_start(struct raft *raft);
/* Update the membership in force after a membership was appended to the log, or entries were
 * truncated. */
void membership_change_append(struct raft *raft, uint64_t index,
                              const struct raft_membership *membership);
void membership_change_truncate(struct raft *raft, uint64_t from);

/* Replaces all memberships by the one of a snapshot that has replaced the log. */
void membership_change_reset(struct raft *raft, uint64_t index,
                             const struct raft_membership *membership);

bool membership_change_check_restored(const struct raft_logged_membership *base,
                                      const struct raft_restored *restored, uint64_t last);
bool membership_change_check_received(const struct raft *raft, const struct raft_event *event);
/* Adopts the memberships in the received entries from index `from` on. */
void membership_change_received(struct raft *raft, const struct raft_event *event, uint64_t from);

/* Whether this server has a vote, whether it may start an election, and whether it was removed from
 * the cluster. */
bool self_is_voter(const struct raft *raft);
bool self_may_start_election(const struct raft *raft);
bool self_is_removed(const struct raft *raft);

/* Returns 0, KV_ERR_BUSY or KV_ERR_INVALID. */
int membership_change_check(const struct raft *raft, const struct raft_membership *wanted);
void membership_change_propose(struct raft *raft, const struct raft_membership *wanted);
/*
 * Takes the next automatic step: leaves a joint membership, promotes a learner that has caught up,
 * or steps down if this server is not a voter any more.
 */
void membership_change_continue(struct raft *raft);

/* ---- transfer.c: leadership transfer ---- */

/* Returns 0, KV_ERR_BUSY or KV_ERR_INVALID. */
int transfer_check(const struct raft *raft, uint64_t to);
void transfer_start(struct raft *raft, uint64_t to);
/*
 * Returns the voter that should lead next: the one with the highest match index, then the most
 * recent reply. Returns NULL if there is no other voter.
 */
const struct peer *transfer_best_target(const struct raft *raft);
/* Sends TimeoutNow once the target is up to date, or gives up after the deadline. */
void transfer_continue(struct raft *raft);
/* Before the leader steps down: sends TimeoutNow to a voter that has its complete log. */
void transfer_before_step_down(struct raft *raft);
void transfer_timeout_now(struct raft *raft, const struct raft_message *message);

/* ---- quorum.c: what a quorum has reached ---- */

/* Returns the highest value that a majority of the values reaches. */
uint64_t quorum_value(const uint64_t *values, size_t count);
bool quorum_voted(const struct raft *raft);
uint64_t quorum_match(const struct raft *raft);
uint64_t quorum_round(const struct raft *raft);
/* As quorum_round, but the server `id` counts as if it had replied to every round. */
uint64_t quorum_round_with(const struct raft *raft, uint64_t id);
uint64_t quorum_lease_until(const struct raft *raft);
uint64_t quorum_last_contact_ms(const struct raft *raft, uint64_t now_ms);

#endif

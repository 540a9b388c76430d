/*
 * A dispute is a digest mismatch that no majority has decided. The leader may be the wrong server,
 * so a follower that exits to be rebuilt could lose the correct state. Instead, both servers keep
 * voting, replicating and applying. They refuse reads and writes, and neither take nor exchange
 * snapshots. A dispute survives restarts. Only the data voters count, since witnesses have no
 * state:
 *
 *     a majority agrees with the leader ──────────► the servers that differ exit, and are rebuilt
 *     a majority differs from the leader ─────────► one of that majority becomes the leader
 *     the digests match again, as after a restart ► both servers resume
 *     an operator removes one of the two ─────────► the other server resumes
 *
 * A learner that differs refuses its own clients, but does not halt the leader.
 *
 * Either server may have made the witnesses' snapshots. So a witness distrusts all snapshots from
 * before the end of the dispute: it sends them to nobody, and replaces them.
 */
#ifndef CLUSTER_STATE_MACHINE_DISPUTE_H
#define CLUSTER_STATE_MACHINE_DISPUTE_H

#include "base/bytes.h"
#include "base/limits.h"
#include "wire/peer_frames/peer.h"

struct kvapp_node;

/* A copy is kept in the crash record. */
struct dispute_mark {
    uint64_t opponent;         /* the server whose state differs; 0: there is no dispute */
    uint64_t index;            /* the last entry at which the digests differed */
    uint64_t distrusted_index; /* Witnesses must replace their snapshots up to this index. */
    uint64_t checksum;
};

/* Whether the mark was written by the server with this cluster id and incarnation. */
bool dispute_mark_is_valid(const struct dispute_mark *mark, uint64_t cluster_id,
                           uint64_t incarnation);

/* What a member has told the leader about its digest at an entry. */
struct dispute_report {
    uint64_t id; /* 0: this slot is free */
    uint64_t index;
    bool agrees;
};

/* What a leader knows about the members' states. It is valid for one term. */
struct dispute_tally {
    uint64_t term;
    uint64_t confirmed_index; /* A majority had the leader's digest at this entry or later. */
    struct dispute_report reports[MEMBERS_MAX];
};

struct dispute {
    struct dispute_mark mark;
    struct dispute_tally tally;
    /* The term in which this server last failed to confirm the leader's state; 0: none. */
    uint64_t differing_term;
    uint64_t hand_over_ms; /* leader: the earliest time for the next leadership transfer */
    uint64_t asked_by;     /* a leader that wants to know whether this server agrees; 0: none */
    uint64_t notice_ms;    /* when to repeat the notices */
};

/* Call it once the crash record is open. */
void dispute_start(struct kvapp_node *node);
void dispute_step(struct kvapp_node *node);
/* Witness: asks for snapshots in place of those that it distrusts. */
void dispute_step_witness(struct kvapp_node *node);
int dispute_received(struct kvapp_node *node, uint64_t from, struct slice payload);

/* Tells a member of an open dispute. A leader calls it before it sends each digest. */
void dispute_announce(struct kvapp_node *node, uint64_t to);
/* The digest that `leader` has sent for entry `index` matches this server's. */
void dispute_note_match(struct kvapp_node *node, uint64_t leader, uint64_t index);
/* The digest differs. `term` is this server's term when the digest arrived. */
void dispute_note_mismatch(struct kvapp_node *node, uint64_t leader, uint64_t term, uint64_t index);

/* Call it when `from` offers a snapshot. Returns whether a dispute forbids accepting it. */
bool dispute_refuses_snapshot(struct kvapp_node *node, uint64_t from);

/* Whether this server may send its snapshot of entry `index` to a member. */
bool dispute_allows_sending(const struct kvapp_node *node, uint64_t to, uint64_t index);

/* Writes what the operator must do. Returns false if no dispute is open. */
bool dispute_explain(const struct kvapp_node *node, char *text, size_t size);

/* Why requests are refused. */
extern const char dispute_sentence[];

bool dispute_is_open(const struct kvapp_node *node);

/* ---- state_digest.c: compares the state with the leader's ---- */

struct digests {
    uint64_t sent_index;      /* leader: the index of the newest digest that was sent */
    uint64_t sent_ms;         /* leader: when that digest was sent */
    struct state_digest held; /* follower: a leader's digest, kept until this server has applied its
                                 index; index 0: none */
    uint64_t held_from;
    uint64_t held_term; /* this server's term when the digest arrived */
};

void state_digest_send(struct kvapp_node *node);
int state_digest_receive(struct kvapp_node *node, uint64_t from, struct slice payload);
/* Call it between two entries. Compares the state with the leader's digest, if that is for the last
 * applied entry. */
void state_digest_compare(struct kvapp_node *node);

#endif

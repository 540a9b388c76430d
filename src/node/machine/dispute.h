/*
 * A dispute is a digest mismatch that no third state has decided. With witnesses, a wrong leader
 * keeps its quorum, so a follower that exits to be rebuilt could lose the only correct state.
 * Instead, both servers keep voting, replicating and applying. They refuse reads and writes, and
 * neither take nor exchange snapshots. A dispute survives restarts, and ends in one of three
 * ways:
 *
 *     the two digests match again, e.g. after a restart ──► both resume
 *     a third data voter agrees with the leader ──────────► the other server exits, and is rebuilt
 *     an operator removes one of the two ─────────────────► the other server resumes
 *
 * Either server may have made the witnesses' snapshots. So a witness distrusts all snapshots from
 * before the end of the dispute: it sends them to nobody, and replaces them.
 */
#ifndef NODE_MACHINE_DISPUTE_H
#define NODE_MACHINE_DISPUTE_H

#include "base/bytes.h"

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

struct dispute {
    struct dispute_mark mark;
    uint64_t asked_by;  /* a leader that wants to know whether this server agrees; 0: none */
    uint64_t notice_ms; /* when to repeat the notices */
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
/* The digest differs. Returns false if this server can safely be rebuilt without a dispute. */
bool dispute_note_mismatch(struct kvapp_node *node, uint64_t leader, uint64_t index);

/* Whether this server may send its snapshot of entry `index` to a member. */
bool dispute_allows_sending(const struct kvapp_node *node, uint64_t to, uint64_t index);

/* Writes what the operator must do. Returns false if no dispute is open. */
bool dispute_explain(const struct kvapp_node *node, char *text, size_t size);

/* Why requests are refused. */
extern const char dispute_sentence[];

#endif

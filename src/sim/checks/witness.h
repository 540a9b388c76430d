/*
 * The invariants of a witness, in addition to those of every server (checks/server_checks.h):
 *
 *   - It applies nothing. The clients' checks would notice a reply from its empty state.
 *   - As leader it logs only no-ops and memberships. checks/liveness.c checks that it hands over.
 *   - A data member took each of its snapshots, and the newest one reaches up to its log.
 *   - Correct data members never open a dispute (cluster/state_machine/dispute.h).
 *   - Its log is bounded once the faults have ended.
 */
#ifndef SIM_CHECKS_WITNESS_H
#define SIM_CHECKS_WITNESS_H

struct kvapp_node;
struct record;
struct server;
struct simulation;

/* Called for each entry that any server appends to its log. */
void witness_check_entry(struct simulation *simulation, const struct server *server,
                         const struct record *record);
/* Called after each turn of any server. */
void witness_check_turn(struct simulation *simulation, struct server *server);
/* Whether a witness has the leader's whole log, and has compacted its own as far as it should. */
bool witness_has_caught_up(const struct kvapp_node *witness, const struct kvapp_node *leader);

#endif

/*
 * Simulates an operator who changes the cluster while faults happen: adds, promotes, removes,
 * replaces and moves members, and transfers leadership. Like `kvapp client member ...`, each
 * command is a new process with the client library, on a host of its own that has faults, too.
 *
 * The operator is careful. It never asks for a change after which the damaged disks would be a
 * majority of the voters. While a change has an unknown outcome, it removes nobody. It also starts
 * the servers that it adds, restarts those that get a new address, and turns off some of those that
 * it has removed.
 */
#ifndef SIM_FAULTS_OPERATOR_H
#define SIM_FAULTS_OPERATOR_H

#include "kvapp/raft.h"
#include "sim/run.h"

/* The operator. clang-format would take the singular for a keyword of C++. */
struct operators;
struct operators *operator_new(struct simulation *simulation);
void operator_free(struct operators *operators);

/* Starts a command for FAULT_MEMBERSHIP, FAULT_TRANSFER or FAULT_UPGRADE, unless one of that kind
 * is still running. */
void operator_inject(struct operators *operators, enum simulation_fault kind);

/* Ask for one change, as somebody who watches the run wants it. They return false while another
 * change is running, or if this one is not possible. */
bool operator_add(struct operators *operators);
bool operator_remove(struct operators *operators, uint64_t id);
bool operator_transfer(struct operators *operators, uint64_t id);

/* Runs one turn of the operator's host. Returns false for other hosts. */
bool operator_turn(struct operators *operators, const struct sim_host *host);

/* Ends the series of changes. The operator still restarts servers where needed. */
void operator_heal(struct operators *operators);

/* Whether all commands of the operator have a reply. */
bool operator_is_idle(const struct operators *operators);

/* Whether a change is running, or may still be applied after an unknown outcome. */
bool operator_has_unknown_outcome(const struct operators *operators);

struct sim_host *operator_host(const struct operators *operators);

#endif

/*
 * Simulates an operator who changes the cluster while faults happen: adds, promotes, removes,
 * replaces and moves members, and transfers leadership. Like `kvapp client member ...`, each
 * command is a new process with the client library, on a host of its own that has faults, too.
 *
 * The operator never requests a change after which a majority of the voters would have damaged
 * disks, and removes no member while the outcome of a change is unknown. It also starts the servers
 * that it adds, restarts those that get a new address, and shuts down some of those that it has
 * removed.
 */
#ifndef SIM_FAULTS_OPERATOR_H
#define SIM_FAULTS_OPERATOR_H

#include "sim/run.h"

/* The operator. The name is plural because clang-format treats `operator` as a C++ keyword. */
struct operators;
struct operators *operator_new(struct simulation *simulation);
void operator_free(struct operators *operators);

/* Starts a command for FAULT_MEMBERSHIP, FAULT_TRANSFER or FAULT_UPGRADE, unless one of that kind
 * is still running. */
void operator_inject(struct operators *operators, enum simulation_fault kind);

/* These request one change on behalf of the viewer's user. They return false if another change is
 * in progress or this one is not possible. */
bool operator_add(struct operators *operators);
bool operator_remove(struct operators *operators, uint64_t id);
bool operator_transfer(struct operators *operators, uint64_t id);

/* Runs one turn of the operator's host. Returns false for other hosts. */
bool operator_turn(struct operators *operators, const struct sim_host *host);

/* Stops making further changes. The operator still restarts servers where needed. */
void operator_heal(struct operators *operators);

/* Whether all commands of the operator have a reply. */
bool operator_is_idle(const struct operators *operators);

/* Whether a change is running, or may still be applied after an unknown outcome. */
bool operator_has_unknown_outcome(const struct operators *operators);

struct sim_host *operator_host(const struct operators *operators);

#endif

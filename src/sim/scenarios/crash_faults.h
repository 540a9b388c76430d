/*
 * Bugs that crash a server while it applies one entry: on every server, or only on some. The
 * checker is that of the quarantine: no voided entry was applied anywhere, before or after the
 * VOID, and so no client has seen it.
 */
#ifndef SIM_SCENARIOS_CRASH_FAULTS_H
#define SIM_SCENARIOS_CRASH_FAULTS_H

#include "sim/run.h"

struct decision;
struct server;

struct crash_faults *crash_faults_new(struct simulation *simulation);
void crash_faults_free(struct crash_faults *faults);
bool crash_faults_are_drawn(const struct crash_faults *faults);

void crash_faults_before_turn(struct crash_faults *faults, struct server *server);
/* Kills the server if it has hit the bug in this turn, or is to disappear with the only evidence
 * that the entry was applied. Then returns true. */
bool crash_faults_after_turn(struct crash_faults *faults, struct server *server);

/* Returns the entry of which it is still open whether it will be applied or voided; 0: none. */
uint64_t crash_faults_open_index(const struct crash_faults *faults);
/* A server has applied the entries up to `index`. */
void crash_faults_applied(struct crash_faults *faults, uint64_t index);
/* A decision of the quarantine is committed. */
void crash_faults_decided(struct crash_faults *faults, const struct decision *decision);

/* After the last fault: runs until the quarantine has dealt with the last bug. */
void crash_faults_heal(struct crash_faults *faults);

#endif

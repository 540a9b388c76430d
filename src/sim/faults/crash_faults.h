/*
 * Injects bugs that crash all or some of the servers when they apply a particular entry. This tests
 * the quarantine: no server may apply a voided entry, either before or after the VOID, so no client
 * can see its effects.
 */
#ifndef SIM_FAULTS_CRASH_FAULTS_H
#define SIM_FAULTS_CRASH_FAULTS_H

#include "sim/run.h"

struct decision;
struct server;

struct crash_faults *crash_faults_new(struct simulation *simulation);
bool crash_faults_are_drawn(const struct crash_faults *faults);
/* Whether a bug is planted, and is neither fixed nor voided yet. */
bool crash_faults_have_bug(const struct crash_faults *faults);

void crash_faults_before_turn(struct crash_faults *faults, struct server *server);
/* Kills the server and returns true if it hit the bug in this turn. For some bugs, also kills the
 * first server that has applied the entry, to hide the only evidence that it was applied. */
bool crash_faults_after_turn(struct crash_faults *faults, struct server *server);

/* Returns the index of the entry that may still be either applied or voided, or 0 if none. */
uint64_t crash_faults_open_index(const struct crash_faults *faults);
/* Records that a server has applied the entries up to `index`. */
void crash_faults_applied(struct crash_faults *faults, uint64_t index);
/* Records that a quarantine decision has been committed. */
void crash_faults_decided(struct crash_faults *faults, const struct decision *decision);

/* After the last fault: runs until the quarantine has dealt with the last bug. */
void crash_faults_heal(struct crash_faults *faults);

#endif

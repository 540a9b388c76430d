/*
 * Simulates servers that start while their disks are not mounted: a majority has empty data
 * directories, while one server with data is up. These servers must not start a new cluster. Later
 * they get their disks back.
 *
 * This happens at most once in a run, and without other faults: the server with data can only
 * prevent a new cluster if the others can reach it.
 *
 *     no faults ──► servers restart with empty disks ──► the server with data restarts
 *               ──► they get their disks back ──► faults continue
 */
#ifndef SIM_FAULTS_UNMOUNTED_H
#define SIM_FAULTS_UNMOUNTED_H

#include "sim/run.h"

struct unmounted;

struct unmounted *unmounted_new(struct simulation *simulation);

/* Whether this fault may still be injected. It happens at most once per run. */
bool unmounted_may_inject(const struct unmounted *unmounted);
/* Starts this fault. All other faults must have ended. */
void unmounted_inject(struct unmounted *unmounted);
/* Gives the servers their disks back, if they do not have them yet. */
void unmounted_heal(struct unmounted *unmounted);

#endif

/*
 * The faults of a run. The seed decides which kinds of faults occur, how often, and how severe they
 * are. Each run enables a different subset (swarm testing), because a run with few kinds reaches
 * states that a run with all kinds never would. The fault budget (quorums.h) keeps the cluster
 * recoverable.
 */
#ifndef SIM_FAULTS_FAULTS_H
#define SIM_FAULTS_FAULTS_H

#include "sim/run.h"

#include <stdint.h>

struct copies;
struct decision;
struct server;
struct unmounted;

struct faults *faults_new(struct simulation *simulation);
void faults_free(struct faults *faults);

/* Returns the kinds of faults that the seed chose, as a set of 1 << enum simulation_fault. */
uint32_t faults_drawn(const struct faults *faults);

/* Whether a client may inject a fault of this kind now, to aim it at its own requests. */
static inline bool faults_may_inject(const struct simulation *simulation,
                                     enum simulation_fault kind)
{
    return !simulation->healed && !simulation->quiet &&
           (simulation->options->faults & 1u << kind) != 0;
}

struct network_faults *faults_network(const struct faults *faults);

/* Whether the server's disk is slow, stalled, limited or failing now. */
bool faults_affect_disk(const struct faults *faults, const struct server *server);
/* Whether the disk has had a fault, or a limit on its space, within the last `age_us`. */
bool faults_affected_disk(const struct faults *faults, const struct server *server,
                          uint64_t age_us);
bool faults_limited_disk(const struct faults *faults, const struct server *server, uint64_t age_us);

/* Ends all faults and starts all servers that are down. */
void faults_heal(struct faults *faults);

/* ---- rot.c ---- */

/* Damages a stored bit in a log file or a snapshot of a running server. */
void rot_inject(struct simulation *simulation, struct server *server);

/* ---- copies.c ---- */

struct copies *copies_new(struct simulation *simulation);
void copies_free(struct copies *copies);

void copies_inject(struct copies *copies);
/* Returns the original disks of the servers that are trying out their copies. */
void copies_heal(struct copies *copies);

/* ---- crash_faults.c ---- */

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

/* ---- memory_faults.c ---- */

/* Simulates machines with little memory, and other programs that use it up for a while. */

enum { CACHE_FIRST_DATABASE = 4 }; /* A cache evicts no keys of the databases before it. */

struct memory_faults *memory_faults_new(struct simulation *simulation);
bool memory_faults_are_drawn(const struct memory_faults *faults);
/* Whether another program has taken the free memory of some server. */
bool memory_faults_have_victim(const struct memory_faults *faults);
/* Whether that is so, or the committed state takes more than half of a machine's room. */
bool memory_faults_are_tight(const struct memory_faults *faults);
/* Returns the bytes of state that a machine can hold if the cluster is a cache, or else 0. */
uint64_t memory_faults_cache_room(const struct memory_faults *faults);

/* Called before a server's turn: sets how much memory the server sees. */
void memory_faults_set_available(struct memory_faults *faults, struct server *server);

/* Called after a server's turn: checks that its state still fits into the machine's memory. */
void memory_faults_check_size(struct memory_faults *faults, const struct server *server);

/* Ends the faults: other programs give their memory back. */
void memory_faults_heal(struct memory_faults *faults);

/* After recovery, checks that the cluster rejects puts if and only if a member has no memory left,
 * and that deletes always work. */
void memory_faults_check(struct memory_faults *faults);

/* ---- network_faults.c ---- */

struct network_faults *network_faults_new(struct simulation *simulation);

/* Starts a network fault of this kind, which ends automatically after a while. */
void network_faults_inject(struct network_faults *faults, enum simulation_fault kind);

/* Lets the delay from one host to another grow to `delay_us`, slowly enough that heartbeats keep
 * arriving in time. That takes `delay_us`, and the fault ends two seconds later. */
void network_faults_congest(struct network_faults *faults, struct sim_host *from,
                            struct sim_host *to, uint32_t delay_us);

/* Whether the link between two hosts has a fault now, in either direction. */
bool network_faults_affect(const struct sim_host *a, const struct sim_host *b);

void network_faults_heal(struct network_faults *faults);

/* ---- roles.c ---- */

/* Chooses the witnesses among the initial members. */
void roles_draw(struct cluster *cluster);
/* Chooses the role of a server that is about to be added. The caller checks the budget. */
void roles_draw_joiner(struct server *server);
/* Restarts a random server in the other role, if the budget allows that. */
void roles_change(struct cluster *cluster);
/* Starts the data members that are down and kills the others, so that only witnesses have the
 * newest entries. If none is down, begins a long outage of a server. */
void roles_provoke_hand_over(struct cluster *cluster);
/* Returns the servers that run as witnesses, or will after their next start. */
uint32_t roles_witnesses(const struct cluster *cluster);

/* ---- unmounted.c ---- */

struct unmounted *unmounted_new(struct simulation *simulation);

/* Whether this fault may still be injected. It happens at most once per run. */
bool unmounted_may_inject(const struct unmounted *unmounted);
/* Starts this fault. All other faults must have ended. */
void unmounted_inject(struct unmounted *unmounted);
/* Gives the servers their disks back, if they do not have them yet. */
void unmounted_heal(struct unmounted *unmounted);

#endif

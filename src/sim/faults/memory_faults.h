/* Simulates machines with little memory, and other programs that use it up for a while. */
#ifndef SIM_FAULTS_MEMORY_FAULTS_H
#define SIM_FAULTS_MEMORY_FAULTS_H

#include "sim/run.h"

struct server;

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

#endif

/*
 * Checks that the cluster recovers once all faults have ended, provided that a majority of the
 * disks is intact. The cluster must elect a leader within 10 election timeouts. All clients must
 * get their replies within 20 election timeouts plus three client timeouts, not counting the time
 * to transfer snapshots that the quorum needs. After that, all followers must catch up, all queues
 * must drain and all digests must match. Only a few new terms are allowed. The check advances the
 * simulation for as long as this takes.
 */
#ifndef SIM_CHECKS_LIVENESS_H
#define SIM_CHECKS_LIVENESS_H

#include "sim/cluster.h"
#include "sim/run.h"

enum { LEADER_ELECTIONS = 10 }; /* election timeouts within which a quorum must have a leader */

void liveness_check(struct simulation *simulation);

/* Returns how long the current and the next snapshot transfer may take at the run's rate limit. */
uint64_t liveness_transfers_us(const struct cluster *cluster);

/* ---- service.c ---- */

/* Returns NULL for runs that these checks do not cover. The other functions accept that. */
struct service *service_new(struct simulation *simulation);

/* Called after each turn of any process. */
void service_after_turn(struct service *service);
void service_after_fault(struct service *service, enum simulation_fault kind);

/* Called when a client requests a leadership transfer, and when it gets the response. A leader
 * takes no writes during a transfer, and the client may have chosen a target that lags. */
void service_note_transfer(struct service *service);

/* Called when requests that were sent at `sent_us` have their replies, or were given up. `error` is
 * the KV_ERR_* of the first error reply, or 0. */
void service_check_requests(struct service *service, const struct server *server, uint64_t sent_us,
                            int error);

/* Called at the end of a run in which the cluster must recover. May advance the simulation. */
void service_check_recovery(struct service *service);

/* ---- troubles.c ---- */

/* All times say when something was last seen. */
struct troubles {
    uint64_t all_us;                 /* an event that excuses all servers */
    uint64_t server_us[SERVERS_MAX]; /* the server being troubled */
    uint64_t running_us;  /* a running server with a fault, which may disturb elections */
    uint64_t injected_us; /* any server that is down, or has a fault */
    uint64_t election_us; /* no leader, or a new one */
    uint64_t starts[SERVERS_MAX];
    uint64_t brief_faults;
    const struct server *leader; /* NULL: none */
    uint64_t term;
};

/* Call it every few milliseconds, after each injected fault, and before reporting a failure. */
void troubles_update(struct troubles *troubles, struct simulation *simulation);

/* Whether the disk is full, or was so recently that the server has not tried to write again. */
bool troubles_disk_is_full(const struct server *server);

/* Whether the data exceeds the memory of a learner, which then rightly falls behind. */
bool troubles_is_too_small(const struct server *server);

/* Whether the server has been calm from `since_us` until the last update. */
bool troubles_is_calm(const struct troubles *troubles, const struct server *server,
                      uint64_t since_us);

/* Returns a member that is not calm, or NULL. */
const struct server *troubles_find_member(const struct troubles *troubles,
                                          const struct cluster *cluster, uint64_t since_us);

#endif

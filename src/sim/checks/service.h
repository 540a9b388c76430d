/*
 * Checks that the cluster serves its clients whenever the faults allow it (troubles.h), and that
 * its health checks tell the truth. The checks only observe, so they do not change a run.
 *
 *   - latency: a calm server replies to a Redis pipeline promptly, and does not refuse it.
 *   - minority: the same holds while other members are troubled.
 *   - health: a calm server is ready, and no server stays ready while it cannot commit a write.
 *   - recovery: after the faults, every member becomes healthy and has complete indexes.
 */
#ifndef SIM_CHECKS_SERVICE_H
#define SIM_CHECKS_SERVICE_H

#include "sim/run.h"

struct server;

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

#endif

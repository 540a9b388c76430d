/*
 * Lease expiry. The leader submits a call that ends the leases whose time is over. After an outage
 * (outage.h) it first restarts all leases, because their clients could not renew them.
 */
#include "front/etcd/etcd_front.h"
#include "front/front.h"
#include "state/etcd/keyspace.h"

#include <inttypes.h>

enum { WAKE_MS_MAX = 60 * 1000 };

static void end_leases(struct front *front, const struct map *map)
{
    const uint64_t end_ms = etcd_leases_first_end_ms(map);
    const uint64_t now_ms = view_time_ms(front->node);
    if (end_ms <= now_ms) {
        duty_submit(front, DUTY_END_LEASES, ETCD_CALL_END_LEASES,
                    duty_work(&front->etcd->duties, DUTY_END_LEASES));
    } else if (end_ms - now_ms <= WAKE_MS_MAX) {
        duty_wake_at(&front->etcd->duties, io_now_us(front->io) + 1000 * (end_ms - now_ms));
    }
}

/* Gives the next leases their whole TTL again. Ordinary keepalives do that at every feature level,
 * and later leaders find the result in the state. */
static void restart_leases(struct front *front, const struct map *map)
{
    struct lease_restart *restart = &front->etcd->duties.restart;
    struct etcd_lease_walk walk;
    struct etcd_lease lease;
    int64_t ids[DUTY_WORK_MIN];
    size_t count = 0;
    size_t seen = 0;
    etcd_leases_begin(&walk, map, restart->after);
    for (; seen < DUTY_WORK_MIN && etcd_leases_next(&walk, &lease); seen++) {
        restart->after = lease.id;
        if (lease.end_ms < restart->time_ms + 1000 * (uint64_t)lease.ttl) {
            ids[count++] = lease.id;
        }
    }
    restart->count += count;
    for (size_t i = 0; i < count; i++) {
        duty_submit(front, DUTY_RESTART_LEASES, ETCD_CALL_LEASE_KEEP_ALIVE, (uint64_t)ids[i]);
    }
    front->etcd->duties.outage.is_unhandled = seen > 0;
    node_wake(front->node);
    if (seen == 0 && restart->count > 0) {
        TRACE(front->trace, TRACE_INFO,
              "renewed all etcd leases after an outage: %" PRIu64 " in total", restart->count);
    }
}

/* A failover that is shorter than an outage leaves the ends of leases as they are, so that frequent
 * elections keep no lease alive. Clients get the lost time plus an election timeout to renew. */
void lease_expiry_begin_leading(struct front *front)
{
    struct etcd_duties *duties = &front->etcd->duties;
    const uint64_t lost_ms = duties->outage.is_unhandled ? 0 : duties->outage.gap_ms;
    duties->duties[DUTY_END_LEASES].next_us =
        io_now_us(front->io) + 1000 * (lost_ms + front->config->timing.election_max_ms);
    duties->restart = (struct lease_restart){.index = view_of(front->node).last_index,
                                             .time_ms = view_time_ms(front->node)};
}

void lease_expiry_step(struct front *front, const struct map *map, bool is_making_room)
{
    struct etcd_duties *duties = &front->etcd->duties;
    if ((kv_followed(view_keys(front->node)) & FOLLOWED_ETCD) != 0) {
        duties->outage.is_unhandled = false; /* The cut-over restarts all leases. */
    } else if (duties->outage.is_unhandled) {
        if (kv_applied_index(view_keys(front->node)) >= duties->restart.index &&
            duty_may_begin(front, DUTY_RESTART_LEASES)) {
            restart_leases(front, map);
        }
    } else if (!is_making_room && duty_may_begin(front, DUTY_END_LEASES)) {
        end_leases(front, map);
    }
}

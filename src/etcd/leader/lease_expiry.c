/*
 * Lease expiry. The leader logs a call that ends the expired leases. Before that, it has logged all
 * renewals (renewals.h), and has applied the entries that were in its log when it found a lease
 * overdue, since they may be keepalives. After an outage (duties.h) it first restarts all leases,
 * because their clients could not renew them.
 */
#include "etcd/etcd_front.h"
#include "etcd/state/keyspace.h"
#include "server/connections/front.h"

#include <inttypes.h>

enum { WAKE_MS_MAX = 60 * 1000 };

/* Whether a lease is overdue. The grace after a failover is limited for each lease, or frequent
 * elections would keep it alive. */
static bool is_due(struct front *front, const struct map *map)
{
    struct etcd_duties *duties = &front->etcd->duties;
    const uint64_t first_ms = etcd_leases_first_end_ms(map);
    const uint64_t now_ms = view_time_ms(front->node);
    const uint64_t now_us = io_now_us(front->io);
    if (first_ms > now_ms) {
        if (first_ms - now_ms <= WAKE_MS_MAX) {
            duty_wake_at(duties, now_us + 1000 * (first_ms - now_ms));
        }
        return false;
    }
    return now_us >= duties->expiry.grace_us ||
           now_ms - first_ms >= outage_min_ms(front) + front->config->timing.election_max_ms;
}

/* Gives the next leases their whole TTL again. Ordinary keepalives do that, so
 * later leaders find the result in the state. */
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

void lease_expiry_restart(struct front *front)
{
    struct etcd_duties *duties = &front->etcd->duties;
    duties->outage.is_unhandled = true;
    duties->restart = (struct lease_restart){.index = view_of(front->node).last_index,
                                             .time_ms = view_time_ms(front->node)};
}

/* A failover that is shorter than an outage leaves the ends of leases as they are, so that frequent
 * elections keep no lease alive. Clients get the lost time plus an election timeout to renew. */
void lease_expiry_begin_leading(struct front *front)
{
    struct etcd_duties *duties = &front->etcd->duties;
    const uint64_t lost_ms = duties->outage.is_unhandled ? 0 : duties->outage.gap_ms;
    duties->expiry =
        (struct lease_expiry){.grace_us = io_now_us(front->io) +
                                          1000 * (lost_ms + front->config->timing.election_max_ms)};
    if (duties->outage.is_unhandled) {
        lease_expiry_restart(front);
    }
}

/* Returns whether leases may end as far as the leader's other duties are concerned. No lease ends
 * while compaction makes room, because its deletions would add history. */
static bool may_end_leases(struct front *front, const struct map *map)
{
    struct etcd_duties *duties = &front->etcd->duties;
    if (map == NULL || duties->renewals.is_gathering ||
        view_space(front->node).expiry_us > io_now_us(front->io)) {
        return false;
    }
    if ((kv_followed(view_keys(front->node)) & FOLLOWED_ETCD) != 0) {
        duties->outage.is_unhandled = false; /* The cut-over restarts all leases. */
        return false;
    }
    if (!duties->outage.is_unhandled) {
        return !duties->is_making_room && duty_may_begin(front, DUTY_END_LEASES);
    }
    if (kv_applied_index(view_keys(front->node)) >= duties->restart.index &&
        duty_may_begin(front, DUTY_RESTART_LEASES)) {
        restart_leases(front, map);
    }
    return false;
}

void lease_expiry_step(struct front *front, const struct map *map)
{
    struct lease_expiry *expiry = &front->etcd->duties.expiry;
    if (!may_end_leases(front, map) || !is_due(front, map)) {
        expiry->index = 0;
        expiry->is_ready = false;
        return;
    }
    if (expiry->index == 0) {
        expiry->index = view_of(front->node).last_index;
    }
    if (!expiry->is_ready && kv_applied_index(view_keys(front->node)) >= expiry->index) {
        expiry->is_ready = true;
        node_wake(front->node);
    }
}

void lease_expiry_stage(struct front *front)
{
    struct etcd_duties *duties = &front->etcd->duties;
    /* This server may have been paused since lease_expiry_step, which would find an outage. */
    if (front_now_ms(front) - duties->outage.led_ms < outage_min_ms(front) &&
        duty_stage(front, DUTY_END_LEASES, ETCD_CALL_END_LEASES,
                   duty_work(duties, DUTY_END_LEASES)) != 0) {
        duties->expiry.index = 0;
        duties->expiry.is_ready = false;
    }
}

/*
 * Detects outages: times in which this server had no leader, or did not run. Clients may not have
 * been able to renew their leases then, so the leader restarts them (lease_expiry.c).
 *
 * A server that has just started cannot tell for how long there was no leader, and assumes an
 * outage. A follower remembers an outage too, because the first leader may immediately transfer its
 * leadership. It forgets the outage when the leader sends its renewals (renewals.h), or when the
 * leader has had time to handle it.
 */
#ifndef ETCD_LEADER_OUTAGE_H
#define ETCD_LEADER_OUTAGE_H

#include <stdint.h>

struct front;

struct outage {
    bool is_unhandled;  /* A leader clears this when it has restarted the leases. */
    uint64_t gap_ms;    /* the time between the last two turns with a leader */
    uint64_t led_ms;    /* the last turn with a leader */
    uint64_t hiccup_ms; /* the last turn that ended a gap of outage_hiccup_ms or more */
    uint64_t term;      /* of that leader; 0: there was none since the start */
    uint64_t steady_ms; /* Since then, this server has followed one leader with a loaded state. */
};

/* Call it once a turn. Returns true if an outage ends with this turn. */
bool outage_step(struct outage *outage, const struct front *front);

/* Returns the shortest time without a leader that is an outage, and not just a failover. */
uint64_t outage_min_ms(const struct front *front);

/* Returns half of outage_min_ms. Every lease can afford to lose that much of its TTL in transit. */
uint64_t outage_hiccup_ms(const struct front *front);

/* Whether this server has run and known a leader since `since_ms`, without a hiccup. */
bool outage_is_led_since(const struct outage *outage, const struct front *front, uint64_t since_ms);

#endif

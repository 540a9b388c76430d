/*
 * The leader's background work on etcd's keyspace. It submits the following calls. Each does little
 * work, and only one batch of each kind is in flight at a time:
 *
 *     an outage is over (struct outage)              ─► a keepalive for every lease
 *     a lease was renewed early (renewals.h)         ─► a keepalive for that lease
 *     the first lease has reached its end            ─► end leases
 *     compacted history is still stored              ─► sweep
 *     history takes much memory, and some is old     ─► Compact
 *     deletions are using up the memory reserve      ─► Compact, and sweep before more leases end
 *
 * While the keyspace follows an etcd source (etcd/state/import.h), leases are left alone.
 *
 * The state machine decides what a call ends or removes. So a leader whose state is behind, or that
 * has been deposed, does no harm. An expiry ends every lease that is overdue at the time of its
 * entry, so it never waits in a queue: the leader stages it directly after the renewals.
 */
#ifndef ETCD_LEADER_DUTIES_H
#define ETCD_LEADER_DUTIES_H

#include "cluster/requests/request.h"
#include "etcd/leader/renewals.h"
#include "etcd/state/calls.h"

struct front;
struct map;

/* ---- outages ---- */

/*
 * Detects outages: times in which this server had no leader, or did not run. Clients may not have
 * been able to renew their leases then, so the leader restarts them (lease_expiry.c).
 *
 * A server that has just started cannot tell for how long there was no leader, and assumes an
 * outage. A follower remembers an outage too, because the first leader may immediately transfer its
 * leadership. It forgets the outage when the leader sends its renewals (renewals.h), or when the
 * leader has had time to handle it.
 */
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

/* ---- duties ---- */

/* The number of changes that one call sweeps, or of leases and keys that it ends. The minimum takes
 * about a millisecond. Under load a call does more, up to the maximum, to keep up with the
 * writes. */
enum { DUTY_WORK_MIN = 512, DUTY_WORK_MAX = 8192 };

enum etcd_duty {
    DUTY_RESTART_LEASES,
    DUTY_RENEW_LEASES,
    DUTY_END_LEASES,
    DUTY_SWEEP,
    DUTY_COMPACT,
    DUTY_MAKE_ROOM,
    ETCD_DUTIES
};

struct etcd_duties {
    struct caller caller;
    uint64_t term;    /* in which this server was last seen to lead */
    uint64_t wake_us; /* when the next duty is due; UINT64_MAX: none is */
    struct etcd_duty_state {
        size_t open;      /* its requests that have no result yet */
        uint64_t next_us; /* The duty does not run before this time. */
        uint64_t passed;  /* entries that were applied while its last request was open */
    } duties[ETCD_DUTIES];
    uint64_t bytes_max;  /* the size of the changes beyond which they use the memory reserve */
    bool is_making_room; /* see history_compaction_make_room */
    struct outage outage;
    struct renewals renewals;
    struct lease_expiry {
        uint64_t grace_us; /* After a failover, leases that have just expired stay until then. */
        uint64_t index;    /* the last entry when a lease was found overdue; 0: none is */
        bool is_ready;     /* That entry is applied, so the next write batch may end leases. */
    } expiry;
    /* The walk through all leases after an outage. No lease ends before it is complete. */
    struct lease_restart {
        uint64_t index;   /* It begins when this entry is applied, so that it sees every lease. */
        uint64_t time_ms; /* Leases that were renewed since this cluster time are skipped. */
        int64_t after;    /* the id of the last lease that it has seen */
        uint64_t count;   /* of the keepalives so far */
    } restart;
};

void etcd_duties_init(struct etcd_duties *duties, struct kvapp_node *node);
void etcd_duties_done(struct etcd_duties *duties);

/* Call it once a turn, after entries were applied. */
void etcd_duties_step(struct kvapp_node *node);
uint64_t etcd_duties_next_us(struct kvapp_node *node);
/* Adds renewals and an expiry to the write batch that is being staged. */
void etcd_duties_stage(struct kvapp_node *node);

/* ---- duties.c: what the duties share ---- */

/* Whether the duty has no open request, and its pause is over. */
bool duty_may_begin(struct front *front, enum etcd_duty which);
/* Submits a call whose request is one number. */
void duty_submit(struct front *front, enum etcd_duty duty, enum etcd_call_number call,
                 uint64_t number);
/* Like duty_submit, for use within etcd_duties_stage. Returns the index of the entry, or 0 if there
 * is none. */
uint64_t duty_stage(struct front *front, enum etcd_duty duty, enum etcd_call_number call,
                    uint64_t number);
uint64_t duty_work(const struct etcd_duties *duties, enum etcd_duty duty);
void duty_wake_at(struct etcd_duties *duties, uint64_t moment_us);

/* ---- lease_expiry.c ---- */

void lease_expiry_begin_leading(struct front *front);
/* Resets every lease to its full TTL. */
void lease_expiry_restart(struct front *front);
/* Decides whether the next write batch may end leases. `map` is from view_lease_map. */
void lease_expiry_step(struct front *front, const struct map *map);
void lease_expiry_stage(struct front *front);

/* ---- history_compaction.c ---- */

/* If deletions are using up the memory reserve, frees the oldest history, however recent. Returns
 * false if that is not needed, or if there is no history. */
bool history_compaction_make_room(struct front *front, const struct map *map);
void history_compaction_step(struct front *front, const struct map *map);

#endif

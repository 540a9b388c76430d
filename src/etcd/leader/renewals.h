/*
 * Renewals: keepalives that are acknowledged before they are committed, because a script, a long
 * command or stalled disks are holding up the log. One rule guarantees their TTL:
 *
 *     A renewal is acknowledged once a quorum has it in memory,
 *     and every leader logs all renewals before it logs an expiry.
 *
 *     request ─► the leader checks the lease ─► set ─► a round reaches a quorum ─► response
 *                                                └─► logged as a keepalive ─► committed: removed
 *
 * The check (renewal_check.c) refuses a lease that an entry in the leader's log is going to end. No
 * other expiry can be committed: the leader has committed an entry of its term, and the round shows
 * that no later leader was elected before the request arrived.
 *
 * The set is one replicated value (renewal_rounds.c), whose version is a term and a round. A new
 * leader adopts the newest version among a quorum, so it extends only the leases that were really
 * renewed. A server that has restarted has no version until the next round. If too few servers have
 * one, or the set is too large for a message, the new leader restarts all leases, as it does after
 * an outage.
 */
#ifndef ETCD_LEADER_RENEWALS_H
#define ETCD_LEADER_RENEWALS_H

#include "base/limits.h"
#include "wire/peer_frames/leases.h"

struct applied_entry;
struct front;
struct map;

/* For how long a keepalive waits for the log before its server asks for a renewal. */
enum { RENEWAL_DELAY_MS = 100 };

/* A lease in the leader's set. */
struct renewal {
    uint64_t lease;
    uint64_t index; /* of its keepalive entry; 0: it is not logged yet */
};

/* A response that waits for a quorum. */
struct renewal_answer {
    uint64_t to;
    uint64_t round; /* that a quorum must have */
    uint64_t lease;
    uint64_t end_ms; /* for the check: when the lease ends, as far as the log is read */
    struct renew_response response;
};

struct renewals {
    /* The newest version that this server has. */
    struct renewal_copy {
        uint64_t term; /* 0: it has none */
        uint64_t round;
        bool has_all;
        struct buf leases; /* ids, ascending */
    } copy;

    /* The rest is the leader's. */
    uint64_t term;
    uint64_t first_index;  /* an entry of the leader's own term */
    bool is_gathering;     /* It has not adopted a version yet. */
    uint64_t gathering_ms; /* when it first asked for the versions; 0: it has not */
    struct buf set;        /* struct renewal */
    bool has_unlogged;
    bool has_duplicates; /* The set has grown since it was sorted. */
    struct buf requests; /* for the next round; see renewal_check_enqueue */
    struct buf answers;  /* struct renewal_answer, by round */
    uint64_t round_ms;   /* when the last round began */
    struct renewal_reply {
        uint64_t id; /* 0: the slot is free */
        uint64_t round;
        bool has_version;
    } replies[MEMBERS_MAX];
};

/* ---- renewals.c: the leader's set ---- */

void renewals_done(struct renewals *renewals);

/* Leader: ensures that a keepalive for the lease is logged before the next expiry. */
void renewals_add(struct front *front, uint64_t lease);

/* Leader: call it when one of the leader's own entries is applied. The TTL of a keepalive or a
 * grant counts from the time of the entry. If the entry is applied late, the client has lost part
 * of its TTL, so the lease is renewed. This involves no other member. */
void renewals_note_applied(struct front *front, const struct applied_entry *entry);

/* Leader: stages keepalives for unlogged renewals. Returns false if some remain unlogged. */
bool renewals_stage(struct front *front);

/* Leader: removes what is committed, and leaves the set sorted, with each lease once. */
void renewals_tidy(struct front *front);

/* Whether this server knows that the lease is about to be reset to its full TTL. */
bool renewals_cover(const struct front *front, uint64_t lease);

/* ---- renewal_check.c ---- */

void renewal_check_enqueue(struct renewals *renewals, uint64_t from,
                           const struct renew_request *request);
/* Leader: checks the requests. Each one that passes joins the set, and its response waits until a
 * quorum has this round. */
void renewal_check_requests(struct front *front, const struct map *map, uint64_t round);

/* ---- renewal_rounds.c: between servers ---- */

/* Sends a request to the leader, which may be this server. The response goes to
 * keep_alives_take_response. Either may be lost. */
void renewals_ask(struct front *front, const struct renew_request *request);

/* Call it when this server has become the leader. */
void renewals_begin_term(struct front *front);

/* Leader: call it once a turn. `map` is from view_lease_map. */
void renewals_step(struct front *front, const struct map *map);

/* Takes a message of wire/peer_frames/leases.h. Returns an error if it is malformed. */
int renewals_take_frame(struct front *front, uint64_t from, const struct frame *frame);

#endif

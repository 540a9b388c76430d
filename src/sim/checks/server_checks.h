/*
 * Raft's safety properties, checked after every turn of every server. Each check compares the
 * server with its own earlier state (struct view), with the other servers and with the reference
 * log.
 *
 *   - Election safety: a term has at most one leader, elected by a quorum of its membership.
 *   - Leader completeness: a new leader has every entry that was committed before.
 *   - Log matching: an index and a term identify one entry and all entries before it.
 *   - Terms and commit indexes never decrease, and a server votes at most once per term.
 *   - A committed entry never changes. When it is committed, a quorum has it on disk, or both
 *     quorums while the membership is joint. Entries that a damaged disk has lost still count,
 *     because their server does not vote until it has them again.
 *   - The membership in force is the newest one in the log. A leader changes it only after the
 *     previous membership and an entry of its own term are committed.
 *   - While a leader has a lease, there is no leader of a later term.
 *   - The state digest is the same on all servers at the same index.
 *   - After a restart, a server never serves a stale read from an older state than it had before.
 */
#ifndef SIM_CHECKS_SERVER_CHECKS_H
#define SIM_CHECKS_SERVER_CHECKS_H

#include <stddef.h>
#include <stdint.h>

struct kvapp_node;
struct record;
struct server;
struct simulation;

/* The state of a server after its last turn. While the server is down, this is what its disk must
 * still have at the next start. */
struct view {
    bool fresh;                /* the server has started but not finished its recovery */
    const struct record **log; /* log[i] is entry i + 1 */
    uint64_t log_count;
    size_t log_capacity;
    const struct record **memberships; /* the membership entries in the log */
    size_t membership_count;
    size_t membership_capacity;
    bool told_members; /* the server knows the members before memberships[0] from a snapshot */
    const struct record *membership_seen; /* the newest membership at the last check */
    uint64_t membership_index;            /* the index of that membership according to the server */
    uint64_t durable; /* the server has reported entries up to here as durable */
    uint64_t term;
    uint64_t voted_for;
    uint64_t durable_term; /* the term and the vote that the server has reported as durable */
    uint64_t durable_vote;
    uint64_t commit;
    uint64_t applied;
    /* The highest index that was applied from this data directory before the last restart. */
    uint64_t applied_before;
    uint64_t incarnation;
    /* The durable entries that were lost to disk damage, indexed like `log`. They are kept until
     * the server is repaired. */
    const struct record **lost;
    uint64_t lost_count;
    uint64_t led_term;      /* the last term in which the server was leader */
    uint64_t transfer_term; /* the last term in which it began to transfer the leadership */
    uint64_t base;          /* the last entry that compaction has removed */
    uint64_t snapshot;      /* the last entry of its newest snapshot */
    uint64_t given_up;      /* how often the server compacted entries that a member still needed */
};

void view_done(struct view *view);

/* Called before each turn of a server that has just started, until its recovery is finished. Checks
 * that the recovered log, term and vote are what the server had reported as durable. */
void server_checks_after_recovery(struct simulation *simulation, struct server *server);
/* Called after each turn of a server. */
void server_checks_after_turn(struct simulation *simulation, struct server *server);

/* ---- durability.c ---- */

/* Compares the log that a server has recovered with `before`, its view before the restart. */
void durability_after_recovery(struct simulation *simulation, struct server *server,
                               const struct view *before, uint64_t term, uint64_t voted_for);
/* After each turn, checks that a repaired server has all committed entries that it had lost. */
void durability_after_turn(struct simulation *simulation, struct server *server);
/* Checks that a quorum has a newly committed entry on disk. */
void durability_check_commit(struct simulation *simulation, const struct record *record,
                             const struct server *by);

/* ---- catch_up.c ---- */

/* Called after each turn of a server. */
void catch_up_check(struct simulation *simulation, struct server *server);

/* ---- witness.c ---- */

/* Called for each entry that any server appends to its log. */
void witness_check_entry(struct simulation *simulation, const struct server *server,
                         const struct record *record);
/* Called after each turn of any server. */
void witness_check_turn(struct simulation *simulation, struct server *server);
/* Whether a witness has the leader's whole log, and has compacted its own as far as it should. */
bool witness_has_caught_up(const struct kvapp_node *witness, const struct kvapp_node *leader);

#endif

/*
 * The quarantine's decisions in this server's log, and what they mean for the entries before them.
 *
 *     index   ... │ 17: crashes │ 18 │ 19 │ 20: HOLD 17 │ 21: VOID 17-20 │ 22 ...
 *
 * A HOLD takes effect as soon as it is in the log, like a membership. A VOID or RELEASE ends it,
 * and takes effect when it is committed.
 */
#ifndef CLUSTER_DECISIONS_H
#define CLUSTER_DECISIONS_H

#include "log/storage.h"
#include "wire/peer_frames/quarantine.h"

struct logged_decision {
    uint64_t index; /* of its own entry */
    struct decision decision;
    bool is_obeyed; /* VOID: this process has skipped its first entry */
};

/* Returns the entry that the decision is about. */
static inline uint64_t decision_subject(const struct logged_decision *logged)
{
    return logged->decision.ranges[0].first;
}

/* Ordered by index. Zeroed: there are none. */
struct decisions {
    struct logged_decision *at;
    size_t count;
    size_t capacity;
};

void decisions_done(struct decisions *decisions);

/* Adds the payload of the newest ENTRY_DECISION. Returns 0 or KV_ERR_MALFORMED. */
int decisions_add(struct decisions *decisions, uint64_t index, struct slice payload);
/* Adds the decisions that recovery has found. Returns 0 or KV_ERR_MALFORMED. */
int decisions_restore(struct decisions *decisions, const struct storage_recovered *recovered);
/* These remove the decisions from an index on, and up to an index. */
void decisions_truncate(struct decisions *decisions, uint64_t from);
void decisions_compact(struct decisions *decisions, uint64_t index);

/* Returns the open HOLD with the lowest subject, or NULL. A HOLD is open if its index is above
 * `applied` and no decision up to index `limit` ends it. */
const struct logged_decision *decisions_open_hold(const struct decisions *decisions,
                                                  uint64_t applied, uint64_t limit);

/* Returns a VOID up to `limit` that covers the entry, or NULL. */
struct logged_decision *decisions_find_void(const struct decisions *decisions, uint64_t index,
                                            uint64_t limit);

/* Returns a VOID with subject <= `applied` < its own index <= `limit`, or NULL. The state at such
 * an applied index does not show whether the VOID was obeyed. */
const struct logged_decision *decisions_pending_void(const struct decisions *decisions,
                                                     uint64_t applied, uint64_t limit);

/* Returns the lowest entry that a VOID from index `first` to `last` cancels, or 0. */
uint64_t decisions_lowest_voided(const struct decisions *decisions, uint64_t first, uint64_t last);

/* Returns the highest commit index that a leader may tell a follower whose log ends at `last`: the
 * follower must not apply an entry before it has the decisions about that entry. */
uint64_t decisions_commit_limit(const struct decisions *decisions, uint64_t last);

#endif

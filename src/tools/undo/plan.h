/* Decides what happens to each affected key. The plan is a function of the tracker and the
 * cluster's state, so the preview, each round of writes and the result all come from here. */
#ifndef TOOLS_UNDO_PLAN_H
#define TOOLS_UNDO_PLAN_H

#include "tools/undo/tracker.h"

enum outcome {
    OUTCOME_RESTORED, /* by this process */
    /* Undo writes these: */
    OUTCOME_MISSING,
    OUTCOME_OVERWRITTEN,
    OUTCOME_MERGED,
    OUTCOME_REVIVED, /* Undo has restored it just after it was deleted, and deletes it again. */
    /* It leaves these alone: */
    OUTCOME_SAME,
    OUTCOME_WRITTEN, /* after the mistake */
    OUTCOME_DELETED, /* after the mistake */
    OUTCOME_CREATED, /* by the mistake */
    OUTCOME_EXPIRED,
    /* These are still lost: */
    OUTCOME_CONFLICT,
    OUTCOME_REVOKED, /* The mistake has revoked its lease. */
    OUTCOME_RACED,   /* The server has rejected each write, because the key had changed. */
    OUTCOME_REFUSED,
    OUTCOMES,
};

static inline bool outcome_is_write(enum outcome outcome)
{
    return outcome >= OUTCOME_MISSING && outcome <= OUTCOME_REVIVED;
}

static inline bool outcome_is_lost(enum outcome outcome)
{
    return outcome >= OUTCOME_CONFLICT;
}

struct plan {
    struct tracker *tracker;
    const struct map *present; /* the cluster's state, as far as the replay has come */
    uint64_t now_ms;
    bool merges;
    bool replaces;   /* Writes have no condition. */
    bool is_current; /* The replay follows the cluster, so it shows what became of a write. */
};

/* Valid until the next step of the cursor or the replay. */
struct planned_key {
    struct key_name key;
    struct key_note note;
    enum outcome outcome;
    bool needs_merge;            /* The outcome would be another one with --merge. */
    const struct item *intended; /* or NULL; of a conflict, its old value */
    const struct item *present;  /* or NULL */
    int64_t lease_ttl;           /* if not 0, its lease must be granted again for so many seconds */
    struct item rooms[2];
};

/* Returns false after the last key. */
bool plan_next(const struct plan *plan, struct key_cursor *cursor, struct planned_key *ret_key);

/* Estimates the memory that the key's write adds to a server. */
uint64_t planned_key_growth(const struct planned_key *key);

/* Records what became of a write. SEND_ACCEPTED begins another attempt, and the others correct it.
 */
void plan_note_send(const struct plan *plan, struct key_name key, enum send_result result);

#endif

/* Decides what happens to each affected key. The plan is a function of the tracker and the
 * cluster's state, so the preview, each round of writes and the result all come from here. */
#ifndef TOOLS_UNDO_PLAN_H
#define TOOLS_UNDO_PLAN_H

#include "tools/undo/mistake.h"
#include "tools/undo/tracker.h"

enum outcome {
    OUTCOME_RESTORED, /* by this process */
    /* Undo writes these: */
    OUTCOME_MISSING,
    OUTCOME_OVERWRITTEN,
    OUTCOME_MERGED,
    OUTCOME_REVIVED, /* Undo's restore raced with a delete, so undo deletes it again. */
    /* It leaves these alone: */
    OUTCOME_SAME,
    OUTCOME_CHANGED, /* It had the old value again, for example from an earlier run. */
    OUTCOME_WRITTEN, /* after the mistake */
    OUTCOME_DELETED, /* after the mistake */
    OUTCOME_CREATED, /* by the mistake */
    OUTCOME_EXPIRED,
    OUTCOME_SETTLED, /* It would count as lost, but the operator has accepted it. */
    /* These are still lost: */
    OUTCOME_CONFLICT,
    OUTCOME_REVOKED, /* The mistake has revoked its lease. */
    OUTCOME_RACED,   /* The server has rejected each write, because the key had changed. */
    OUTCOME_REFUSED,
    OUTCOME_MOVED, /* KEY_IS_STRANDED */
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
    const struct map *present; /* the cluster's state at the replay's position */
    struct moved_keys *moved;  /* required if the cluster has shards */
    uint64_t now_ms;
    struct settled_keys settled; /* borrowed */
    bool replaces;               /* Writes have no condition. */
    bool is_part;                /* Other shards have keys to restore, too. */
    bool is_foreign;     /* Only missing keys are meant to be written, and `present` is empty. */
    bool is_current;     /* The replay is up to date, so it shows the result of each write. */
    bool has_tombstones; /* The cluster keeps them: store/values/tombstones.h. */
};

/* Valid until the next step of the cursor or the replay. */
struct planned_key {
    struct key_name key;
    struct key_note note;
    enum outcome outcome;
    const struct item *intended; /* or NULL; for a conflict, the old value */
    const struct item *present;  /* or NULL */
    int64_t lease_ttl;           /* if not 0, regrant its lease with this TTL in seconds */
    struct item rooms[2];
};

/* Walks the notes, the intended values and the cluster's keys side by side. The replay may continue
 * between two steps. A zeroed struct starts at the first key. */
struct plan_cursor {
    struct key_cursor notes;
    struct key_finder intended;
    struct key_finder present;
    uint64_t generation; /* the tracker's, at the last step */
};

/* Returns false after the last key. */
bool plan_next(const struct plan *plan, struct plan_cursor *cursor, struct planned_key *ret_key);
void plan_cursor_done(struct plan_cursor *cursor);

/* Whether a conflict is not settled, so that undo must not write anything. The only exception: a
 * client has read and then set a string, and nothing to restore can have an id from it. */
bool plan_is_blocked(const struct plan *plan);

/* Returns the revision after which a key must have no tombstone to be written, or 0. */
static inline uint64_t plan_seen_revision(const struct plan *plan)
{
    return plan->has_tombstones && plan->is_current ? plan->present->revision : 0;
}

/* Estimates the memory that the key's write adds to a server. */
uint64_t planned_key_growth(const struct planned_key *key);

/* Records the result of a write. SEND_ACCEPTED counts as a new attempt; the other values correct
 * the result of that attempt. */
void plan_note_send(const struct plan *plan, struct key_name key, enum send_result result);

/* The same with SEND_ACCEPTED, for the key that plan_next has just returned. It saves a search. */
void plan_note_attempt(const struct plan *plan, const struct planned_key *key);

#endif

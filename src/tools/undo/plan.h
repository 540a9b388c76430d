/* Decides what happens to each selected key of the moment, and counts the outcomes. */
#ifndef TOOLS_UNDO_PLAN_H
#define TOOLS_UNDO_PLAN_H

#include "tools/transfer/progress.h"
#include "tools/undo/later_writes.h"

enum outcome {
    OUTCOME_MISSING,     /* is restored, and does not exist now */
    OUTCOME_OVERWRITTEN, /* is restored over another value */
    OUTCOME_SAME,        /* has the moment's value again, as after an earlier undo */
    OUTCOME_UNAFFECTED,
    OUTCOME_WRITTEN, /* after the mistake */
    OUTCOME_DELETED, /* after the mistake */
    OUTCOME_EXPIRED, /* Its TTL or lease has ended. */
    OUTCOME_RACED,   /* The server has rejected the write, because the key had changed. */
    OUTCOME_REFUSED,
    OUTCOMES,
};

enum { SAMPLES_MAX = 3 };

struct tally {
    uint64_t counts[OUTCOMES];
    struct buf samples[OUTCOMES]; /* the first keys, as text */
};

struct plan {
    struct later_writes *later;
    uint64_t first; /* The mistake has the entries from `first` to `last`; 0: there is none. */
    uint64_t last;
    uint64_t mistake_ms; /* when it began; without one, the time of the moment */
    uint64_t now_ms;
    uint64_t chain; /* that a revision needs to be unambiguous; 0: none */
    bool replaces;
    bool shifts_ttls;
    bool is_foreign; /* The history is not this cluster's, so its revisions mean nothing. */
    bool is_current; /* The replay has reached the cluster's present state. */
    struct progress progress;
    struct tally tally;
    uint64_t restored; /* keys that a writer has restored; they are not in the tally */
    uint64_t revived;  /* those of them that had been deleted meanwhile; they are in the tally */
    bool (*before_key)(struct plan *plan); /* may advance `later`; false ends the plan; or NULL */
};

/* A key to restore. */
struct planned_key {
    unsigned database;
    const struct item *item; /* of the moment */
    enum outcome outcome;    /* OUTCOME_MISSING or OUTCOME_OVERWRITTEN */
    uint64_t revision;       /* that the key must have unless plan->replaces; 0: be missing */
    uint64_t shift_ms;       /* is added to its expiry times */
    int64_t lease_ttl;       /* if not 0, its lease must be granted again for so many seconds */
};

/* Returns the next key to restore, which the caller counts, and counts the keys that it skips.
 * Returns false at the end, or when it is stopped. `walk` starts zeroed. */
bool plan_next(struct plan *plan, struct key_walk *walk, struct planned_key *ret_key);

/* Counts a key. */
void tally_add(struct tally *tally, enum outcome outcome, unsigned database, struct slice key);
void tally_done(struct tally *tally);

#endif

/*
 * Finds the mistake if the operator has given only a restore point. A revision is usually the one
 * just before the mistake, so that is the first entry that changes a key of that moment. A time is
 * only an estimate, and ordinary writes may follow it, so the largest mass deletion comes first.
 */
#ifndef TOOLS_UNDO_GUESS_H
#define TOOLS_UNDO_GUESS_H

#include "tools/undo/tracker.h"

/* The caller sets the first three fields, and zeroes the rest. */
struct guess {
    const struct mistake *mistake; /* selects the keys */
    const struct map *moment;
    bool prefers_deletions;
    struct found_writes found; /* the best entry so far */
    uint64_t deleted;          /* by that entry; UINT64_MAX: a whole database */
    struct map before;         /* the state before the present entry */
};

/* Whether a later entry can still be a better guess. */
static inline bool guess_is_open(const struct guess *guess)
{
    return guess->found.count == 0 || (guess->prefers_deletions && guess->deleted < UINT64_MAX);
}

/* Call these two around each entry. If it is the best so far, the tracker restarts with it. */
void guess_before_entry(struct guess *guess, const struct map *map);
void guess_after_entry(struct guess *guess, const struct map *map, const struct entry *entry,
                       struct tracker *tracker);

#endif

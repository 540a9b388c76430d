/*
 * Guesses the mistake when the operator has given only a restore point. A revision is usually the
 * one just before the mistake, so the guess is the first entry that changes a key that existed at
 * that revision. A time is only an estimate, and ordinary writes may follow it, so the largest mass
 * deletion is preferred.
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
    struct map before;         /* the state before the current entry */
};

/* Whether a later entry can still be a better guess. */
static inline bool guess_is_open(const struct guess *guess)
{
    return guess->found.count == 0 || (guess->prefers_deletions && guess->deleted < UINT64_MAX);
}

/* Call these before and after each entry. If the entry is the best guess so far, the tracker
 * restarts from it. */
void guess_before_entry(struct guess *guess, const struct map *map);
void guess_after_entry(struct guess *guess, const struct map *map, const struct entry *entry,
                       struct tracker *tracker);

#endif

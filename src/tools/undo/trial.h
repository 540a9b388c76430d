/*
 * Executes a later write as it would have run without the mistake: on the intended values of the
 * open keys, and on the real values of the other keys that it names. That changes neither.
 */
#ifndef TOOLS_UNDO_TRIAL_H
#define TOOLS_UNDO_TRIAL_H

#include "tools/undo/affected_keys.h"
#include "types/effects/effects.h"

struct entry;

/* A zeroed struct is ready. */
struct trial {
    struct map before; /* the intended values */
    const struct map *after;
    struct kv *owner;               /* of `after` */
    struct write_observer observer; /* ignores everything, but makes a write leave its trail */
};

/* Begins a trial, which so far has changed nothing. */
void trial_begin(struct trial *trial, struct affected_keys *keys);

/* `before` and `after` are the real states around the write. */
void trial_run(struct trial *trial, struct affected_keys *keys, const struct entry *entry,
               const struct command *command, const struct map *before, const struct map *after);

/* Returns the keys that the trial has written, and perhaps others that the write names. */
struct changed_keys trial_changes(const struct trial *trial);

/* Returns the effects_trail of the last run. */
struct slice trial_trail(const struct trial *trial);

/* Call it after each trial. */
void trial_end(struct trial *trial);

void trial_done(struct trial *trial);

#endif

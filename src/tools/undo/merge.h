/*
 * Applies a later write to the intended value of a key (affected_keys.h). It knows no commands and
 * no types, but compares the write's real effect with that of its trial (trial.h):
 *
 *     the write has failed                           the intended value stays
 *     both runs replace or delete the key alike      the key is settled
 *     the write removes something by name            that holds, even if it has found nothing
 *     it adds to a key that was read before          a conflict
 *     the value has parts                            its type merges them: types/repair/repair.h
 *     anything else that differs between the runs    a conflict
 */
#ifndef TOOLS_UNDO_MERGE_H
#define TOOLS_UNDO_MERGE_H

#include "tools/undo/trial.h"

struct later_write {
    const struct command *command;
    const struct map *before; /* the cluster's state */
    const struct map *after;
    struct map *intended; /* at the time and revision of `after` */
    struct elements *list_values;
    struct slice trail; /* of the real run: effects_trail */
    const struct trial *trial;
    bool has_failed;  /* The client got an error, or a condition did not hold. */
    bool has_changed; /* any key */
    bool is_guarded;  /* WATCH, a condition or a script has read the key that is being merged. */
    /* for merge.c: whether the trial has stored a value that the cluster lacks */
    enum { COPIES_UNKNOWN, COPIES_NOTHING, COPIES_LOST_DATA } copies;
};

enum merge_result {
    MERGE_DONE,     /* The write has changed no element of the real key. */
    MERGE_USED,     /* It has changed elements of the real key, and was merged. */
    MERGE_REPLACED, /* It has replaced or deleted the key on purpose. */
    MERGE_EXPIRED,  /* It came after the intended value had expired. */
    MERGE_CONFLICT,
    MERGE_MEMBER_CONFLICT, /* A conflict of the members in note->conflicts. */
    MERGE_MOVED,           /* Also a conflict: it would have moved the lost value to another key. */
};

/* Whether the command removes whatever it finds. If it has found nothing, it needs no trial. */
bool merge_only_takes(const struct command *command);

/* Whether the trial must be run. It need not for most trims: types/repair/repair.h. */
bool merge_needs_trial(const struct later_write *write);

/* For an open key that the write or its trial has changed. Updates the note for the type. */
enum merge_result merge_write(struct later_write *write, struct key_name key,
                              struct key_note *note);

#endif

/*
 * Applies a later write to the intended value of a key (affected_keys.h).
 *
 * A command that names its elements is also executed on the intended value, so it takes effect
 * there even if it was a no-op on the real key. A pop names no elements, so only those that it
 * actually returned are removed. A change that depends on lost data, or that merge.c does not
 * support, is a conflict. So is any change to a module's value that does not replace all of it.
 */
#ifndef TOOLS_UNDO_MERGE_H
#define TOOLS_UNDO_MERGE_H

#include "state/commands/store.h"
#include "tools/undo/affected_keys.h"

struct entry;

struct later_write {
    const struct entry *entry;
    const struct command *command;
    const struct map *before; /* the cluster's state */
    const struct map *after;
    struct store *intended; /* at the time and revision of `after` */
    bool has_failed;        /* The client got an error, or a condition did not hold. */
    bool has_changed;       /* any key */
};

enum merge_result {
    MERGE_DONE,     /* The write has changed no element of the real key. */
    MERGE_USED,     /* It has changed elements of the real key, and was merged. */
    MERGE_REPLACED, /* It has replaced or deleted the key on purpose. */
    MERGE_EXPIRED,  /* It came after the intended value had expired. */
    MERGE_CONFLICT,
};

/* For an open key that the write has named or changed. May update note->left_pushes. */
enum merge_result merge_write(const struct later_write *write, struct key_name key,
                              struct key_note *note);

/* For each later write: applies a removal that names no single key, such as FLUSHDB. */
void merge_wide_removal(const struct later_write *write);

/* ---- for merge.c: merge_list.c ---- */

/* Applies the pushes and pops that turned `before` into `after`. */
void merge_list_ends(const struct command *command, const struct collection *before,
                     const struct collection *after, struct collection *intended,
                     struct key_note *note);

/* Whether `list` appears to begin (`is_left`) or end with `part`. Compares only the first and last
 * elements of `part`. */
bool list_has_at_end(const struct collection *list, const struct collection *part, bool is_left);

#endif

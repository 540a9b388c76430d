/*
 * Applies a search to the writes that the replay executes, and counts those that the search leaves
 * out although the operator may expect them:
 *
 *     unknown   within the bounds, but the log does not have their script or user
 *     later     They match, but come after --to or --until.
 */
#ifndef TOOLS_UNDO_SELECTION_H
#define TOOLS_UNDO_SELECTION_H

#include "store/encoding/origin.h"
#include "tools/history/history.h"
#include "tools/undo/mistake.h"

/* The caller zeroes it, and sets the first two fields. */
struct selection {
    const struct mistake *mistake;
    bool checks_end; /* --check-end */

    struct write_span unknown;
    struct write_span later;
    bool is_reported; /* The counts are final, so undo's own writes do not change them. */

    struct kv *kv;
    uint32_t level; /* the feature level of the current entry */
    uint64_t next_index;
    struct origin_reads reads; /* of that entry */
};

/* Call it before each entry is applied to the state. */
void selection_begin_entry(struct selection *selection, const struct history_state *state,
                           const struct entry *entry);

/* Whether the search selects the write that the state is about to execute. Call it once for each
 * write, because it counts them. `first_index` is as for mistake_spans. */
bool selection_takes(struct selection *selection, const struct logged_write *write,
                     uint64_t first_index);

/* Whether a script or transaction may have read a key of the current write before it. */
bool selection_write_follows_read(const struct selection *selection);

/* Warns about later matches. */
void selection_report(struct selection *selection);

/* Whether undo must not exit with status 0, because the mistake continues after its bounds. */
static inline bool selection_is_partial(const struct selection *selection)
{
    return selection->checks_end && selection->later.count > 0;
}

#endif

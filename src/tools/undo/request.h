/* The command line of kvapp undo. It names the mistake by a search, or by a restore point. */
#ifndef TOOLS_UNDO_REQUEST_H
#define TOOLS_UNDO_REQUEST_H

#include "config/options.h"
#include "tools/history/moment.h"
#include "tools/undo/mistake.h"
#include "tools/undo/selection.h"

struct undo_request {
    const struct options *options;
    const char *place;
    uint64_t chain; /* 0: not given */
    struct mistake mistake;
    struct selection selection;
    struct moment_target target; /* the restore point, unless mistake.is_search */
    bool guesses;                /* Undo has to find the mistake after the restore point. */
    struct settled_keys settled;
    bool allows_gap;
    bool replaces;
    bool shifts_ttls;
    bool is_foreign;  /* The history is not this cluster's, so its revisions mean nothing. */
    bool is_part;     /* The same command also undoes the mistake in other shards. */
    bool only_checks; /* With `is_part`: quietly look for what would stop the writes. */
    const uint64_t *first_indexes; /* with `is_part`: as in struct moved_keys */
};

/* Whether all selected keys are reset to their values at the restore point, regardless of what
 * changed them. */
static inline bool undo_request_copies(const struct undo_request *request)
{
    return request->replaces || request->is_foreign;
}

/* Prints the interpreted times. If the options are invalid, prints an error and returns false. */
bool undo_request_init(struct undo_request *request, const struct options *options);
void undo_request_done(struct undo_request *request);

/* Copies an unused request for one shard. The copy borrows from it, and needs no release. */
void undo_request_of_shard(const struct undo_request *request, size_t shard, const char *place,
                           struct undo_request *ret_request);

#endif

/* Finds the moment of a history at which the replay for a request begins. */
#ifndef TOOLS_UNDO_START_H
#define TOOLS_UNDO_START_H

#include "tools/undo/request.h"

#include <limits.h>

struct undo_start {
    struct moment_target target;
    uint64_t chain;  /* 0: any */
    bool is_covered; /* The history reaches back to the beginning of the mistake. */
};

/* For a search, the replay starts just before the first match. Without a match, it starts at the
 * end of the history, since the cluster may have newer writes. */
struct undo_start undo_start_find(struct history *history, const struct undo_request *request);

/* ---- kept_history.c ---- */

struct kept_history {
    char path[PATH_MAX]; /* of the copy that was opened or made; empty: there is none */
};

/* Opens the request's place, or a copy in it that reaches back further. Returns NULL with a message
 * in `error`, as history_open does. `kept` must outlive the history. */
struct history *kept_history_open(struct kept_history *kept, const struct undo_request *request,
                                  struct undo_start *ret_start, char *error, size_t error_size);

/* Makes the copy. Does nothing if there already is one, or if `place` is not the data directory of
 * a running server. Returns false with a message in `error` on failure. */
bool kept_history_make(struct kept_history *kept, const char *place, uint64_t revision, char *error,
                       size_t error_size);

void kept_history_remove(struct kept_history *kept);

#endif

/*
 * Undo's own writes can make a server compact its log, which may hold the only copy of the old
 * values. Undo therefore first copies the snapshots and the log into the subdirectory
 * undo-REVISION, which servers ignore. A later run uses that copy if the server's history no longer
 * reaches back to the mistake.
 */
#ifndef TOOLS_UNDO_KEPT_HISTORY_H
#define TOOLS_UNDO_KEPT_HISTORY_H

#include "tools/undo/start.h"

#include <limits.h>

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

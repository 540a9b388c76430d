/* Finds the moment of a history at which the replay for a request begins. */
#ifndef TOOLS_UNDO_START_H
#define TOOLS_UNDO_START_H

#include "tools/undo/request.h"

struct undo_start {
    struct moment_target target;
    uint64_t chain;  /* 0: any */
    bool is_covered; /* The history reaches back to the beginning of the mistake. */
};

/* For a search, the replay starts just before the first match. Without a match, it starts at the
 * end of the history, since the cluster may have newer writes. */
struct undo_start undo_start_find(struct history *history, const struct undo_request *request);

#endif

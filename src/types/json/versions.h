/*
 * Two versions of a document, and the parts that are known to be equal in both. This lets a
 * comparison take time in proportion to the changes, but never affects its result.
 *
 * The tree of elements shows which elements differ, but not which containers enclose them. The
 * write has looked up those containers on its way down, and has left their keys in a *trail*
 * (document.h). An element is *touched* if it differs or is in the trail. If touched elements lead
 * from the root to every difference, all other elements are equal, with everything below them.
 * Otherwise nothing is known.
 */
#ifndef TYPES_JSON_VERSIONS_H
#define TYPES_JSON_VERSIONS_H

#include "types/json/document.h"

struct versions {
    struct document before;
    struct document after;
    struct buf touched;
    bool is_known;
};

/* The caller has set both documents, and zeroed the rest. `trail` may have any keys of children. */
void versions_prepare(struct versions *versions, struct slice trail);
void versions_done(struct versions *versions);

/* Whether a value of each version is equal, as far as that is known without visiting children. */
bool versions_share(const struct versions *versions, const uint8_t *before, const uint8_t *after);

/* Consecutive children that are equal in both versions, and the indexes of the first one. */
struct shared_run {
    uint64_t before;
    uint64_t after;
    uint64_t count;
};

/* Appends the known struct shared_run of two containers, in ascending order. */
void versions_list_runs(struct versions *versions, const uint8_t *before, const uint8_t *after,
                        struct buf *runs);

#endif

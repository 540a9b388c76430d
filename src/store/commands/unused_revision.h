/* Where revisions continue in a cluster that takes over from another one. */
#ifndef STORE_COMMANDS_UNUSED_REVISION_H
#define STORE_COMMANDS_UNUSED_REVISION_H

#include "base/amounts.h"
#include "store/values/map.h"

/* Returns a revision that no earlier cluster has reached, and at least `last`. No cluster sustains
 * a million revisions per second, so none is ahead of the clock. */
static inline uint64_t unused_revision(const struct map *map, uint64_t last)
{
    return least(larger(last, map->time_ms * 1000), UINT64_C(1) << 60);
}

#endif

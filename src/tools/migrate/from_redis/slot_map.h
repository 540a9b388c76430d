/* Which primary of a Redis Cluster has which hash slots. Functions that return false leave the
 * reason in the channel's `error`. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SLOT_MAP_H
#define TOOLS_MIGRATE_FROM_REDIS_SLOT_MAP_H

#include "base/slots.h"
#include "tools/connection/resp_channel.h"

enum { NO_PRIMARY = UINT16_MAX };

struct slot_primary {
    char address[ADDRESS_SIZE_MAX];
    unsigned first_slot;
};

struct slot_map {
    size_t count;
    struct slot_primary *primaries; /* ordered by their first slot */
    uint16_t owners[SLOTS];         /* an index into `primaries`, or NO_PRIMARY */
};

/* Asks the node to which the channel is connected. Returns NULL after a failure. */
struct slot_map *slot_map_read(struct channel *node);
void slot_map_free(struct slot_map *map); /* Takes NULL. */

/* Returns the first slot whose owner is not that in `owners`, or SLOTS. Slots without a primary are
 * ignored. */
unsigned slot_map_find_difference(const struct slot_map *map, const uint16_t *owners);

/* Whether a slot that has an owner in `owners` has none in the map. */
bool slot_map_has_new_gap(const struct slot_map *map, const uint16_t *owners);

/* Fails if the primary is importing or migrating a slot, which only that node knows. */
bool slot_map_check_at_rest(struct channel *primary);

#endif

/*
 * What the executor needs to know about the shard that a map belongs to. It is derived from the
 * items of SHARDS_DATABASE (state/commands/shards/records.h).
 */
#ifndef STATE_VALUES_SHARD_STATE_H
#define STATE_VALUES_SHARD_STATE_H

#include "base/slots.h"

struct shard_state {
    bool is_set; /* False in a cluster without shards. The other fields are then undefined. */
    /* The directory still has this shard, and the users are new enough. Else it owns nothing. */
    bool is_ready;
    uint8_t number;
    uint8_t slots[SLOTS / 8 + 1]; /* a bit for each, including SLOT_OF_FIRST_SHARD */
};

static inline bool shard_state_owns(const struct shard_state *shard, unsigned slot)
{
    return (shard->slots[slot / 8] >> slot % 8 & 1) != 0;
}

/* Skips the slots in a cluster without shards. */
static inline void shard_state_copy(struct shard_state *to, const struct shard_state *from)
{
    to->is_set = from->is_set;
    if (from->is_set) {
        *to = *from;
    }
}

#endif

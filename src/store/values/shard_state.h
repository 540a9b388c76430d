/*
 * What the executor needs to know about the shard that a map belongs to. It is derived from the
 * items of SHARDS_DATABASE (store/slots/records.h).
 */
#ifndef STORE_VALUES_SHARD_STATE_H
#define STORE_VALUES_SHARD_STATE_H

#include "base/local_keys.h"
#include "base/slots.h"

struct shard_state {
    bool has_foreign_keys; /* Database 0 may still store keys that a split has moved. */
    uint8_t phase;         /* enum split_phase */
    bool is_set; /* False in a cluster without shards. The later fields are then undefined. */
    /* The directory still has this shard, and the users are new enough. Else it owns nothing. */
    bool is_ready;
    bool has_children; /* It has been split, so requests for its former slots may still arrive. */
    uint8_t number;
    uint8_t slots[SLOTS / 8 + 1]; /* a bit for each, including SLOT_OF_FIRST_SHARD */
};

static inline bool shard_state_owns(const struct shard_state *shard, unsigned slot)
{
    return (shard->slots[slot / 8] >> slot % 8 & 1) != 0;
}

/* For a slot that is not set yet. */
static inline void shard_state_set(struct shard_state *shard, unsigned slot, bool owns)
{
    shard->slots[slot / 8] |= (uint8_t)(owns << slot % 8);
}

/* Whether the shard may have this key in database 0. */
static inline bool shard_state_owns_key(const struct shard_state *shard, struct slice key)
{
    return shard_state_owns(shard, key_slot(key)) || key_is_local(key);
}

/* Skips the slots in a cluster without shards. */
static inline void shard_state_copy(struct shard_state *to, const struct shard_state *from)
{
    to->has_foreign_keys = from->has_foreign_keys;
    to->phase = from->phase;
    to->is_set = from->is_set;
    if (from->is_set) {
        *to = *from;
    }
}

#endif

/* The keys of database 0 that have changed since the search indexes last read them. Marking a key
 * that has not changed is harmless, so a rollback leaves the marks. */
#ifndef STATE_VALUES_DIRTY_KEYS_H
#define STATE_VALUES_DIRTY_KEYS_H

#include "base/bytes.h"

struct dirty_keys {
    bool is_noted;   /* There is an index. */
    uint64_t resets; /* how often all keys have changed at once, as in SWAPDB */
    struct buf keys; /* each with its size */
};

static inline void dirty_keys_add(struct dirty_keys *dirty, struct slice key)
{
    uint8_t *at = buf_extend(&dirty->keys, sizeof(uint32_t) + key.size); /* It may pause. */
    put_u32(at, (uint32_t)key.size);
    if (key.size > 0) {
        memcpy(at + sizeof(uint32_t), key.data, key.size);
    }
}

#endif

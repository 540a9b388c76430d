/* Redis Cluster's hash slots, by which a sharded cluster divides the keys of database 0. */
#ifndef BASE_SLOTS_H
#define BASE_SLOTS_H

#include "base/bytes.h"

enum {
    SLOTS = 16384,
    /* Not a hash slot. It stands for what shard 0 owns besides its slots, such as the users
     * and the pinned keys (pins.h). */
    SLOT_OF_FIRST_SHARD = SLOTS,
};

/* A shard's progress in handing some of its slots to a new shard: src/shards/split/README.md. */
enum split_phase { SPLIT_NONE, SPLIT_COPYING, SPLIT_FROZEN, SPLIT_RELEASED, SPLIT_PHASES };

/* Returns the key's hash tag: the bytes in its first pair of braces. Empty if it has none. */
struct slice key_hash_tag(struct slice key);

/* Returns the CRC16 of the hash tag, or of the whole key if it has none, modulo SLOTS. To find
 * a key's shard, use pins_slot. */
unsigned key_slot(struct slice key);

/* Returns the owner of a slot if `count` shards own consecutive ranges of equal size. */
static inline unsigned slot_even_owner(unsigned slot, size_t count)
{
    return slot == SLOT_OF_FIRST_SHARD ? 0 : (unsigned)(slot * count / SLOTS);
}

/* ---- local keys ---- */

/*
 * In a sharded cluster, a *local key* has no hash slot: every shard may have its own value under
 * that name. Change streams use them. Any other name could collide with a key of another shard, and
 * would leave a foreign key behind when the stream is renamed.
 */

#define LOCAL_KEY_PREFIX "__shard__:"
#define LOCAL_STREAM_RULE "with shards, the change stream's name must begin with " LOCAL_KEY_PREFIX

static inline bool key_is_local(struct slice key)
{
    return key.size >= sizeof LOCAL_KEY_PREFIX - 1 &&
           memcmp(key.data, LOCAL_KEY_PREFIX, sizeof LOCAL_KEY_PREFIX - 1) == 0;
}

/* Whether a sharded cluster may give its change stream this name. An empty one disables it. */
static inline bool stream_name_suits_shards(struct slice name)
{
    return name.size == 0 || key_is_local(name);
}

#endif

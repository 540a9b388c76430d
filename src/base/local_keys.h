/*
 * In a sharded cluster, a *local key* has no hash slot: every shard may have its own value under
 * that name. Change streams use them. Any other name could collide with a key of another shard, and
 * would leave a foreign key behind when the stream is renamed.
 */
#ifndef BASE_LOCAL_KEYS_H
#define BASE_LOCAL_KEYS_H

#include "base/bytes.h"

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

/*
 * The ownership check. The fronts redirect requests before they are logged, but this check alone
 * guarantees that a shard never reads or stores a foreign key, whatever path a command took.
 */
#ifndef STATE_COMMANDS_SHARDS_OWNERSHIP_H
#define STATE_COMMANDS_SHARDS_OWNERSHIP_H

#include "state/commands/store.h"

/* Whether the map, which belongs to a shard, may have this key in database 0. */
bool shard_owns_key(const struct map *map, struct slice key);

bool shard_owns_command(struct store *store, const struct command *command, struct reply *reply);

/* Whether a command, which is not a batch, may be executed. If not, sets KV_ERR_WRONG_SHARD. */
static inline bool shard_admits(struct store *store, const struct command *command,
                                struct reply *reply)
{
    return __builtin_expect(!store->map.shard.is_set, 1) ||
           shard_owns_command(store, command, reply);
}

/* Whether the commands that cannot work with shards are refused. */
static inline bool shard_rules_apply(const struct map *map)
{
    return map->shard.is_set || map->settings[SETTING_CHECK_SLOTS].number == SLOT_CHECK_ENFORCE;
}

/* Whether all keys that a pattern of SORT can name are in the slot of `key`. */
bool pattern_stays_in_slot(struct slice pattern, struct slice key);

/* Checks the patterns of a SORT, which name keys that its row does not know. `gets` has each with
 * its size. Returns false after it has put an error. */
bool shard_admits_patterns(struct store *store, struct slice key, struct slice by,
                           struct slice gets);

#endif

/*
 * The ownership check. The fronts redirect requests before they are logged, but this check alone
 * guarantees that a shard never reads or stores a foreign key, whatever path a command took.
 */
#ifndef STORE_SLOTS_OWNERSHIP_H
#define STORE_SLOTS_OWNERSHIP_H

#include "store/commands/store.h"

/* Returns a slot that a checked command needs and the shard does not own, or -1. The command must
 * not be a batch. */
int shard_find_foreign_slot(const struct shard_state *shard, const struct command *command);

bool shard_owns_command(struct store *store, const struct command *command, struct reply *reply);
bool shard_owns_batch(struct store *store, const struct command *batch, struct reply *reply);

/* Whether a split has overtaken a logged write, which must be sent again. */
bool shard_defers_write(const struct shard_state *shard, const struct command *command);

/* Whether a command, which is not a batch, may be executed. If not, sets KV_ERR_WRONG_SHARD, or
 * KV_ERR_BUSY while the placement of one of its keys changes. */
static inline bool shard_admits(struct store *store, const struct command *command,
                                struct reply *reply)
{
    return __builtin_expect(!store->map.shard.is_set, 1) ||
           shard_owns_command(store, command, reply);
}

/* The same for a whole batch, so that a split never lets a part of a transaction through. The
 * fronts have checked the batch, so this is needed only after keys have moved. */
static inline bool shard_admits_batch(struct store *store, const struct command *batch,
                                      struct reply *reply)
{
    return __builtin_expect(!shard_state_has_lost_keys(&store->map.shard), 1) ||
           shard_owns_batch(store, batch, reply);
}

/* Whether the commands that cannot work with shards are refused. */
static inline bool shard_rules_apply(const struct map *map)
{
    return map->shard.is_set || map->settings[SETTING_CHECK_SLOTS].number == SLOT_CHECK_ENFORCE;
}

/* Whether all keys that a pattern of SORT can name are in the slot of `key`. */
bool pattern_stays_in_slot(const struct pins *pins, struct slice pattern, struct slice key);

/* Checks the patterns of a SORT, which name keys that its row does not know. `gets` has each with
 * its size. Returns false after it has put an error. */
bool shard_admits_patterns(struct store *store, struct slice key, struct slice by,
                           struct slice gets);

#endif

/* KV.PIN and KV.PINS, which change and return the prefix rules of base/pins.h. Their rows are in
 * shard_commands.c, and docs/reference/pins.md describes their replies. */
#ifndef STORE_SLOTS_PIN_COMMANDS_H
#define STORE_SLOTS_PIN_COMMANDS_H

#include "store/commands/store.h"

void execute_pin(struct store *store, struct reader *arguments, struct reply *reply);
void execute_pins(struct store *store, struct reader *arguments, struct reply *reply);

/* Returns how many stored keys of database 0 begin with `prefix`. */
uint64_t count_keys_with_prefix(const struct map *map, struct slice prefix);

/* Call it after copying shared items, before shard_records_load. A restored shard may have keys
 * that were deleted before their placement changed. Starts a sweep if there are any. */
void pins_sweep_if_moved(struct map *map);

#endif

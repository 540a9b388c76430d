/*
 * Which shard a command belongs to. The executor, the native front and the client library all
 * decide it here, so they cannot disagree.
 */
#ifndef STORE_SLOTS_SCOPE_H
#define STORE_SLOTS_SCOPE_H

#include "base/slots.h"
#include "store/commands/call.h"

/* Iterates over the slots that a checked command needs, which must not be a batch. Users, settings
 * and databases 1 to 15 have SLOT_OF_FIRST_SHARD, and local keys have none. */
struct command_slots {
    struct command_keys keys;
    bool needs_first_shard;
};

void command_slots_begin(struct command_slots *slots, const struct command *command);
bool command_slots_next(struct command_slots *slots, unsigned *ret_slot); /* false at the end */

/* Whether a command, or one in its batch, changes what all shards share: shared_items.h. */
bool command_changes_shared_items(const struct command *command);

/* Whether it, or one in its batch, is about search indexes, which every shard knows. */
bool command_uses_indexes(const struct command *command);

/* Whether it is a batch with a command for which command_searches_all_shards holds. */
bool batch_searches_all_shards(const struct command *command);

enum {
    SHARD_ANY = -1,     /* Every shard can execute it, with the same meaning. */
    SHARD_EACH = -2,    /* It needs no slot, and would cover only the shard that executes it. */
    SHARD_SEVERAL = -3, /* Its keys belong to different shards. */
};

/* Returns the shard of a checked command or batch, or one of the above. `owners` is that of the
 * directory. */
int command_shard(const struct command *command, const uint8_t *owners);

#endif

/*
 * Which keys a script may use in a sharded cluster. Keys that the client has not declared must
 * belong to the shard. A function, or a script with a shebang, must also stay in one slot, unless
 * it has the flag allow-cross-slot-keys. Unlike in Redis, a script that breaks these rules has no
 * effect.
 */
#ifndef STATE_SCRIPTS_SCRIPT_SLOTS_H
#define STATE_SCRIPTS_SCRIPT_SLOTS_H

#include "state/redis/command_table.h"

struct map;

struct script_slots {
    bool is_confined; /* to one slot */
    bool has_slot;
    unsigned slot;
};

/* Starts a script that has these flags (enum function_flag) and declared keys. Returns false after
 * it has appended an error. */
bool script_slots_confine(struct script_slots *slots, const struct map *map, unsigned flags,
                          struct slice first_key, const struct resp_writer *writer);

/* Returns why the script must be stopped instead of making the request, or NULL. */
const char *script_slots_check(struct script_slots *slots, const struct map *map, uint8_t database,
                               const struct command_row *row, const struct resp_request *request);

#endif

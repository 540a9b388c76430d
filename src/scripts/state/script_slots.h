/*
 * Which keys a script may use in a sharded cluster. Keys that the client has not declared must
 * belong to the shard. A function, or a script with a shebang, must also stay in one slot, unless
 * it has the flag allow-cross-slot-keys. Unlike in Redis, a script that breaks these rules has no
 * effect. With the setting check-slots, a cluster without shards notes what would break them.
 */
#ifndef SCRIPTS_STATE_SCRIPT_SLOTS_H
#define SCRIPTS_STATE_SCRIPT_SLOTS_H

#include "redis/state/handlers.h"
#include "redis/state/key_group.h"
#include "redis/state/slot_problems.h"

struct map;

struct script_slots {
    bool is_confined; /* to one slot */
    bool has_slot;
    unsigned slot;
    bool is_counted;       /* The cluster has no shards, and check-slots is not off. Only then: */
    bool declares_several; /* slots */
    uint16_t problems;     /* a set of enum slot_problem */
    struct key_group keys;
};

/* Starts a script with these declared keys. */
void script_slots_begin(struct script_slots *slots, const struct map *map, uint8_t database,
                        const struct slice *keys, size_t key_count);

/* Returns the set of problems of a script that `is_counted`, and that has ended. */
uint16_t script_slots_problems(const struct script_slots *slots);

/* Applies the script's flags (enum function_flag). Returns false after it has appended an error. */
bool script_slots_confine(struct script_slots *slots, const struct map *map, unsigned flags,
                          struct slice first_key, const struct resp_writer *writer);

/* Returns why the script must be stopped instead of making the request, or NULL. */
const char *script_slots_check(struct script_slots *slots, const struct map *map, uint8_t database,
                               const struct command_row *row, const struct resp_request *request);

#endif

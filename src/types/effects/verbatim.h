/*
 * The writes that are translated without a comparison of states. That saves the savepoint, and
 * keeps the effects of commands such as RENAME or LREM as small as the commands themselves. The
 * field `verbatim` of a call's row names its function.
 */
#ifndef TYPES_EFFECTS_VERBATIM_H
#define TYPES_EFFECTS_VERBATIM_H

#include "store/encoding/command_row.h"
#include "types/effects/emitter.h"

/* A write that has changed the map. */
struct executed_write {
    const struct map *map;
    const struct command *command;
    const struct reply *reply;
};

/* Call this before the write. Returns the function that emits it afterwards, or NULL if the states
 * must be compared. */
verbatim_function *verbatim_find(const struct map *map, const struct command *command);

/* Emits a call unchanged. */
void verbatim_call(struct emitter *out, const struct executed_write *write);

/* Emits `count` of the call's arguments, after the first `skipped`, or all that are left. */
void verbatim_arguments(struct emitter *out, const struct command *call, size_t skipped,
                        size_t count);

/* The same, as the arguments of a new command with this name. */
void verbatim_call_as(struct emitter *out, const struct command *call, const char *name,
                      size_t skipped, size_t count);

/* Whether all versions of Redis and Valkey read this score alike. Valkey rejects "0x10". */
bool verbatim_accepts_score(struct slice score);

#endif

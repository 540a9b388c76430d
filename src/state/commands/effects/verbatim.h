/*
 * The writes that are translated without a comparison of states. That saves the savepoint, and
 * keeps the effects of commands such as RENAME or LREM as small as the commands themselves.
 */
#ifndef STATE_COMMANDS_EFFECTS_VERBATIM_H
#define STATE_COMMANDS_EFFECTS_VERBATIM_H

#include "state/commands/command.h"
#include "state/commands/effects/emitter.h"

/* A write that has changed the map. */
struct executed_write {
    const struct map *map;
    const struct command *command;
    const struct reply *reply;
};

typedef void verbatim_function(struct emitter *out, const struct executed_write *write);

/* Call this before the write. Returns the function that emits it afterwards, or NULL if the states
 * must be compared. */
verbatim_function *verbatim_find(const struct map *map, const struct command *command);

#endif

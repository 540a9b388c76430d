/*
 * Emits the commands that turn one version of the state into another. The result depends only on
 * the contents of both. Expired keys and fields count as long as they are stored.
 */
#ifndef STATE_COMMANDS_EFFECTS_COMPARE_H
#define STATE_COMMANDS_EFFECTS_COMPARE_H

#include "state/commands/effects/emitter.h"
#include "state/values/collection.h"

/* A version of a database, as a replica has it. */
struct replicated_database {
    const struct items *items;
    struct slice omitted; /* the key of the change stream if it is among the items, or empty */
};

/* Compares a database. Ignores it unless it has keys of clients or function libraries. */
void compare_database(struct emitter *out, unsigned number,
                      const struct replicated_database *before,
                      const struct replicated_database *after);

/* emit_value emits a key's whole value with its expiry, and requires that the key is a string or
 * absent on the replica. emit_expiry emits only the expiry. */
void emit_value(struct emitter *out, struct emitter_key key, const struct item *item);
void emit_expiry(struct emitter *out, struct emitter_key key, const struct item *item);

/* ---- for compare.c ---- */

/*
 * These two compare collections of the same type. `before` is empty if the replica lacks the key.
 * They return false if the change cannot be expressed as commands, or would take too many. The
 * caller then drops what they have emitted, and sends the whole value.
 */
bool compare_collection(struct emitter *out, struct emitter_key key,
                        const struct collection *before, const struct collection *after);
bool compare_stream(struct emitter *out, struct emitter_key key, const struct collection *before,
                    const struct collection *after);

/* Whether two values have the same bytes. */
bool element_values_equal(struct element_value a, struct element_value b);

#endif

/*
 * Emits the commands that turn one version of the state into another. The result depends only on
 * the contents of both. Expired keys and fields count as long as they are stored.
 */
#ifndef COMMANDS_EFFECTS_COMPARE_H
#define COMMANDS_EFFECTS_COMPARE_H

#include "commands/effects/emitter.h"
#include "values/collection.h"

/* Compares a database. Ignores it unless it has keys of clients or function libraries. */
void compare_database(struct emitter *out, unsigned number, const struct items *before,
                      const struct items *after);

/* Emit the state of a key: its whole value with the expiry, and only the expiry. For the first one,
 * the key must be a string or be absent at the replica. */
void emit_value(struct emitter *out, struct emitter_key key, const struct item *item);
void emit_expiry(struct emitter *out, struct emitter_key key, const struct item *item);

/* ---- for compare.c ---- */

/*
 * These two compare collections of the same type. `before` is empty if the replica lacks the key.
 * They return false if no commands express the change. The caller then drops what they have
 * emitted, and sends the whole value.
 */
bool compare_collection(struct emitter *out, struct emitter_key key,
                        const struct collection *before, const struct collection *after);
bool compare_stream(struct emitter *out, struct emitter_key key, const struct collection *before,
                    const struct collection *after);

/* Whether two values have the same bytes. */
bool element_values_equal(struct element_value a, struct element_value b);

#endif

/*
 * Emits the commands that turn one version of the state into another. The result depends only on
 * the contents of both. Expired keys and fields count as long as they are stored.
 */
#ifndef TYPES_EFFECTS_COMPARE_H
#define TYPES_EFFECTS_COMPARE_H

#include "store/tree/elements_diff.h"
#include "store/values/collection.h"
#include "types/effects/emitter.h"

struct shard_state;

/* A version of a database, as a replica has it. */
struct replicated_database {
    const struct items *items;
    struct slice omitted; /* the key of the change stream if it is among the items, or empty */
    const struct shard_state *owner; /* Changes of other shards' keys are omitted. NULL: none */
};

/* Compares a database. Ignores it unless it has keys of clients, libraries or indexes. */
void compare_database(struct emitter *out, unsigned number,
                      const struct replicated_database *before,
                      const struct replicated_database *after);

/* emit_value emits a key's whole value with its expiry, and requires that the key is a string or
 * absent on the replica. emit_expiry emits only the expiry. */
void emit_value(struct emitter *out, struct emitter_key key, const struct item *item);
void emit_expiry(struct emitter *out, struct emitter_key key, const struct item *item);

/* ---- for the function `emit_diff` of a type ---- */

/* Returns the collection of an item, or an empty one for NULL. */
struct collection compared_collection(const struct item *item, enum value_type type);

/* Compares sorted elements, with the type's `emit_added` and `emit_removed`, and returns true.
 * Additions come before removals, or a replica could delete a temporarily empty key and lose its
 * expiry. */
bool compare_members(struct emitter *out, struct emitter_key key, const struct item *before,
                     const struct item *after);

/* Whether two values have the same bytes. */
bool element_values_equal(struct element_value a, struct element_value b);

/* The `emit_diff` of strings: string_effects.c. */
bool string_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after);

#endif

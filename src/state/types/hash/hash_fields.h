/*
 * The fields of a hash, which may expire individually.
 *
 * A field stops existing with the first log entry whose cluster time has reached its expiry, and is
 * removed later, like an expired key (map.h). Until then it is still stored, but every command must
 * treat it as absent. So look fields up with these functions, and check each one with hash_has when
 * you walk through the elements. If all fields of a hash have expired, its key disappears when the
 * last field is removed.
 *
 * Writing a value removes the expiry of its field, unless the command keeps it.
 *
 * The expiry is stored in the field's element, so copies, snapshots and the digest include it. A
 * second tree ordered by time would store every name twice.
 */
#ifndef STATE_TYPES_HASH_HASH_FIELDS_H
#define STATE_TYPES_HASH_HASH_FIELDS_H

#include "state/values/collection.h"

/* Whether a stored field exists. */
static inline bool hash_has(const struct collection *hash, const struct element *field)
{
    return field->expires_ms == 0 || field->expires_ms > hash->expired_ms;
}

/* Finds a field. Returns false if it does not exist. */
bool hash_get(const struct collection *hash, struct slice field, struct element *ret_field);

/* Sets a field that expires at this cluster time; 0: never. Returns whether it is new. */
bool hash_put(struct collection *hash, struct slice field, struct element_value value,
              uint64_t expires_ms);

/* Removes a field. Returns false if it does not exist; then the hash has not changed. */
bool hash_delete(struct collection *hash, struct slice field);

/* Returns how many fields exist. Slow if many expired fields are still stored. */
uint64_t hash_count(const struct collection *hash);

/* Returns a new hash (collection_new) with the unexpired fields of `hash`. */
struct collection hash_without_expired(const struct collection *hash);

/* Removes expired fields, and the key if no field is left. Returns the work done, at most
 * `work_max`, where one unit equals removing one key. `key` may belong to an item of the map. */
uint64_t hash_purge(struct map *map, struct slice key, uint64_t work_max);

#endif

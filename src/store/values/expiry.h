/*
 * Elements that expire individually, as the fields of a hash do. Code for any type uses these
 * functions, since other elements simply never expire.
 *
 * A field stops existing with the first log entry whose cluster time has reached its expiry, and is
 * removed later, like an expired key (map.h). Until then it is still stored, but every command must
 * treat it as absent. So look fields up with these functions, and check each one with field_exists
 * when you walk through the elements. If all fields of a hash have expired, its key disappears when
 * the last field is removed.
 *
 * The expiry is stored in the field's element, so copies, snapshots and the digest include it. A
 * second tree ordered by time would store every name twice.
 */
#ifndef STORE_VALUES_EXPIRY_H
#define STORE_VALUES_EXPIRY_H

#include "store/values/collection.h"

/* Whether a stored field exists. */
static inline bool field_exists(const struct collection *hash, const struct element *field)
{
    return field->expires_ms == 0 || field->expires_ms > hash->expired_ms;
}

/* Finds a field. Returns false if it does not exist. */
bool field_find(const struct collection *hash, struct slice field, struct element *ret_field);

/* Returns how many fields exist. Slow if many expired fields are still stored. */
uint64_t fields_count(const struct collection *hash);

/* Returns a new hash (collection_new) with the unexpired fields of `hash`. */
struct collection fields_without_expired(const struct collection *hash);

/* Removes expired fields, and the key if no field is left. Returns the work done, at most
 * `work_max`, where one unit equals removing one key. `key` may belong to an item of the map. */
uint64_t fields_purge(struct map *map, struct slice key, uint64_t work_max);

#endif

/*
 * Writes the fields of a hash. store/values/expiry.h reads them, and explains how they
 * expire.
 *
 * Writing a value removes the expiry of its field, unless the command keeps it.
 */
#ifndef TYPES_HASH_HASH_FIELDS_H
#define TYPES_HASH_HASH_FIELDS_H

#include "store/values/expiry.h"

struct store;

/* Sets a field that expires at this cluster time; 0: never. Returns whether it is new. */
bool hash_put(struct collection *hash, struct slice field, struct element_value value,
              uint64_t expires_ms);

/* Removes a field. Returns false if it does not exist; then the hash has not changed. */
bool hash_delete(struct collection *hash, struct slice field);

/* Changes the expiry of a hash field (0: never). */
void set_field_expiry(struct store *store, struct collection *hash, const struct element *field,
                      struct slice name, uint64_t expires_ms);

/* Puts the value of a field that exists: an outline_function (store/executor/drain.h). */
void put_outlined_field(struct store *store, struct slice key, struct slice name);

#endif

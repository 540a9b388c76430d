/*
 * Changes a part of a string of up to VALUE_SIZE_MAX bytes. A long string is edited in place, and a
 * short one in store->value. `item` and `place` come from map_locate, so `item` may be NULL.
 */
#ifndef STORE_STRINGS_STRING_EDIT_H
#define STORE_STRINGS_STRING_EDIT_H

#include "store/commands/store.h"

/* Returns the work of an edit that writes `written` bytes, after which the string has this size. */
uint64_t string_edit_work(const struct store *store, const struct item *item, size_t size,
                          size_t written);

/* Returns the bytes of the string, extended with zeros to `size`. */
uint8_t *string_edit_begin(struct store *store, struct item_place *place, const struct item *item,
                           size_t size);

/* Writes the key. This may be omitted only if the string has neither grown nor changed. */
void string_edit_end(struct store *store, struct slice key, struct item_place *place,
                     const struct item *item, struct reply *reply);

#endif

/* The functions in the row of strings: store/values/value_kind.h has their contracts. */
#ifndef STORE_STRINGS_STRING_KIND_H
#define STORE_STRINGS_STRING_KIND_H

#include "types/dump/load.h"
#include "types/effects/compare.h"

/* ---- string_rdb.c ---- */

uint8_t string_rdb_type(const struct item *item, uint64_t time_ms);
void string_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
const char *string_encoding(const struct item *item, uint8_t rdb_type);
bool string_load(struct store *store, struct load *load);

/* ---- string_effects.c ---- */

bool string_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after);

#endif

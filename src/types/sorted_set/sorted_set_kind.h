/* The functions in the row of sorted sets: store/values/value_kind.h and types/transfer.h have
 * their contracts. */
#ifndef TYPES_SORTED_SET_SORTED_SET_KIND_H
#define TYPES_SORTED_SET_SORTED_SET_KIND_H

#include "types/dump/load.h"
#include "types/effects/compare.h"

/* ---- sorted_set_rdb.c ---- */

uint8_t sorted_set_rdb_type(const struct item *item, uint64_t time_ms);
void sorted_set_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
const char *sorted_set_encoding(const struct item *item, uint8_t rdb_type);
bool sorted_set_load(struct store *store, struct load *load);
bool sorted_set_load_is_valid(size_t place, struct slice string);

/* ---- sorted_set_effects.c ---- */

bool sorted_set_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                          const struct item *after);

/* ---- sorted_set_repair.c ---- */

extern const struct value_repair sorted_set_repair;

#endif

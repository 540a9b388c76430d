/* The functions in the row of sets: store/values/value_kind.h and types/transfer.h have their
 * contracts. */
#ifndef TYPES_SET_SET_KIND_H
#define TYPES_SET_SET_KIND_H

#include "types/dump/load.h"
#include "types/effects/compare.h"

/* ---- set_rdb.c ---- */

uint8_t set_rdb_type(const struct item *item, uint64_t time_ms);
void set_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
const char *set_encoding(const struct item *item, uint8_t rdb_type);
bool set_load(struct store *store, struct load *load);

/* ---- set_effects.c ---- */

bool set_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                   const struct item *after);

/* ---- set_repair.c ---- */

extern const struct value_repair set_repair;

#endif

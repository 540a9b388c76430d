/* The functions in the row of lists: store/values/value_kind.h and types/transfer.h have their
 * contracts. */
#ifndef TYPES_LIST_LIST_KIND_H
#define TYPES_LIST_LIST_KIND_H

#include "types/dump/load.h"
#include "types/effects/compare.h"

/* ---- list_rdb.c ---- */

uint8_t list_rdb_type(const struct item *item, uint64_t time_ms);
void list_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
const char *list_encoding(const struct item *item, uint8_t rdb_type);
bool list_load(struct store *store, struct load *load);

/* ---- list_effects.c ---- */

bool list_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                    const struct item *after);

/* ---- list_repair.c ---- */

extern const struct value_repair list_repair;

#endif

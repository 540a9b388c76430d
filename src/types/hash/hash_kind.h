/* The functions in the row of hashes: store/values/value_kind.h and types/transfer.h have their
 * contracts. */
#ifndef TYPES_HASH_HASH_KIND_H
#define TYPES_HASH_HASH_KIND_H

#include "types/dump/load.h"
#include "types/effects/compare.h"

/* ---- hash_rdb.c ---- */

uint32_t hash_needs(const struct item *item, uint64_t time_ms);
uint8_t hash_rdb_type(const struct item *item, uint64_t time_ms);
void hash_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
const char *hash_encoding(const struct item *item, uint8_t rdb_type);
bool hash_load(struct store *store, struct load *load);
bool hash_load_is_valid(size_t place, struct slice string); /* of an expiring-hash */
bool hash_load_expiring(struct store *store, struct load *load);

/* ---- hash_effects.c ---- */

bool hash_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                    const struct item *after);

/* ---- hash_repair.c ---- */

extern const struct value_repair hash_repair;

#endif

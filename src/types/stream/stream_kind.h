/* The functions in the row of streams: store/values/value_kind.h and types/transfer.h have their
 * contracts. */
#ifndef TYPES_STREAM_STREAM_KIND_H
#define TYPES_STREAM_STREAM_KIND_H

#include "types/dump/load.h"
#include "types/effects/compare.h"

/* ---- stream_rdb.c ---- */

uint32_t stream_needs(const struct item *item, uint64_t time_ms);
uint8_t stream_rdb_type(const struct item *item, uint64_t time_ms);
void stream_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
const char *stream_encoding(const struct item *item, uint8_t rdb_type);

/* ---- stream_load.c ---- */

bool stream_part_fits(struct slice part, size_t member_max);
bool stream_part_is_valid(size_t place, struct slice part);
bool stream_load(struct store *store, struct load *load);

/* ---- stream_effects.c ---- */

bool stream_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after);

/* ---- stream_repair.c ---- */

extern const struct value_repair stream_repair;

#endif

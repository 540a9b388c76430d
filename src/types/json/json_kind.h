/* The functions in the row of JSON documents: store/values/value_kind.h and types/transfer.h have
 * their contracts. */
#ifndef TYPES_JSON_JSON_KIND_H
#define TYPES_JSON_JSON_KIND_H

#include "types/dump/load.h"
#include "types/effects/emitter.h"

/* The versions of the module's type. Redis 8.8 writes CBOR, but every release reads text. */
enum { JSON_RDB_OLD_TEXT = 2, JSON_RDB_TEXT = 3, JSON_RDB_CBOR = 4 };

/* ---- json_rdb.c ---- */

uint64_t document_dump_size(const struct item *item);
void document_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
bool document_read_module(struct rdb_input *input, unsigned version, struct rdb_sink *sink);
bool document_prepare_load(struct store *store, struct load *load, struct reply *reply);
bool document_load(struct store *store, struct load *load);

/* ---- json_repair.c ---- */

extern const struct value_repair document_repair;

/* ---- json_effects.c ---- */

bool document_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                        const struct item *after);

#endif

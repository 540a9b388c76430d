/* The functions in the rows of Bloom filters and their commands. types/transfer.h and
 * store/encoding/command_row.h have their contracts. */
#ifndef TYPES_BLOOM_BLOOM_KIND_H
#define TYPES_BLOOM_BLOOM_KIND_H

#include "types/bloom/bloom.h"
#include "types/dump/load.h"
#include "types/effects/compare.h"

enum { BLOOM_RDB_VERSION = 4 };

/* ---- bloom_commands.c ---- */

/* Puts the error that a new filter would exceed BLOOM_SIZE_MAX, and returns false. */
bool fail_bloom_size(struct store *store);

/* As read_collection, but a missing key is an error, too. `ret_bloom` refers to `ret_collection`.
 */
bool read_bloom(struct store *store, struct slice key, struct collection *ret_collection,
                struct bloom *ret_bloom);

/* ---- bloom_info.c ---- */

void bloom_execute_debug(struct store *store, struct reader *arguments, struct reply *reply);
void bloom_execute_info(struct store *store, struct reader *arguments, struct reply *reply);

/* ---- bloom_chunks.c ---- */

void bloom_execute_loadchunk(struct store *store, struct reader *arguments, struct reply *reply);
void bloom_execute_scandump(struct store *store, struct reader *arguments, struct reply *reply);
bool bloom_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                     const struct item *after);

/* ---- bloom_rdb.c ---- */

uint64_t bloom_dump_size(const struct item *item);
void bloom_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out);
bool bloom_read_module(struct rdb_input *input, unsigned version, struct rdb_sink *sink);
uint64_t bloom_part_fingerprint(struct slice part);
bool bloom_prepare_load(struct store *store, struct load *load, struct reply *reply);
bool bloom_load(struct store *store, struct load *load);

#endif

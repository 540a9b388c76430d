/*
 * Values in Redis's serialised form (src/state/rdb): what DUMP returns, and what an RDB file has
 * for each key. They are packed as Redis 7.0 packs them with its default limits.
 */
#ifndef STATE_COMMANDS_DUMP_DUMP_H
#define STATE_COMMANDS_DUMP_DUMP_H

#include "state/rdb/format.h"
#include "state/types/stream/stream.h"

/* Returns the type of an item's value at this cluster time. It is RDB_HASH_EXPIRING if fields
 * expire, which only Redis 7.4 and later can read. */
enum rdb_type dump_type(const struct item *item, uint64_t time_ms);

/* Appends the value in the form of this type, which dump_type has returned, but not the type
 * itself. A hash may also become a RDB_HASH, whose fields do not expire. */
void dump_value(const struct item *item, uint64_t time_ms, enum rdb_type type, struct buf *out);

/* Appends type, name and value for a file of this RDB version. Unlike DUMP, it also compresses
 * large strings. Returns false if the key's fields expire, and the version cannot represent
 * that. */
bool dump_key(const struct item *item, uint64_t time_ms, unsigned version, struct buf *out);

/* ---- for dump.c ---- */

enum { DUMP_ELEMENT_WORK = 50 }; /* for pause_point (base/pause.h) */

/* dump_stream.c: as dump_value. */
void dump_stream(const struct collection *collection, struct buf *out);

#endif

/*
 * What a server needs, beyond the features of Redis 7.0, to hold some data unchanged. A set of
 * needs is a mask of the values below, and of the type_bit of types that require a module. The
 * *abilities* of a replica, or of the target of an export, are the needs that it meets.
 */
#ifndef TYPES_DUMP_NEEDS_H
#define TYPES_DUMP_NEEDS_H

#include "store/values/value_kind.h"

enum need {
    NEED_FIELD_TTLS = 1 << 24,   /* Redis 7.4, Valkey 9 */
    NEED_PRODUCERS = 1 << 25,    /* Redis 8.6 */
    NEED_SERVER_ALIAS = 1 << 26, /* Valkey: a library calls `redis` by the name `server`. */
    NEED_DIGESTS = 1 << 27,      /* kvapp: only the digests of some producer ids are known. */
    NEED_INDEXES = 1 << 28,      /* kvapp: index_record.h */
    NEEDS_ALL = (1 << 29) - 1,
};

/* With this REPLCONF CAPA, `kvapp migrate` announces that it meets all needs. */
#define NEEDS_ALL_CAPABILITY "kvapp-12"

/* Followed by HOST:PORT, this names the record that declares the abilities of a Redis replica. */
#define NEEDS_RECORD_PREFIX "replica:"

uint32_t needs_of_item(const struct item *item, uint64_t time_ms);

/* Takes the text of a function library. */
uint32_t needs_of_library(struct slice text);

/* Returns the oldest RDB version of Redis that has room for data with these needs. */
unsigned needs_rdb_version(uint32_t needs);

/* Operators name abilities in a list with commas, such as "ReJSON,field-ttl". The first function
 * ignores unknown words. The second omits the needs that only kvapp meets. */
uint32_t needs_parse(struct slice words);
void needs_print(uint32_t needs, struct buf *out);

#endif

/*
 * Reads an RDB value, whatever its encoding, as a sequence of elements. Each element is a fixed
 * number of strings:
 *
 *     string        the value
 *     list, set     the element
 *     hash          field │ value │ when it expires, only for RDB_KIND_HASH_EXPIRING
 *     sorted set    member │ score, the 8 bytes of a double
 *     stream        one string, which begins with its kind (enum stream_part)
 *
 * Numbers in these strings are little-endian. Times are milliseconds since 1970; 0: never.
 */
#ifndef TYPES_RDB_VALUE_H
#define TYPES_RDB_VALUE_H

#include "store/values/value_types.h"
#include "types/rdb/format.h"
#include "types/rdb/input.h"

/* The type of a value as users see it, regardless of its encoding. */
enum rdb_kind {
    RDB_KIND_STRING,
    RDB_KIND_LIST,
    RDB_KIND_SET,
    RDB_KIND_SORTED_SET,
    RDB_KIND_HASH,
    RDB_KIND_HASH_EXPIRING, /* Some fields expire. */
    RDB_KIND_STREAM,
    RDB_KIND_MODULE,       /* of a module that kvapp lacks. Its elements are not returned. */
    RDB_KIND_FOREIGN,      /* The same for a type that kvapp does not have. */
    RDB_KIND_KNOWN_MODULE, /* plus the enum value_type of a row that has a module */
    RDB_KIND_JSON = RDB_KIND_KNOWN_MODULE + TYPE_JSON,
    RDB_KINDS = RDB_KIND_KNOWN_MODULE + VALUE_TYPES,
};

/*
 * The parts of a stream. Facts come after the entries; consumers belong to the group before them,
 * and pending entries to the consumer before them. The window and the messages of XADD IDMP are
 * last.
 *
 *     entry      'E' │ id │ names and values in turn, each with its size u32
 *     facts      'F' │ last id │ largest deleted id │ entries that were ever added u64
 *     group      'G' │ last delivered id │ entries read i64, -1: unknown │ name
 *     consumer   'C' │ seen u64 │ active u64 │ name
 *     pending    'P' │ id │ delivered u64 │ number of deliveries u64
 *     window     'W' │ seconds u64 │ messages u64 that are remembered, unless the default
 *     message    'M' │ id │ producer id, sized │ idempotent id
 *     id         milliseconds u64 │ sequence u64
 */
enum stream_part {
    STREAM_PART_ENTRY = 'E',
    STREAM_PART_FACTS = 'F',
    STREAM_PART_GROUP = 'G',
    STREAM_PART_CONSUMER = 'C',
    STREAM_PART_PENDING = 'P',
    STREAM_PART_WINDOW = 'W',
    STREAM_PART_MESSAGE = 'M',
};

/* The default and the limits of a stream's window, which XCFGSET sets. */
enum { WINDOW_DEFAULT = 100, WINDOW_SECONDS_MAX = 86400, WINDOW_COUNT_MAX = 10000 };

/* The caller embeds this struct. */
struct rdb_sink {
    /* Takes an element, whose strings are borrowed. Returns false if it wants no more. */
    bool (*take)(struct rdb_sink *sink, const struct slice *strings, size_t count);
};

/* Returns the kind of an RDB type. Records an error if the type is unknown. */
enum rdb_kind rdb_kind_of(struct rdb_input *input, uint8_t type);

/* The same, directly before the value. Reads a module's id, to find out whether kvapp has it. */
enum rdb_kind rdb_open_value(struct rdb_input *input, uint8_t type);

/* "string", "zset", as Redis's TYPE says it. */
const char *rdb_kind_name(enum rdb_kind kind);

/* Reads a value of this type. Returns false if the bytes are damaged, or the sink wants no more. */
bool rdb_read_value(struct rdb_input *input, uint8_t type, struct rdb_sink *sink);

/* ---- for value.c ---- */

/* stream.c: as rdb_read_value. */
bool rdb_read_stream(struct rdb_input *input, uint8_t type, struct rdb_sink *sink);

/* ---- foreign types ---- */

/* Types of newer versions of Redis and Valkey that kvapp does not have. They are only skipped. */

struct rdb_foreign {
    uint8_t type;
    bool is_valkey;
    const char *name; /* for users: "a Redis array" */
    void (*skip)(struct rdb_input *input);
};

/* Returns NULL if the type is not one of these. */
const struct rdb_foreign *rdb_foreign_of(const struct rdb_input *input, uint8_t type);

#endif

#include "types/rdb/value.h"

#include "base/double_bits.h"
#include "store/values/value_kind.h"
#include "types/rdb/module.h"
#include "types/rdb/packed.h"
#include "types/rdb/template.h"

#include <math.h>

/* How the elements of a type are packed. */
enum packing {
    PLAIN,        /* a count, then each string */
    PACKED,       /* one string with all elements */
    PACKED_LISTS, /* a count, then so many of them */
    TEMPLATE,     /* template.h */
};

static const struct type_row {
    bool is_known;
    enum rdb_kind kind;
    enum packing packing;
    enum packed_kind packed;
} types[RDB_TYPES] = {
    [RDB_STRING] = {true, RDB_KIND_STRING, PLAIN, 0},
    [RDB_LIST] = {true, RDB_KIND_LIST, PLAIN, 0},
    [RDB_SET] = {true, RDB_KIND_SET, PLAIN, 0},
    [RDB_SORTED_SET_TEXT] = {true, RDB_KIND_SORTED_SET, PLAIN, 0},
    [RDB_HASH] = {true, RDB_KIND_HASH, PLAIN, 0},
    [RDB_SORTED_SET] = {true, RDB_KIND_SORTED_SET, PLAIN, 0},
    [RDB_MODULE] = {true, RDB_KIND_MODULE, PLAIN, 0},
    [RDB_HASH_ZIPMAP] = {true, RDB_KIND_HASH, PACKED, PACKED_ZIPMAP},
    [RDB_LIST_ZIPLIST] = {true, RDB_KIND_LIST, PACKED, PACKED_ZIPLIST},
    [RDB_SET_INTSET] = {true, RDB_KIND_SET, PACKED, PACKED_INTEGERS},
    [RDB_SORTED_SET_ZIPLIST] = {true, RDB_KIND_SORTED_SET, PACKED, PACKED_ZIPLIST},
    [RDB_HASH_ZIPLIST] = {true, RDB_KIND_HASH, PACKED, PACKED_ZIPLIST},
    [RDB_LIST_ZIPLISTS] = {true, RDB_KIND_LIST, PACKED_LISTS, PACKED_ZIPLIST},
    [RDB_STREAM] = {true, RDB_KIND_STREAM, PLAIN, 0},
    [RDB_HASH_LISTPACK] = {true, RDB_KIND_HASH, PACKED, PACKED_LISTPACK},
    [RDB_SORTED_SET_LISTPACK] = {true, RDB_KIND_SORTED_SET, PACKED, PACKED_LISTPACK},
    [RDB_LIST_LISTPACKS] = {true, RDB_KIND_LIST, PACKED_LISTS, PACKED_LISTPACK},
    [RDB_STREAM_2] = {true, RDB_KIND_STREAM, PLAIN, 0},
    [RDB_SET_LISTPACK] = {true, RDB_KIND_SET, PACKED, PACKED_LISTPACK},
    [RDB_STREAM_3] = {true, RDB_KIND_STREAM, PLAIN, 0},
    [RDB_HASH_EXPIRING_EARLY] = {true, RDB_KIND_HASH_EXPIRING, PLAIN, 0},
    [RDB_HASH_LISTPACK_EXPIRING_EARLY] = {true, RDB_KIND_HASH_EXPIRING, PACKED, PACKED_LISTPACK},
    [RDB_HASH_EXPIRING] = {true, RDB_KIND_HASH_EXPIRING, PLAIN, 0},
    [RDB_HASH_LISTPACK_EXPIRING] = {true, RDB_KIND_HASH_EXPIRING, PACKED, PACKED_LISTPACK},
    [RDB_STREAM_4] = {true, RDB_KIND_STREAM, PLAIN, 0},
    [RDB_STREAM_5] = {true, RDB_KIND_STREAM, PLAIN, 0},
    [RDB_HASH_TEMPLATE_LISTPACK] = {true, RDB_KIND_HASH, TEMPLATE, 0},
    [RDB_HASH_SHARED_TEMPLATE_LISTPACK] = {true, RDB_KIND_HASH, TEMPLATE, 0},
    [RDB_HASH_TEMPLATE] = {true, RDB_KIND_HASH, TEMPLATE, 0},
    [RDB_HASH_SHARED_TEMPLATE] = {true, RDB_KIND_HASH, TEMPLATE, 0},
};

const char *rdb_kind_name(enum rdb_kind kind)
{
    static const char *const names[] = {"string", "list",   "set",    "zset",   "hash",
                                        "hash",   "stream", "module", "foreign"};
    return kind < RDB_KIND_KNOWN_MODULE ? names[kind]
                                        : value_type_name(kind - RDB_KIND_KNOWN_MODULE);
}

/* Returns the name of a type whose number is known but whose layout is not; otherwise NULL. */
static const char *rdb_unreadable_name(const struct rdb_input *input, uint8_t type)
{
    enum { BITMAP = 33, SET_LISTPACK_EXPIRING = 34, SET_EXPIRING = 35, RATE_LIMITER = 36 };
    switch (input->is_valkey ? 0 : type) {
    case BITMAP:
        return "a Redis 8.12 compressed bitmap";
    case SET_LISTPACK_EXPIRING:
    case SET_EXPIRING:
        return "a Redis 8.12 set with expiring members";
    case RATE_LIMITER:
        return "a Redis 8.12 rate limiter";
    default:
        return NULL;
    }
}

enum rdb_kind rdb_kind_of(struct rdb_input *input, uint8_t type)
{
    const bool is_only_redis = input->is_valkey && type > RDB_HASH_EXPIRING_EARLY;
    if (rdb_foreign_of(input, type) != NULL) {
        return RDB_KIND_FOREIGN;
    }
    const char *unreadable = rdb_unreadable_name(input, type);
    if (unreadable != NULL) {
        rdb_cure(input, "delete such keys on the source server, and save the file again");
        rdb_fail(input, "a value is %s, which kvapp can neither store nor skip", unreadable);
    } else if (type == RDB_MODULE_OLD) {
        rdb_cure(input,
                 "delete the keys of that module on the source server, and save the file again");
        rdb_fail(input, "a value has the module format of a Redis 4.0 prerelease, which only its "
                        "module can read");
    } else if (type >= RDB_TYPES || !types[type].is_known || is_only_redis) {
        rdb_cure(input,
                 "unless the file is damaged, a newer kvapp may be able to read it; or delete the "
                 "keys of new types on the source server, and save the file again");
        rdb_fail(input, "a value has type %u, which this version of kvapp does not support", type);
    }
    return input->has_error ? RDB_KIND_STRING : types[type].kind;
}

enum rdb_kind rdb_open_value(struct rdb_input *input, uint8_t type)
{
    const enum rdb_kind kind = rdb_kind_of(input, type);
    return kind == RDB_KIND_MODULE ? rdb_open_module_value(input) : kind;
}

/* ---- scores and expiries ---- */

/* The score of a member: NaN, which no sorted set has, is an error. */
static struct slice score_bytes(struct rdb_input *input, double score, uint8_t bytes[8])
{
    if (isnan(score)) {
        rdb_fail(input, "the score of a member is not a number");
    }
    put_u64(bytes, double_to_bits(score));
    return slice_of(bytes, 8);
}

static double read_score(struct rdb_input *input, uint8_t type)
{
    double score = 0;
    char text[255];
    if (type == RDB_SORTED_SET) {
        return double_from_bits(rdb_read_u64(input));
    }
    const uint8_t size = rdb_read_u8(input);
    if (size >= 253) {
        return size == 253 ? NAN : size == 254 ? INFINITY : -INFINITY;
    }
    rdb_read(input, text, size);
    if (!number_parse_double(slice_of(text, size), &score)) {
        rdb_fail(input, "the score of a member cannot be read");
    }
    return score;
}

/* Valkey stores -1 for a field that never expires. */
static uint64_t expiry_of(struct rdb_input *input, int64_t expires_ms)
{
    if (expires_ms < -1) {
        rdb_fail(input, "the expiry of a field cannot be read");
    }
    return expires_ms < 0 ? 0 : (uint64_t)expires_ms;
}

/* ---- strings one after the other ---- */

/* How many strings an element has in the bytes. */
static size_t width_of(enum rdb_kind kind)
{
    return kind == RDB_KIND_HASH_EXPIRING                         ? 3
           : kind == RDB_KIND_HASH || kind == RDB_KIND_SORTED_SET ? 2
                                                                  : 1;
}

/* What stands before the elements of a hash whose fields expire: when the first one does. */
static uint64_t read_first_expiry(struct rdb_input *input, uint8_t type)
{
    const bool has_first = type == RDB_HASH_EXPIRING || type == RDB_HASH_LISTPACK_EXPIRING;
    return has_first ? rdb_read_u64(input) : 0;
}

static bool read_plain(struct rdb_input *input, uint8_t type, struct rdb_sink *sink)
{
    const enum rdb_kind kind = types[type].kind;
    const uint64_t first_ms = read_first_expiry(input, type);
    uint64_t count = kind == RDB_KIND_STRING ? 1 : rdb_read_length(input);
    struct buf rooms[2] = {{0}, {0}};
    uint8_t bytes[8];
    bool goes_on = true;
    for (; count > 0 && goes_on && !input->has_error; count--) {
        struct slice strings[3];
        int64_t expires_ms = 0;
        if (kind == RDB_KIND_HASH_EXPIRING && !input->is_valkey) {
            const uint64_t behind = rdb_read_length(input);
            expires_ms = (int64_t)(behind == 0 || first_ms == 0 ? behind : first_ms + behind - 1);
        }
        strings[0] = rdb_read_string(input, &rooms[0]);
        if (kind == RDB_KIND_SORTED_SET) {
            strings[1] = score_bytes(input, read_score(input, type), bytes);
        } else if (kind == RDB_KIND_HASH || kind == RDB_KIND_HASH_EXPIRING) {
            strings[1] = rdb_read_string(input, &rooms[1]);
        }
        if (kind == RDB_KIND_HASH_EXPIRING) {
            expires_ms = input->is_valkey ? (int64_t)rdb_read_u64(input) : expires_ms;
            put_u64(bytes, expiry_of(input, expires_ms));
            strings[2] = slice_of(bytes, sizeof bytes);
        }
        goes_on = !input->has_error && sink->take(sink, strings, width_of(kind));
    }
    buf_done(&rooms[0]);
    buf_done(&rooms[1]);
    return goes_on && !input->has_error;
}

/* ---- packed strings ---- */

/* Gives all elements of a packed string to the sink. */
static bool take_packed(struct rdb_input *input, struct slice string, const struct type_row *row,
                        struct rdb_sink *sink)
{
    const size_t width = width_of(row->kind);
    struct packed packed;
    struct packed_element elements[3] = {0};
    packed_begin(&packed, row->packed, string);
    while (packed_next(&packed, &elements[0])) {
        struct slice strings[3] = {elements[0].bytes};
        uint8_t bytes[8];
        double score = 0;
        for (size_t i = 1; i < width; i++) {
            if (!packed_next(&packed, &elements[i])) {
                rdb_fail(input, "the elements of a %s are damaged", rdb_kind_name(row->kind));
                return false;
            }
            strings[i] = elements[i].bytes;
        }
        if (row->kind == RDB_KIND_SORTED_SET) {
            if (!number_parse_double(strings[1], &score)) {
                rdb_fail(input, "the score of a member cannot be read");
            }
            strings[1] = score_bytes(input, score, bytes);
        } else if (row->kind == RDB_KIND_HASH_EXPIRING) {
            put_u64(bytes, expiry_of(input, elements[2].is_number ? elements[2].number : -2));
            strings[2] = slice_of(bytes, sizeof bytes);
        }
        if (input->has_error || !sink->take(sink, strings, width)) {
            return false;
        }
    }
    if (packed.reader.failed) {
        rdb_fail(input, "the elements of a %s are damaged", rdb_kind_name(row->kind));
    }
    return !input->has_error;
}

static bool read_packed(struct rdb_input *input, uint8_t type, struct rdb_sink *sink)
{
    struct buf room = {0};
    (void)read_first_expiry(input, type);
    const struct slice string = rdb_read_packed(input, &room);
    const bool goes_on = !input->has_error && take_packed(input, string, &types[type], sink);
    buf_done(&room);
    return goes_on;
}

/* Reads a list that consists of several ones, or of single elements if these are large. */
static bool read_packed_lists(struct rdb_input *input, uint8_t type, struct rdb_sink *sink)
{
    enum { SINGLE = 1, SEVERAL = 2 };
    uint64_t count = rdb_read_length(input);
    struct buf room = {0};
    bool goes_on = true;
    for (; count > 0 && goes_on && !input->has_error; count--) {
        const uint64_t container = type == RDB_LIST_LISTPACKS ? rdb_read_length(input) : SEVERAL;
        if (container == SINGLE) {
            const struct slice element = rdb_read_string(input, &room);
            goes_on = !input->has_error && sink->take(sink, &element, 1);
        } else if (container == SEVERAL) {
            const struct slice string = rdb_read_packed(input, &room);
            goes_on = !input->has_error && take_packed(input, string, &types[type], sink);
        } else {
            rdb_fail(input, "a list node has an unknown encoding");
        }
    }
    buf_done(&room);
    return goes_on && !input->has_error;
}

/* ---- all ---- */

bool rdb_read_value(struct rdb_input *input, uint8_t type, struct rdb_sink *sink)
{
    const enum rdb_kind kind = rdb_kind_of(input, type);
    if (input->has_error) {
        return false;
    }
    if (kind == RDB_KIND_MODULE) {
        return rdb_read_module_value(input, sink);
    }
    if (kind == RDB_KIND_FOREIGN) {
        rdb_foreign_of(input, type)->skip(input);
        return !input->has_error;
    }
    if (kind == RDB_KIND_STREAM) {
        return rdb_read_stream(input, type, sink);
    }
    switch (types[type].packing) {
    case PLAIN:
        return read_plain(input, type, sink);
    case PACKED:
        return read_packed(input, type, sink);
    case TEMPLATE:
        return rdb_read_template_hash(input, type, sink);
    case PACKED_LISTS:
        break;
    }
    return read_packed_lists(input, type, sink);
}

/* ---- foreign types ---- */

/* count │ for each path: path │ count │ for each field: field │ value */
static void skip_path_hash(struct rdb_input *input)
{
    for (uint64_t paths = rdb_read_length(input); paths > 0 && !input->has_error; paths--) {
        rdb_skip_string(input);
        for (uint64_t fields = rdb_read_length(input); fields > 0 && !input->has_error; fields--) {
            rdb_skip_string(input);
            rdb_skip_string(input);
        }
    }
}

/* count │ for each member: member │ when it expires i64 */
static void skip_expiring_set(struct rdb_input *input)
{
    for (uint64_t count = rdb_read_length(input); count > 0 && !input->has_error; count--) {
        rdb_skip_string(input);
        (void)rdb_read_u64(input);
    }
}

/* count │ 0, or 1 and the index of the last insertion │ for each element: index │ tag │ value */
static void skip_array(struct rdb_input *input)
{
    enum { STRING = 0, INTEGER = 1, DOUBLE = 2, SHORT_STRING = 3 };
    uint64_t count = rdb_read_length(input);
    if (rdb_read_length(input) != 0) {
        (void)rdb_read_length(input);
    }
    for (; count > 0 && !input->has_error; count--) {
        (void)rdb_read_length(input);
        const uint64_t tag = rdb_read_length(input);
        if (tag == INTEGER || tag == DOUBLE) {
            (void)rdb_read_u64(input);
        } else if (tag == STRING || tag == SHORT_STRING) {
            rdb_skip_string(input);
        } else {
            rdb_fail(input, "the elements of an array are damaged");
        }
    }
}

const struct rdb_foreign *rdb_foreign_of(const struct rdb_input *input, uint8_t type)
{
    static const struct rdb_foreign rows[] = {
        {RDB_VALKEY_PATH_HASH, true, "a Valkey path hash", skip_path_hash},
        {RDB_VALKEY_SET_EXPIRING, true, "a Valkey set with expiring members", skip_expiring_set},
        {RDB_ARRAY, false, "a Redis array", skip_array},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (rows[i].type == type && rows[i].is_valkey == input->is_valkey) {
            return &rows[i];
        }
    }
    return NULL;
}

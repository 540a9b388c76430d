/*
 * The binary form of a JSON value. A container has its size in front, so a path can skip it.
 *
 *     null, false, true   tag
 *     integer             tag │ i16, i64 or u64: the first of these that can hold it
 *     double              tag │ its bits u64
 *     compact number      16 + 4 * decimals + size - 1 │ digits, signed, in 1 to 4 bytes
 *     short string        0x80 + size │ bytes       if it has no character that needs an escape
 *     string              tag │ size u32 │ bytes
 *     array               tag │ size u32 │ values
 *     object              tag │ size u32 │ { name, as a string │ value }
 *     large container     tag │ id u64              its children are in a tree: document.h
 *
 * A compact number without decimals is an integer. Any other is the double that is nearest to
 * digits / 10^decimals.
 *
 * Strings are UTF-8, and names are unique within their object. A value is referred to by the
 * address of its tag. Snapshots contain this format.
 */
#ifndef TYPES_JSON_PACKED_H
#define TYPES_JSON_PACKED_H

#include "base/bytes.h"
#include "base/limits.h"

enum packed_tag {
    PACKED_NULL,
    PACKED_FALSE,
    PACKED_TRUE,
    PACKED_I16,
    PACKED_I64,
    PACKED_U64,
    PACKED_DOUBLE,
    PACKED_LARGE_ARRAY,
    PACKED_LARGE_OBJECT,
    PACKED_ARRAY,
    PACKED_OBJECT,
    PACKED_STRING,
    PACKED_CHUNKED_ARRAY, /* a large array: chunks.h */
    PACKED_LINK,          /* not a value: chunks.h */
    PACKED_COMPACT_INTEGER = 16,
    PACKED_COMPACT_DOUBLE = 20,
    PACKED_SHORT = 0x80,
};

enum {
    PACKED_HEADER_SIZE = 5, /* a tag and a size */
    PACKED_LARGE_SIZE = 9,
    PACKED_LINK_SIZE = 17,
    PACKED_DECIMALS_MAX = 22,
    PACKED_DEPTH_MAX = 127, /* containers that enclose each other */
    PACKED_NAME_SIZE_MAX = VALUE_SIZE_MAX,
    PACKED_STRING_SIZE_MAX = MEMBER_SIZE_MAX,
    /* A document stores the children of a larger container separately. */
    PACKED_CONTAINER_SIZE_MAX = LIMIT(32 * 1024, 128),
};

/* The types as JSON.TYPE distinguishes them. */
enum packed_type { IS_NULL, IS_BOOLEAN, IS_INTEGER, IS_DOUBLE, IS_STRING, IS_ARRAY, IS_OBJECT };

/* Holds every integer from -2^63 to 2^64 - 1, and their sums. */
typedef __int128 packed_integer;

static inline size_t packed_size(const uint8_t *value)
{
    /* 0: the size follows the tag. */
    static const uint8_t sizes[PACKED_COMPACT_INTEGER] = {1, 1, 1, 3, 9, 9, 9,
                                                          9, 9, 0, 0, 0, 9, PACKED_LINK_SIZE};
    return *value >= PACKED_SHORT             ? 1 + (size_t)(*value - PACKED_SHORT)
           : *value >= PACKED_COMPACT_INTEGER ? 2 + (size_t)(*value % 4)
           : sizes[*value] == 0               ? PACKED_HEADER_SIZE + (size_t)get_u32(value + 1)
                                              : sizes[*value];
}

static inline struct slice packed_bytes(const uint8_t *value)
{
    return slice_of(value, packed_size(value));
}

static inline enum packed_type packed_type(const uint8_t *value)
{
    static const uint8_t types[PACKED_COMPACT_INTEGER] = {
        IS_NULL,  IS_BOOLEAN, IS_BOOLEAN, IS_INTEGER, IS_INTEGER, IS_INTEGER, IS_DOUBLE,
        IS_ARRAY, IS_OBJECT,  IS_ARRAY,   IS_OBJECT,  IS_STRING,  IS_ARRAY};
    return *value >= PACKED_SHORT             ? IS_STRING
           : *value >= PACKED_COMPACT_DOUBLE  ? IS_DOUBLE
           : *value >= PACKED_COMPACT_INTEGER ? IS_INTEGER
                                              : (enum packed_type)types[*value];
}

static inline bool packed_is_container(const uint8_t *value)
{
    return (*value >= PACKED_LARGE_ARRAY && *value <= PACKED_OBJECT) ||
           *value == PACKED_CHUNKED_ARRAY;
}

static inline bool packed_is_large(const uint8_t *value)
{
    return *value == PACKED_LARGE_ARRAY || *value == PACKED_LARGE_OBJECT ||
           *value == PACKED_CHUNKED_ARRAY;
}

/* Whether it is an empty container. A large one never is. */
static inline bool packed_is_empty(const uint8_t *value)
{
    return (*value == PACKED_ARRAY || *value == PACKED_OBJECT) && get_u32(value + 1) == 0;
}

static inline bool packed_is_number(const uint8_t *value)
{
    return packed_type(value) == IS_INTEGER || packed_type(value) == IS_DOUBLE;
}

/* Whether it is an integer that fits an int64_t. */
static inline bool packed_is_i64(const uint8_t *value)
{
    return packed_type(value) == IS_INTEGER && *value != PACKED_U64;
}

/* Returns the text of a string, or the children of a container that is not large. */
static inline struct slice packed_content(const uint8_t *value)
{
    return *value >= PACKED_SHORT ? slice_of(value + 1, (size_t)(*value - PACKED_SHORT))
                                  : slice_of(value + PACKED_HEADER_SIZE, get_u32(value + 1));
}

static inline int64_t packed_digits(const uint8_t *compact)
{
    const size_t size = 1 + (size_t)(*compact % 4);
    int64_t digits = compact[size] - (compact[size] > INT8_MAX ? 256 : 0);
    for (size_t i = size - 1; i > 0; i--) {
        digits = digits * 256 + compact[i];
    }
    return digits;
}

static inline packed_integer packed_integer_of(const uint8_t *integer)
{
    return *integer >= PACKED_COMPACT_INTEGER ? (packed_integer)packed_digits(integer)
           : *integer == PACKED_I16           ? (packed_integer)(int16_t)get_u16(integer + 1)
           : *integer == PACKED_I64           ? (packed_integer)(int64_t)get_u64(integer + 1)
                                              : (packed_integer)get_u64(integer + 1);
}

/* Returns the address after `count` consecutive values. */
static inline const uint8_t *packed_skip(const uint8_t *value, uint64_t count)
{
    for (; count > 0; count--) {
        value += packed_size(value);
    }
    return value;
}

/* Takes any number, and rounds an integer if necessary. */
double packed_double_of(const uint8_t *number);

/* Compares two numbers exactly. Returns <0, 0 or >0. */
int packed_compare_numbers(const uint8_t *a, const uint8_t *b);

static inline bool packed_needs_escape(uint8_t byte)
{
    return byte < ' ' || byte == '"' || byte == '\\';
}

/* ---- writing ---- */

static inline void packed_put_compact(struct buf *out, int32_t digits, int decimals)
{
    const int32_t magnitude = digits < 0 ? ~digits : digits;
    const int size = 1 + (magnitude >= 1 << 7) + (magnitude >= 1 << 15) + (magnitude >= 1 << 23);
    uint8_t *at = buf_extend(out, 1 + sizeof digits);
    *at = (uint8_t)(PACKED_COMPACT_INTEGER + 4 * decimals + size - 1);
    put_u32(at + 1, (uint32_t)digits);
    out->size -= sizeof digits - (size_t)size;
}

/* With `is_compact`, this function and the next one append a compact number if it is exact. */
static inline void packed_put_integer(struct buf *out, packed_integer integer, bool is_compact)
{
    if (is_compact && integer >= INT32_MIN && integer <= INT32_MAX) {
        packed_put_compact(out, (int32_t)integer, 0);
    } else if (integer >= INT16_MIN && integer <= INT16_MAX) {
        uint8_t *at = buf_extend(out, 3);
        *at = PACKED_I16;
        put_u16(at + 1, (uint16_t)integer);
    } else {
        buf_put_u8(out, integer > INT64_MAX ? PACKED_U64 : PACKED_I64);
        buf_put_u64(out, (uint64_t)integer);
    }
}

void packed_put_double(struct buf *out, double number, bool is_compact);

/* Appends the string that consists of both parts. */
void packed_put_string(struct buf *out, struct slice first, struct slice second);

/* Begins a container, and returns its offset for packed_end. */
static inline size_t packed_begin(struct buf *out, enum packed_type type)
{
    *buf_extend(out, PACKED_HEADER_SIZE) = type == IS_ARRAY ? PACKED_ARRAY : PACKED_OBJECT;
    return out->size - PACKED_HEADER_SIZE;
}

static inline void packed_end(struct buf *out, size_t offset)
{
    put_u32(out->data + offset + 1, (uint32_t)(out->size - offset - PACKED_HEADER_SIZE));
}

/* Appends bytes of any size, with pause points. */
void packed_append(struct buf *out, struct slice bytes);

/* ---- checking ---- */

/* Returns the size of the value with which untrusted bytes begin, or 0 if they are damaged, contain
 * a large container, or have more than `depth_max` levels. */
size_t packed_check(struct slice bytes, size_t depth_max);

/* The names of the types of JSON values, as JSON.TYPE returns them. */

static inline const char *packed_type_name(const uint8_t *value)
{
    static const char *const names[] = {
        [IS_NULL] = "null",     [IS_BOOLEAN] = "boolean", [IS_INTEGER] = "integer",
        [IS_DOUBLE] = "number", [IS_STRING] = "string",   [IS_ARRAY] = "array",
        [IS_OBJECT] = "object",
    };
    return names[packed_type(value)];
}

#endif

/*
 * What a call returns: a value that is independent of the client's protocol. Each protocol renders
 * it once, for all commands. The reply to a CALL has one such value as its data:
 *
 *     kind u8 │ NULL, NULL_ARRAY, OK: nothing │ INTEGER: i64
 *             │ BYTES, ERROR, STATUS, LOAN: size u32, bytes
 *             │ DOUBLE, COORDINATE: u64, its bits │ ARRAY, SET: count u32, then that many values
 *             │ MAP, PAIRS: count u32, then twice as many values
 *             │ TABLE: count u32, then that many ROWs │ ROW: two values │ BOOLEAN: u8
 *             │ LONG_BYTES: size u32, then CHUNKs like BYTES, of which only the last is empty
 */
#ifndef STORE_ENCODING_REPLY_VALUE_H
#define STORE_ENCODING_REPLY_VALUE_H

#include "base/bytes.h"
#include "base/double_bits.h"
#include "store/encoding/command.h"

enum reply_value_kind {
    VALUE_NULL = 0,
    VALUE_INTEGER = 1,
    VALUE_BYTES = 2,
    VALUE_OK = 3,         /* Success, without a result. */
    VALUE_ERROR = 4,      /* The command was rejected. The text begins with an error code. */
    VALUE_NULL_ARRAY = 5, /* null where the command otherwise returns an array */
    VALUE_DOUBLE = 6,
    VALUE_ARRAY = 7,
    VALUE_SET = 8,
    VALUE_MAP = 9,     /* alternating keys and values */
    VALUE_PAIRS = 10,  /* the same; in RESP3, an array of arrays with two values each */
    VALUE_STATUS = 11, /* a status word, like OK */
    VALUE_TABLE = 12,  /* keys with values that may contain others; in RESP2, an array of arrays */
    VALUE_ROW = 13,    /* a key and its value */
    VALUE_COORDINATE = 14, /* a double as text with up to 17 digits after the decimal point */
    VALUE_LOAN = 15,       /* stands for the bytes of a large element: store/large_values/loans.h */
    VALUE_BOOLEAN = 16,    /* in RESP2, the integer 0 or 1 */
    VALUE_LONG_BYTES = 17, /* a string that is sent in chunks; only in a streamed reply */
    VALUE_CHUNK = 18,
    VALUE_KINDS,
};

/* The encoded size of an integer, which is larger than that of a null. call_execute checks that the
 * reply has room for it, so commands need not check this for a null or an integer. */
enum { VALUE_SIZE_SMALL = 9 };

struct reply_value {
    enum reply_value_kind kind;
    int64_t integer; /* of an INTEGER or BOOLEAN; the count of an ARRAY, SET, MAP, PAIRS or TABLE */
    double number;   /* of a DOUBLE or COORDINATE */
    struct slice bytes; /* borrowed */
};

static inline void reply_put_null(struct buf *out)
{
    buf_put_u8(out, VALUE_NULL);
}

static inline void reply_put_integer(struct buf *out, int64_t integer)
{
    buf_put_u8(out, VALUE_INTEGER);
    buf_put_u64(out, (uint64_t)integer);
}

static inline void reply_put_boolean(struct buf *out, bool value)
{
    buf_put_u8(out, VALUE_BOOLEAN);
    buf_put_u8(out, value);
}

static inline void reply_put_ok(struct buf *out)
{
    buf_put_u8(out, VALUE_OK);
}

static inline void reply_put_status(struct buf *out, const char *word)
{
    buf_put_u8(out, VALUE_STATUS);
    buf_put_sized(out, slice_of_string(word));
}

static inline void reply_put_error(struct buf *out, const char *text)
{
    buf_put_u8(out, VALUE_ERROR);
    buf_put_sized(out, slice_of_string(text));
}

static inline void reply_put_bytes(struct buf *out, struct slice bytes)
{
    buf_put_u8(out, VALUE_BYTES);
    buf_put_sized(out, bytes);
}

static inline void reply_put_null_array(struct buf *out)
{
    buf_put_u8(out, VALUE_NULL_ARRAY);
}

static inline void reply_put_number(struct buf *out, enum reply_value_kind kind, double number)
{
    buf_put_u8(out, (uint8_t)kind);
    buf_put_u64(out, double_to_bits(number));
}

static inline void reply_put_double(struct buf *out, double number)
{
    reply_put_number(out, VALUE_DOUBLE, number);
}

static inline void reply_put_coordinate(struct buf *out, double number)
{
    reply_put_number(out, VALUE_COORDINATE, number);
}

/* Begins an ARRAY, SET, MAP, PAIRS or TABLE; its values follow. Returns where the count is, for a
 * command that fills it in later (reply_set_count). */
static inline size_t reply_put_many(struct buf *out, enum reply_value_kind kind, size_t count)
{
    buf_put_u8(out, (uint8_t)kind);
    buf_put_u32(out, (uint32_t)count);
    return out->size - 4;
}

static inline void reply_set_count(struct buf *out, size_t at, size_t count)
{
    put_u32(out->data + at, (uint32_t)count);
}

/* Puts a value; for an ARRAY, SET, MAP or PAIRS, only its header. Does not write the payload of a
 * DOUBLE, COORDINATE, TABLE or LOAN. */
static inline void reply_put_value(struct buf *out, const struct reply_value *value)
{
    buf_put_u8(out, (uint8_t)value->kind);
    if (value->kind == VALUE_INTEGER) {
        buf_put_u64(out, (uint64_t)value->integer);
    } else if (value->kind == VALUE_BOOLEAN) {
        buf_put_u8(out, (uint8_t)value->integer);
    } else if (value->kind == VALUE_BYTES || value->kind == VALUE_STATUS ||
               value->kind == VALUE_ERROR) {
        buf_put_sized(out, value->bytes);
    } else if (value->kind >= VALUE_ARRAY && value->kind <= VALUE_PAIRS) {
        buf_put_u32(out, (uint32_t)value->integer);
    }
}

/* Begins a row of a TABLE; its two values follow. */
static inline void reply_put_row(struct buf *out)
{
    buf_put_u8(out, VALUE_ROW);
}

/* Reads the next value. The children of an ARRAY, SET, MAP, PAIRS, TABLE or ROW follow it. Returns
 * false if the bytes are malformed. */
static inline bool reply_value_next(struct reader *reader, struct reply_value *ret_result)
{
    struct reply_value result = {.kind = (enum reply_value_kind)reader_u8(reader)};
    if (result.kind == VALUE_INTEGER) {
        result.integer = (int64_t)reader_u64(reader);
    } else if (result.kind == VALUE_BYTES || result.kind == VALUE_ERROR ||
               result.kind == VALUE_STATUS || result.kind == VALUE_LOAN ||
               result.kind == VALUE_CHUNK) {
        result.bytes = reader_sized(reader);
    } else if (result.kind == VALUE_DOUBLE || result.kind == VALUE_COORDINATE) {
        result.number = double_from_bits(reader_u64(reader));
    } else if ((result.kind >= VALUE_ARRAY && result.kind <= VALUE_PAIRS) ||
               result.kind == VALUE_TABLE || result.kind == VALUE_LONG_BYTES) {
        result.integer = reader_u32(reader);
    } else if (result.kind == VALUE_BOOLEAN) {
        result.integer = reader_u8(reader);
    }
    *ret_result = result;
    return !reader->failed && (unsigned)result.kind < VALUE_KINDS;
}

/* Whether a call has replied with an error, such as WRONGTYPE. */
static inline bool reply_is_error(const struct reply *reply)
{
    return reply->status == 0 && reply->data.size > 0 && reply->data.data[0] == VALUE_ERROR;
}

/* Whether a call has succeeded with a null, like a blocking command that found nothing. */
static inline bool reply_is_null(const struct reply *reply)
{
    return reply->status == 0 && reply->data.size == 1 &&
           (reply->data.data[0] == VALUE_NULL || reply->data.data[0] == VALUE_NULL_ARRAY);
}

#endif

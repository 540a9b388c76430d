/*
 * Appends replies in Redis's protocol, RESP. Each function appends one value.
 */
#ifndef REDIS_RESP_RESP_WRITE_H
#define REDIS_RESP_RESP_WRITE_H

#include "base/bytes.h"

/* The connection's protocol version, 2 or 3, changes the form of some values. Comments say how;
 * other values are the same in both. */
struct resp_writer {
    struct buf *out;
    unsigned version;
    bool is_redis_8; /* redis-compatibility is 8.4: doubles have the fewest digits, for example. */
};

/* Replaces CR and LF in the text by spaces, as resp_error does. */
void resp_status(const struct resp_writer *writer, const char *text); /* "OK" */
void resp_status_of(const struct resp_writer *writer, struct slice text);

/* The text starts with the kind of error: "ERR no such key". CR and LF at its end are left out. */
void resp_error(const struct resp_writer *writer, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends an error and evaluates to `result`. It is a macro for the same reason as EXPLAINED. */
#define WITH_ERROR(result, writer, ...) (resp_error(writer, __VA_ARGS__), (result))
/* Returns the size of an error's text without CR and LF at its end. */
size_t resp_error_size(struct slice text);

void resp_integer(const struct resp_writer *writer, int64_t value);
void resp_double(const struct resp_writer *writer, double value);     /* RESP2: a bulk string */
void resp_coordinate(const struct resp_writer *writer, double value); /* VALUE_COORDINATE */
void resp_bulk(const struct resp_writer *writer, struct slice bytes);
void resp_bulk_string(const struct resp_writer *writer, const char *string);
void resp_verbatim(const struct resp_writer *writer, struct slice text); /* RESP2: a bulk string */
/* The same with another format than "txt": three letters, or spaces in place of those missing. */
void resp_verbatim_of(const struct resp_writer *writer, const char *format, struct slice text);
/* CR and LF become spaces. RESP2: a bulk string. */
void resp_big_number(const struct resp_writer *writer, struct slice digits);
void resp_boolean(const struct resp_writer *writer, bool value); /* RESP2: 1 or 0 */
void resp_null(const struct resp_writer *writer);                /* RESP2: a null bulk string */
void resp_null_array(const struct resp_writer *writer);          /* RESP3: null */

/* These append only the header. The caller appends `count` elements, or `count` pairs for a map. */
void resp_array(const struct resp_writer *writer, size_t count);
void resp_map(const struct resp_writer *writer, size_t count);  /* RESP2: a flat array */
void resp_set(const struct resp_writer *writer, size_t count);  /* RESP2: an array */
void resp_push(const struct resp_writer *writer, size_t count); /* RESP2: an array */

/* These append one pair of a map. */
void resp_field(const struct resp_writer *writer, const char *name, struct slice bytes);
void resp_field_string(const struct resp_writer *writer, const char *name, const char *string);
void resp_field_integer(const struct resp_writer *writer, const char *name, int64_t value);

#endif

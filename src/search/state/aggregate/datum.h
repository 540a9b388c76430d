/*
 * A datum is a value in an expression or in a row. It borrows its bytes. Lists, group keys and
 * stored rows are sequences of encoded data:
 *
 *     kind u8 │ NUMBER: its bits u64 │ STRING, LIST: size u32, bytes │ [size u32, `shown`]
 *
 * A number with a rest always has `shown`, and the rest is parsed from it. So a coordinator of
 * version 0.8 can read it too.
 */
#ifndef SEARCH_STATE_AGGREGATE_DATUM_H
#define SEARCH_STATE_AGGREGATE_DATUM_H

#include "search/state/error.h"
#include "search/state/exact_number.h"

enum { DATUM_SHOWN_DIGITS = 12 };

enum datum_kind {
    DATUM_ABSENT, /* The document lacks the field, and a reply omits it. */
    DATUM_NULL,
    DATUM_NUMBER,
    DATUM_STRING,
    DATUM_LIST, /* It never contains another list. */
};

struct datum {
    enum datum_kind kind;
    int32_t rest; /* With `number`, it forms an exact_number. If it is unknown, `shown` is set. */
    double number;
    struct slice bytes;
    /* Unless empty, a reply has this text instead. Dialect 3 computes with the first match of a
     * JSON path, but returns all matches. */
    struct slice shown;
};

static inline struct datum datum_null(void)
{
    return (struct datum){.kind = DATUM_NULL};
}

static inline struct datum datum_number(double number)
{
    return (struct datum){.kind = DATUM_NUMBER, .number = number};
}

/* The rest must be known. */
static inline struct datum datum_exact(struct exact_number number)
{
    return (struct datum){.kind = DATUM_NUMBER, .rest = number.rest, .number = number.nearest};
}

/* Returns the number of a text that was parsed as `nearest`. It may borrow the text. */
struct datum datum_parsed(struct slice text, double nearest);

static inline struct exact_number exact_of_datum(const struct datum *number)
{
    return (struct exact_number){number->number, number->rest};
}

static inline struct datum datum_string(struct slice bytes)
{
    return (struct datum){.kind = DATUM_STRING, .bytes = bytes};
}

static inline struct datum datum_list(struct slice encoded)
{
    return (struct datum){.kind = DATUM_LIST, .bytes = encoded};
}

static inline bool datum_has_value(const struct datum *datum)
{
    return datum->kind > DATUM_NULL;
}

bool datum_is_true(const struct datum *datum);

/* Accepts a number, or a string that spells one. */
bool datum_to_number(const struct datum *datum, double *ret_number);

/* The same in place, and without rounding. */
bool datum_make_number(struct datum *datum);

/* Fails if the datum is a number that cannot be told from its neighbors. */
static inline bool datum_check_digits(const struct datum *datum, struct search_error *error)
{
    return datum->rest != REST_UNKNOWN || search_fail(error, TOO_MANY_DIGITS_ERROR, datum->number);
}

/* Returns a string, or a number formatted in `room`. Other kinds have an empty text. */
struct slice datum_text(const struct datum *datum, char room[DOUBLE_TEXT_SIZE_MAX]);

/* A total order: by kind, and then by value. NaN follows all other numbers, and lists are ordered
 * by their first elements. Returns <0, 0 or >0. */
int datum_compare(const struct datum *a, const struct datum *b);

size_t datum_encoded_size(const struct datum *datum);

/* Returns the end of what it has written. Equal numbers have equal encodings. May pause. */
uint8_t *datum_encode(const struct datum *datum, uint8_t *out);
struct datum datum_decode(struct reader *reader);

/* The same for bytes from another server. Returns false if they are malformed. May pause. */
bool datum_read(struct reader *reader, struct datum *ret_datum);

/* Copies any number of bytes with pause points, and returns the end of the copy. */
uint8_t *datum_copy_bytes(uint8_t *out, struct slice bytes);

#endif

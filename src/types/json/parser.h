/*
 * Parses JSON text (RFC 8259) into the packed form, without recursion and with pause points.
 *
 * Integers from -2^63 to 2^64 - 1 are exact, and any other number becomes the nearest double. If an
 * object repeats a name, the member keeps its first position and gets the last value.
 */
#ifndef TYPES_JSON_PARSER_H
#define TYPES_JSON_PARSER_H

#include "types/json/packed.h"

struct parsing {
    /* ---- limits, which the caller may set; 0: none ---- */
    uint64_t memory_max; /* for the output and for the parser's own use */
    double element_max;  /* The numbers in arrays become doubles of at most this magnitude. */
    bool keeps_integers; /* An integer that would be rounded is an error. */

    bool is_compact; /* for a document with that layout: document.h */

    /* ---- results ---- */
    size_t depth;           /* levels of containers */
    uint64_t overhead;      /* bytes that a document needs besides the packed ones */
    uint64_t memory_wanted; /* not 0: the parser has stopped at `memory_max` */
    const char *error;      /* otherwise, why it has failed */
    size_t error_at;        /* offset in the text */
};

/* Appends the value. If it returns false, it may have appended a part. */
bool parse_json(struct slice text, struct parsing *parsing, struct buf *out);

/* Appends the error with its line and column. */
void parsing_explain(const struct parsing *parsing, struct slice text, struct buf *out);

/* Parses the string, number, true, false or null with which the text begins, as a path has them: a
 * string may be in single quotes, and may contain control characters. Returns the number of bytes
 * that it has read, or 0 after an error. */
size_t parse_json_scalar(struct slice text, struct parsing *parsing, struct buf *out);

#endif

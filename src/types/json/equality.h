/*
 * Whether two JSON values are equal. The order of members never counts, nor does the way in which a
 * value is stored.
 *
 * json_effects.c asks another question: whether a write has left a value's text unchanged.
 */
#ifndef TYPES_JSON_EQUALITY_H
#define TYPES_JSON_EQUALITY_H

#include "base/bytes.h"
#include "types/json/document.h"

struct equality {
    struct document *a; /* has the large containers of the first value */
    struct document *b;
    /* 1 differs from 1.0, and 0.0 from -0.0, as they do for a client that reads them. */
    bool is_exact;
    /* NULL, or is called before each pair of values is compared. If it returns false, the pair
     * counts as different. */
    bool (*on_pair)(struct equality *equality, const uint8_t *a, const uint8_t *b);
};

bool equality_holds(struct equality *equality, const uint8_t *a, const uint8_t *b);

/* ---- texts ---- */

/* Compares JSON texts for `migrate --verify`. The order of members is ignored, because Redis
 * changes it when it deletes one. */

/* Hashes the content, with every bit of its numbers. A number with more digits than a double needs
 * differs from the nearest double, because Valkey keeps those digits. */
uint64_t document_fingerprint(struct slice text);

/* Whether the text has such a number, other than a 64-bit integer, so that kvapp rounds it. */
bool document_loses_digits(struct slice text);

#endif

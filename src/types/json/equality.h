/*
 * Whether two JSON values are equal. The order of members never counts, nor does the way in which a
 * value is stored.
 *
 * json_effects.c asks another question: whether a write has left a value's text unchanged.
 */
#ifndef TYPES_JSON_EQUALITY_H
#define TYPES_JSON_EQUALITY_H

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

#endif

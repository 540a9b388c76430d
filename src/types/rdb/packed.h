/*
 * Reads the elements that Redis has packed into one string: ziplists, listpacks, sets of integers,
 * and the zipmaps of Redis 2.4 and earlier. Numbers are returned as texts.
 */
#ifndef TYPES_RDB_PACKED_H
#define TYPES_RDB_PACKED_H

#include "base/number.h"

enum packed_kind { PACKED_ZIPLIST, PACKED_LISTPACK, PACKED_INTEGERS, PACKED_ZIPMAP };

struct packed {
    enum packed_kind kind;
    struct reader reader; /* `failed`: the string is damaged */
    uint32_t width;       /* of a set of integers: bytes of each */
    uint32_t left;        /* the same: those that are left */
    bool is_value;        /* of a zipmap: the next string is a value */
};

/* A string, or a number in the form of a text. */
struct packed_element {
    struct slice bytes; /* in the packed string or in `text`; so do not copy the struct */
    bool is_number;
    int64_t number;
    char text[INTEGER_TEXT_SIZE_MAX];
};

void packed_begin(struct packed *packed, enum packed_kind kind, struct slice bytes);

/* Returns the next element. Returns false after the last one, or if the string is damaged. */
bool packed_next(struct packed *packed, struct packed_element *ret_element);

/* Returns the size of the back-length field that follows a listpack element of `size` bytes. */
size_t listpack_backward_size(size_t size);

#endif

/*
 * Finds where RESP2 and RESP3 values end, without decoding or keeping them. The bytes may arrive in
 * chunks of any size. They are those of a kvapp server, so nothing is validated.
 */
#ifndef REDIS_RESP_RESP_SCAN_H
#define REDIS_RESP_RESP_SCAN_H

#include "base/bytes.h"

/* A zeroed scanner is between two values. */
struct resp_scanner {
    uint64_t missing; /* values and elements that have not ended */
    uint64_t skipped; /* bytes of a string that are still to come, with its CR LF */
    uint64_t number;  /* in the line so far */
    uint8_t type;     /* of the line that has begun; 0: none has */
    bool is_null;
};

static inline bool resp_scanner_is_idle(const struct resp_scanner *scanner)
{
    return scanner->missing == 0;
}

/* Returns how many of the bytes belong to the current value, or to the next one if the scanner is
 * idle. It is idle afterwards if that value has ended. */
size_t resp_scan(struct resp_scanner *scanner, struct slice bytes);

/* Removes the first value from `bytes`, and returns it. */
struct slice resp_take_value(struct slice *bytes);

/* Returns the elements of an array or set, and their number. Any other value has none. */
struct slice resp_elements(struct slice value, uint64_t *ret_count);

#endif

/* Counts the bits that are set in many bytes. */
#ifndef TYPES_BITMAP_POPCOUNT_H
#define TYPES_BITMAP_POPCOUNT_H

#include "base/bytes.h"

uint64_t popcount_bytes(struct slice bytes);

#endif

/* Reads the CBOR (RFC 8949) in which Redis 8.8 and later store documents in RDB files. */
#ifndef TYPES_JSON_CBOR_H
#define TYPES_JSON_CBOR_H

#include "base/bytes.h"

/* Appends the value as JSON text. Floats of every width are printed as the doubles that they equal.
 * Returns false and appends nothing if the bytes are damaged, have no equivalent in JSON, nest more
 * than 127 levels, or need more than `size_max` bytes of text. May pause (base/pause.h). */
bool cbor_to_json(struct slice cbor, size_t size_max, struct buf *text);

#endif

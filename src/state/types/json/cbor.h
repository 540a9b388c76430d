/* Reads the CBOR (RFC 8949) in which Redis 8.8 and later store documents in RDB files. */
#ifndef STATE_TYPES_JSON_CBOR_H
#define STATE_TYPES_JSON_CBOR_H

#include "base/bytes.h"

/* Appends the value as JSON text. Returns false if the bytes are damaged, have no equivalent in
 * JSON, or the text would exceed `size_max`. May pause (base/pause.h). */
bool cbor_to_json(struct slice cbor, size_t size_max, struct buf *text);

#endif

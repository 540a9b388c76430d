/* Bytes as base64 (RFC 4648), with padding. */
#ifndef BASE_BASE64_H
#define BASE_BASE64_H

#include "base/bytes.h"

void base64_encode(struct slice bytes, struct buf *out);

/* Appends the decoded bytes. Returns false, and appends nothing, if the text is not valid
 * base64. */
bool base64_decode(struct slice text, struct buf *out);

#endif

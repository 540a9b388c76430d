/* Converts a RESP3 reply into the result of a call (commands/reply_value.h), as it arrives. Pure.
 */
#ifndef CLIENT_LINKS_RESP_REPLY_H
#define CLIENT_LINKS_RESP_REPLY_H

#include "base/bytes.h"

/*
 * Converts the complete values at the start of `in`, and removes them. `missing` counts the values
 * that the reply still lacks; it begins at 1. Returns 0 when the reply is complete,
 * KV_ERR_INCOMPLETE or KV_ERR_MALFORMED.
 */
int resp_reply_convert(struct buf *in, uint64_t *missing, struct buf *result);

#endif

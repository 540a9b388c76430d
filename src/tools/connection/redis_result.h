/* Converts a RESP3 reply, as it arrives, into a call's result (store/encoding/reply_value.h). It
 * does no I/O. */
#ifndef TOOLS_CONNECTION_REDIS_RESULT_H
#define TOOLS_CONNECTION_REDIS_RESULT_H

#include "base/bytes.h"

/*
 * Converts the complete values at the start of `in`, and removes them. `missing` counts the values
 * that the reply still lacks; it starts at 1. Returns 0 when the reply is complete,
 * KV_ERR_INCOMPLETE or KV_ERR_MALFORMED.
 */
int redis_result_convert(struct buf *in, uint64_t *missing, struct buf *result);

#endif

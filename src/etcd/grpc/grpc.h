/*
 * What gRPC adds to HTTP/2. It has no sockets and no state, so tests and the fuzzer give it bytes
 * directly. The body of a request or response is a sequence of messages:
 *
 *     u8: 1 if compressed │ u32, big-endian: size │ the message
 */
#ifndef ETCD_GRPC_GRPC_H
#define ETCD_GRPC_GRPC_H

#include "base/bytes.h"

enum { GRPC_PREFIX_SIZE = 5 };

enum grpc_found {
    GRPC_FOUND_MESSAGE,
    GRPC_FOUND_PART,
    GRPC_FOUND_COMPRESSED,
    GRPC_FOUND_TOO_LARGE,
    GRPC_FOUND_MALFORMED,
};

/* Parses the message at the start of a body. The message, compressed or not, is borrowed, and
 * occupies GRPC_PREFIX_SIZE bytes plus its size. For a message that is too large, only the size is
 * returned. */
enum grpc_found grpc_find_message(struct slice body, size_t size_max, struct slice *ret_message);

/* Writes what precedes a message of this size. */
void grpc_write_prefix(uint8_t prefix[GRPC_PREFIX_SIZE], bool is_compressed, uint32_t size);

/* Parses the header grpc-timeout, such as "250m". The result is at least 1. */
bool grpc_parse_timeout(struct slice text, uint64_t *ret_us);

/* Appends a text percent-encoded, for the grpc-message header. */
void grpc_put_status_text(struct buf *out, const char *text);

/* ---- compression ---- */

/* The gzip format (RFC 1952) for messages of gRPC, by zlib. */

enum gzip_result { GZIP_OK, GZIP_MALFORMED, GZIP_TOO_LARGE };

/* Decompresses into an empty buffer. It stops after `size_max` + 1 bytes, whatever the input is. */
enum gzip_result gzip_decompress(struct slice bytes, size_t size_max, struct buf *out);

/* Appends the compressed bytes. It prefers speed to size. */
void gzip_compress(struct slice bytes, struct buf *out);

#endif

/* The gzip format (RFC 1952) for messages of gRPC, by zlib. */
#ifndef ETCD_GRPC_GZIP_H
#define ETCD_GRPC_GZIP_H

#include "base/bytes.h"

enum gzip_result { GZIP_OK, GZIP_MALFORMED, GZIP_TOO_LARGE };

/* Decompresses into an empty buffer. It stops after `size_max` + 1 bytes, whatever the input is. */
enum gzip_result gzip_decompress(struct slice bytes, size_t size_max, struct buf *out);

/* Appends the compressed bytes. It prefers speed to size. */
void gzip_compress(struct slice bytes, struct buf *out);

#endif

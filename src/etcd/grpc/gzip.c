#include "etcd/grpc/gzip.h"

#include "base/memory.h"

#include <stdlib.h>

#define ZLIB_CONST
#include <zlib.h>

enum {
    WINDOW_BITS = MAX_WBITS + 16, /* 16 selects the header and trailer of gzip. */
    MEMORY_LEVEL = 8,
    STEP_SIZE = 32 * 1024,
};

/* With this function, no call of zlib fails for lack of memory. */
static void *allocate(void *context, unsigned count, unsigned size)
{
    (void)context;
    return memory_grow(NULL, (size_t)count * size);
}

static void release(void *context, void *memory)
{
    (void)context;
    free(memory);
}

static z_stream stream_of(struct slice bytes)
{
    CHECK(bytes.size <= UINT32_MAX);
    return (z_stream){
        .next_in = bytes.data, .avail_in = (uInt)bytes.size, .zalloc = allocate, .zfree = release};
}

enum gzip_result gzip_decompress(struct slice bytes, size_t size_max, struct buf *out)
{
    z_stream stream = stream_of(bytes);
    int result = inflateInit2(&stream, WINDOW_BITS);
    CHECK(result == Z_OK);
    while (result == Z_OK && out->size <= size_max) {
        const size_t left = size_max + 1 - out->size;
        stream.avail_out = left < STEP_SIZE ? (uInt)left : STEP_SIZE;
        stream.next_out = buf_extend(out, stream.avail_out);
        result = inflate(&stream, Z_NO_FLUSH);
        out->size -= stream.avail_out;
        if (result == Z_STREAM_END && stream.avail_in > 0) {
            result = inflateReset(&stream); /* Another member follows. */
        }
    }
    (void)inflateEnd(&stream);
    if (out->size > size_max) {
        return GZIP_TOO_LARGE;
    }
    return result == Z_STREAM_END ? GZIP_OK : GZIP_MALFORMED;
}

void gzip_compress(struct slice bytes, struct buf *out)
{
    z_stream stream = stream_of(bytes);
    int result = deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, WINDOW_BITS, MEMORY_LEVEL,
                              Z_DEFAULT_STRATEGY);
    CHECK(result == Z_OK);
    stream.avail_out = (uInt)deflateBound(&stream, bytes.size);
    stream.next_out = buf_extend(out, stream.avail_out);
    result = deflate(&stream, Z_FINISH);
    CHECK(result == Z_STREAM_END);
    out->size -= stream.avail_out;
    (void)deflateEnd(&stream);
}

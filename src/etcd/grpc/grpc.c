#include "etcd/grpc/grpc.h"

#include "base/memory.h"
#include "base/number.h"

#include <stdlib.h>

enum { TIMEOUT_DIGITS_MAX = 8 };

enum grpc_found grpc_find_message(struct slice body, size_t size_max, struct slice *ret_message)
{
    if (body.size < GRPC_PREFIX_SIZE) {
        return GRPC_FOUND_PART;
    }
    if (body.data[0] > 1) {
        return GRPC_FOUND_MALFORMED;
    }
    const size_t size = __builtin_bswap32(get_u32(body.data + 1));
    if (size > size_max) {
        *ret_message = slice_of(NULL, size);
        return GRPC_FOUND_TOO_LARGE;
    }
    if (size > body.size - GRPC_PREFIX_SIZE) {
        return GRPC_FOUND_PART;
    }
    *ret_message = slice_of(body.data + GRPC_PREFIX_SIZE, size);
    return body.data[0] == 1 ? GRPC_FOUND_COMPRESSED : GRPC_FOUND_MESSAGE;
}

void grpc_write_prefix(uint8_t prefix[GRPC_PREFIX_SIZE], bool is_compressed, uint32_t size)
{
    prefix[0] = is_compressed;
    put_u32(prefix + 1, __builtin_bswap32(size));
}

bool grpc_parse_timeout(struct slice text, uint64_t *ret_us)
{
    static const struct {
        uint8_t letter;
        uint64_t us; /* 0: a nanosecond */
    } units[] = {{'u', 1},       {'m', 1000},     {'n', 0},
                 {'S', 1000000}, {'M', 60000000}, {'H', 3600000000}};
    uint64_t count = 0;
    if (text.size < 2 || text.size > TIMEOUT_DIGITS_MAX + 1 ||
        !number_parse_digits(slice_of(text.data, text.size - 1), &count)) {
        return false;
    }
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (units[i].letter == text.data[text.size - 1]) {
            const uint64_t us = units[i].us == 0 ? count / 1000 : count * units[i].us;
            *ret_us = us == 0 ? 1 : us;
            return true;
        }
    }
    return false;
}

void grpc_put_status_text(struct buf *out, const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        const uint8_t byte = (uint8_t)*at;
        /* The value of a header may not begin or end with a blank. */
        const bool is_outer_blank = byte == ' ' && (at == text || at[1] == '\0');
        if (byte < ' ' || byte > '~' || byte == '%' || is_outer_blank) {
            buf_print(out, "%%%02X", byte);
        } else {
            buf_put_u8(out, byte);
        }
    }
}

/* ---- compression ---- */

#define ZLIB_CONST
#include <zlib.h>

enum {
    WINDOW_BITS = MAX_WBITS + 16, /* 16 selects the header and trailer of gzip. */
    MEMORY_LEVEL = 8,
    STEP_SIZE = 32 * 1024,
};

/* With this function, no call of zlib fails for lack of memory. */
static void *allocate(void *, unsigned count, unsigned size)
{
    return memory_grow(NULL, (size_t)count * size);
}

static void release(void *, void *memory)
{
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

/*
 * Takes any bytes for the frames of a WebSocket and for a gzip message. Frames must give the same
 * result whether they arrive at once or byte by byte. Decompression must respect its limit, and
 * undo compression.
 */
#include "etcd/grpc/grpc.h"
#include "wire/http/websocket_frames.h"

enum { MESSAGE_SIZE_MAX = 40 * 1000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Appends the payloads, and each event with its payload, in the order of their arrival. */
static void read_frames(struct slice bytes, size_t step, struct buf *record)
{
    struct websocket_reader reader = {0};
    struct slice arrived = slice_of(bytes.data, 0);
    for (size_t given = 0; given < bytes.size;) {
        const size_t more = bytes.size - given < step ? bytes.size - given : step;
        given += more;
        arrived.size += more;
        for (enum websocket_event event;
             (event = websocket_read(&reader, &arrived, record)) != WEBSOCKET_NEEDS_BYTES;) {
            buf_put_u8(record, (uint8_t)event);
            if (event != WEBSOCKET_PINGED) {
                return;
            }
            buf_append(record, reader.control, reader.control_size);
        }
        CHECK(arrived.data + arrived.size == bytes.data + given);
        CHECK(arrived.size < 14 + WEBSOCKET_CONTROL_SIZE_MAX);
    }
}

static void check_frames(struct slice bytes)
{
    struct buf at_once = {0};
    struct buf bytewise = {0};
    read_frames(bytes, bytes.size, &at_once);
    read_frames(bytes, 1, &bytewise);
    CHECK(at_once.size <= bytes.size && slice_equal(buf_slice(&at_once), buf_slice(&bytewise)));
    buf_done(&at_once);
    buf_done(&bytewise);
}

static void check_gzip(struct slice bytes)
{
    struct buf plain = {0};
    struct buf compressed = {0};
    const enum gzip_result result = gzip_decompress(bytes, MESSAGE_SIZE_MAX, &plain);
    CHECK(result == GZIP_TOO_LARGE ? plain.size == MESSAGE_SIZE_MAX + 1
                                   : plain.size <= MESSAGE_SIZE_MAX);
    gzip_compress(bytes, &compressed);
    buf_clear(&plain);
    CHECK(gzip_decompress(buf_slice(&compressed), bytes.size, &plain) == GZIP_OK);
    CHECK(slice_equal(buf_slice(&plain), bytes));
    buf_done(&plain);
    buf_done(&compressed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        check_frames(slice_of(data, size));
        check_gzip(slice_of(data, size));
    }
    return 0;
}

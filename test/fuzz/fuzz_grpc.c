/*
 * Takes any bytes for the body of a gRPC request, for a timeout, and for the text of a status. The
 * messages that are found must give the same bytes again when they are framed.
 */
#include "base/protobuf.h"
#include "front/etcd/grpc/framing.h"

enum { MESSAGE_SIZE_MAX = 1024 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_messages(struct slice body)
{
    struct buf again = {0};
    for (;;) {
        struct slice message;
        const struct slice rest = slice_of(body.data + again.size, body.size - again.size);
        const enum grpc_found found = grpc_find_message(rest, MESSAGE_SIZE_MAX, &message);
        if (found != GRPC_FOUND_MESSAGE && found != GRPC_FOUND_COMPRESSED) {
            break;
        }
        CHECK(message.size <= MESSAGE_SIZE_MAX);
        (void)protobuf_is_message(message);
        grpc_write_prefix(buf_extend(&again, GRPC_PREFIX_SIZE), found == GRPC_FOUND_COMPRESSED,
                          (uint32_t)message.size);
        buf_append_slice(&again, message);
        const struct slice cut = slice_of(rest.data, GRPC_PREFIX_SIZE + message.size - 1);
        CHECK(grpc_find_message(cut, MESSAGE_SIZE_MAX, &message) == GRPC_FOUND_PART);
    }
    CHECK(slice_has_prefix(body, buf_slice(&again)));
    buf_done(&again);
}

static void check_status_text(struct slice bytes)
{
    struct buf text = {0};
    struct buf header = {0};
    buf_append_slice(&text, bytes);
    buf_put_u8(&text, '\0');
    grpc_put_status_text(&header, (const char *)text.data);
    for (size_t i = 0; i < header.size; i++) {
        const bool is_inner = i > 0 && i + 1 < header.size;
        CHECK(header.data[i] >= (is_inner ? ' ' : '!') && header.data[i] <= '~');
    }
    buf_done(&text);
    buf_done(&header);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t us = 0;
    if (size > 0) {
        check_messages(slice_of(data, size));
        check_status_text(slice_of(data, size));
        CHECK(!grpc_parse_timeout(slice_of(data, size), &us) || (us > 0 && us < INT64_MAX));
    }
    return 0;
}

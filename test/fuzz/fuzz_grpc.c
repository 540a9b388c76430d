/*
 * Takes any bytes for the body of a gRPC request, for a timeout, and for the text of a status. The
 * messages that are found must give the same bytes again when they are framed. The same bytes are
 * also what a server sends to the gRPC client.
 */
#include "base/protobuf.h"
#include "etcd/grpc/grpc.h"
#include "etcd/grpc/grpc_client.h"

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

static void check_client(struct slice received)
{
    const struct grpc_request request = {.method = "KV/Range", .is_stream = received.size % 2 == 0};
    struct grpc_client client;
    struct buf in = {0};
    struct buf out = {0};
    struct slice message;
    grpc_client_init(&client, "etcd:2379", false);
    grpc_client_start(&client, &request);
    for (size_t at = 0; grpc_client_exchange(&client, &in, &out) && at < received.size; at++) {
        while (request.is_stream && grpc_client_next(&client, &message)) {
            (void)protobuf_is_message(message);
        }
        buf_put_u8(&in, received.data[at]);
    }
    if (client.has_ended && !grpc_client_response(&client, &message)) {
        CHECK(client.code != GRPC_OK && strchr(client.error, '\n') == NULL);
    }
    grpc_client_done(&client);
    buf_done(&in);
    buf_done(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint64_t us = 0;
    if (size > 0) {
        check_messages(slice_of(data, size));
        check_status_text(slice_of(data, size));
        check_client(slice_of(data, size));
        CHECK(!grpc_parse_timeout(slice_of(data, size), &us) || (us > 0 && us < INT64_MAX));
    }
    return 0;
}

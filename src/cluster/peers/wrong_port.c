#include "cluster/peers/wrong_port.h"

#include "base/limits.h"
#include "base/protobuf.h"
#include "wire/http/http_server.h"

#include <stdio.h>

/* ---- gRPC: its libraries show an error only if it is the status of a call (RFC 9113) ---- */

enum { HTTP2_PREFACE_SIZE = 24, HTTP2_HEADER_SIZE = 9, HTTP2_RECEIVED_MAX = 64 * 1024 };
enum { HTTP2_HEADERS = 1, HTTP2_SETTINGS = 4 };
enum { HTTP2_ACK = 1, HTTP2_END_STREAM = 1, HTTP2_END_HEADERS = 4 };

static void put_frame(struct buf *out, uint8_t type, uint8_t flags, const uint8_t stream[4],
                      struct slice payload)
{
    const uint8_t header[] = {0, (uint8_t)(payload.size >> 8), (uint8_t)payload.size, type, flags};
    buf_append(out, header, sizeof header);
    buf_append(out, stream, 4);
    buf_append_slice(out, payload);
}

/* A string of HPACK (RFC 7541, 5.2), without Huffman coding. */
static void put_string(struct buf *out, const char *text)
{
    enum { PREFIX_MAX = 127 };
    const size_t size = strlen(text);
    buf_put_u8(out, (uint8_t)(size < PREFIX_MAX ? size : PREFIX_MAX));
    if (size >= PREFIX_MAX) {
        protobuf_put_varint(out, size - PREFIX_MAX);
    }
    buf_append(out, text, size);
}

static void put_status(struct buf *out, const uint8_t stream[4], const char *text)
{
    const char *const fields[][2] = {{":status", "200"},
                                     {"content-type", "application/grpc"},
                                     {"grpc-status", "9"}, /* FAILED_PRECONDITION: no retry */
                                     {"grpc-message", text}};
    struct buf block = {0};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        buf_put_u8(&block, 0); /* a literal with a new name */
        put_string(&block, fields[i][0]);
        put_string(&block, fields[i][1]);
    }
    put_frame(out, HTTP2_HEADERS, HTTP2_END_STREAM | HTTP2_END_HEADERS, stream, buf_slice(&block));
    buf_done(&block);
}

static enum wrong_port_step reply_grpc(const struct wrong_port *client, const char *text,
                                       struct buf *out)
{
    static const uint8_t no_stream[4] = {0};
    const struct slice received = client->received;
    if (client->is_first) {
        put_frame(out, HTTP2_SETTINGS, 0, no_stream, slice_of(NULL, 0));
        put_frame(out, HTTP2_SETTINGS, HTTP2_ACK, no_stream, slice_of(NULL, 0));
    }
    for (size_t at = HTTP2_PREFACE_SIZE; at + HTTP2_HEADER_SIZE <= received.size;) {
        const uint8_t *header = received.data + at;
        if (header[3] == HTTP2_HEADERS) {
            put_status(out, header + 5, text);
            return WRONG_PORT_REPLY;
        }
        at += HTTP2_HEADER_SIZE + ((size_t)header[0] << 16 | (size_t)header[1] << 8 | header[2]);
    }
    return received.size < HTTP2_RECEIVED_MAX ? WRONG_PORT_WAIT : WRONG_PORT_CLOSE;
}

/* ---- the other protocols ---- */

static void put_http1(struct buf *out, const char *text, uint32_t etcd_port)
{
    char gateway[64] = "etcd's JSON gateway needs --etcd-port";
    if (etcd_port != 0) {
        (void)snprintf(gateway, sizeof gateway, "etcd's JSON gateway is at port %u", etcd_port);
    }
    struct buf body = {0};
    buf_print(&body, "%s; %s\n", text, gateway);
    http_put_status(400, NULL, out);
    http_put_last_body("text/plain", buf_slice(&body), out);
    buf_done(&body);
}

static bool is_letter(uint8_t byte)
{
    return (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
}

enum wrong_port_step wrong_port_reply(const struct wrong_port *client, struct buf *out)
{
    const struct slice received = client->received;
    if (received.size == 0 || (received.data[0] != '*' && !is_letter(received.data[0]))) {
        return WRONG_PORT_CLOSE;
    }
    char text[ADDRESS_SIZE_MAX + 100];
    (void)snprintf(text, sizeof text,
                   "this is kvapp's peer port, for other servers; Redis and etcd clients connect "
                   "to %s",
                   client->client_address);
    if (slice_has_prefix(received, slice_of_string("PRI * HTTP/2"))) {
        return reply_grpc(client, text, out);
    }
    if (received.data[0] != '*' && slice_contains(received, " HTTP/1.")) {
        put_http1(out, text, client->etcd_port);
    } else {
        buf_print(out, "-ERR %s\r\n", text);
    }
    return WRONG_PORT_REPLY;
}

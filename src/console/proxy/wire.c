#include "console/proxy/wire.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "tools/connection/channel.h"
#include "wire/http/http_request.h"

#include <stdlib.h>

/* The input has room for the largest head of a request, which is decoded in one piece. */
enum { IN_SIZE_MAX = HTTP_HEAD_SIZE_MAX + HTTP_KEY_SIZE_MAX, OUT_SIZE_MAX = 256 * 1024 };

static void end(struct wire *wire, int64_t result)
{
    const char *cause = result == 0            ? "the connection was closed"
                        : result == IO_ERR_TLS ? io_tls_error(wire->out.stream)
                                               : io_error_sentence(result);
    text_copy_printable(wire->error, sizeof wire->error,
                        slice_of_string(cause[0] == '\0' ? "the connection failed" : cause));
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct wire *wire = CONTAINER_OF(receive, struct wire, receive);
    wire->active_us = io_now_us(wire->wires->io);
    if (bytes.size == 0) {
        end(wire, result);
        return;
    }
    buf_append_slice(&wire->in, bytes);
    if (wire->in.size > IN_SIZE_MAX && wire->is_receiving) {
        wire->is_receiving = false;
        io_receive_pause(wire->wires->io, wire->out.stream);
    }
}

static void on_sent(struct send_buffer *out, int64_t error)
{
    struct wire *wire = CONTAINER_OF(out, struct wire, out);
    wire->active_us = io_now_us(wire->wires->io);
    wire->has_send_failed = error != 0;
}

static void on_closed(struct io_close *close)
{
    struct wire *wire = CONTAINER_OF(close, struct wire, close);
    wire->wires->count--;
    send_buffer_done(&wire->out);
    buf_done(&wire->in);
    free(wire);
}

static void release(struct wire *wire)
{
    if (wire->out.stream == NULL) {
        on_closed(&wire->close);
    } else {
        io_stream_close(wire->wires->io, wire->out.stream, &wire->close);
    }
}

static void on_connected(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct wire *wire = CONTAINER_OF(dial, struct wire, dial);
    wire->is_dialing = false;
    wire->out.stream = stream;
    if (wire->is_closed) {
        release(wire);
    } else if (stream == NULL) {
        end(wire, result);
    } else if (wire->tls != NULL) {
        char host[ADDRESS_SIZE_MAX];
        const char *port;
        address_host_and_port(wire->address, host, &port);
        io_tls_connect(wire->wires->io, stream, wire->tls, host);
    }
}

static struct wire *wire_new(struct wires *wires)
{
    struct wire *wire = memory_new(1, sizeof *wire);
    wires->count++;
    wire->wires = wires;
    wire->active_us = io_now_us(wires->io);
    wire->dial.on_done = on_connected;
    wire->receive = (struct io_receive){.on_done = on_received, .is_frugal = true};
    wire->close.on_done = on_closed;
    send_buffer_init(&wire->out, wires->io, 0, on_sent);
    return wire;
}

struct wire *wire_accept(struct wires *wires, struct io_stream *stream)
{
    struct wire *wire = wire_new(wires);
    wire->out.stream = stream;
    return wire;
}

/* Connects to host:port, with TLS unless `tls` is NULL. The wire takes output immediately. */
static struct wire *wire_connect(struct wires *wires, const char *address, const struct io_tls *tls)
{
    struct wire *wire = wire_new(wires);
    text_copy(wire->address, sizeof wire->address, slice_of_string(address));
    wire->tls = tls;
    wire->is_dialing = true;
    io_dial_start(wires->io, &wire->dial, wire->address);
    return wire;
}

void wire_close(struct wire *wire)
{
    if (wire == NULL) {
        return;
    }
    wire->is_closed = true;
    send_buffer_clear(&wire->out);
    if (wire->is_dialing) {
        io_dial_cancel(wire->wires->io, &wire->dial);
    } else {
        release(wire);
    }
}

/* The buffer has no delay and holds nothing back, so it needs no send_buffer_end. */
struct buf *wire_output(struct wire *wire)
{
    return send_buffer_begin(&wire->out);
}

void wire_update(struct wire *wire)
{
    if (wire->has_send_failed || wire_has_ended(wire)) {
        send_buffer_clear(&wire->out);
    }
    if (wire->out.stream == NULL || wire_has_ended(wire)) {
        return;
    }
    if (!wire->is_receiving && wire->in.size <= IN_SIZE_MAX) {
        wire->is_receiving = true;
        io_receive_start(wire->wires->io, wire->out.stream, &wire->receive);
    }
    send_buffer_flush(&wire->out);
}

bool wire_has_room(const struct wire *wire)
{
    return wire->has_send_failed || send_buffer_size(&wire->out) < OUT_SIZE_MAX;
}

bool wire_is_drained(const struct wire *wire)
{
    return wire->has_send_failed || send_buffer_size(&wire->out) == 0;
}

const struct io_address *wire_peer(const struct wire *wire)
{
    return io_stream_address(wire->out.stream);
}

/* ---- tunnels ---- */

/* An HTTP connection to a member through its client port, which KV.CONSOLE opens. */

enum { GREETING_SIZE_MAX = 1024 };

void tunnel_open(struct tunnel *tunnel, struct wires *wires, const char *address,
                 const struct io_tls *tls)
{
    CHECK(tunnel->state == TUNNEL_CLOSED);
    tunnel->state = TUNNEL_OPENING;
    tunnel->wire = wire_connect(wires, address, tls);
    buf_print(wire_output(tunnel->wire), "KV.CONSOLE\r\n");
}

void tunnel_close(struct tunnel *tunnel)
{
    wire_close(tunnel->wire);
    http_response_done(&tunnel->response);
    *tunnel = (struct tunnel){0};
}

static void explain_refusal(struct slice reply, char ret_error[TUNNEL_ERROR_SIZE])
{
    if (slice_starts_with_word(reply, "-err ")) {
        reply = slice_of(reply.data + strlen("-err "), reply.size - strlen("-err "));
    }
    text_copy_printable(ret_error, TUNNEL_ERROR_SIZE, reply);
}

bool tunnel_poll(struct tunnel *tunnel, char ret_error[TUNNEL_ERROR_SIZE])
{
    struct wire *wire = tunnel->wire;
    if (tunnel->state == TUNNEL_OPENING && wire->in.size > 0) {
        const uint8_t *end = memmem(wire->in.data, wire->in.size, "\r\n", 2);
        if (slice_equal(buf_slice(&wire->in), slice_of_string("+OK\r\n"))) {
            buf_clear(&wire->in);
            tunnel->state = TUNNEL_OPEN;
        } else if (end != NULL) {
            explain_refusal(slice_of(wire->in.data, (size_t)(end - wire->in.data)), ret_error);
            return false;
        } else if (wire->in.size > GREETING_SIZE_MAX) {
            return EXPLAINED(false, ret_error, TUNNEL_ERROR_SIZE, "the reply is invalid");
        }
    }
    if (wire_has_ended(wire) && (tunnel->state == TUNNEL_OPENING || wire->in.size == 0)) {
        return EXPLAINED(false, ret_error, TUNNEL_ERROR_SIZE, "%s", wire->error);
    }
    return true;
}

struct buf *tunnel_begin_request(struct tunnel *tunnel)
{
    CHECK(tunnel->state == TUNNEL_OPEN);
    http_response_done(&tunnel->response);
    tunnel->response = (struct http_response){0};
    return wire_output(tunnel->wire);
}

void tunnel_read_response(struct tunnel *tunnel, struct buf *raw, struct buf *body)
{
    struct buf *in = &tunnel->wire->in;
    struct reader reader = reader_of(buf_slice(in));
    while (reader.left > 0 && tunnel->response.state < RESPONSE_COMPLETE) {
        const struct slice chunk = http_response_next(&tunnel->response, &reader);
        if (body != NULL) {
            buf_append_slice(body, chunk);
        }
    }
    if (raw != NULL) {
        buf_append(raw, in->data, in->size - reader.left);
    }
    buf_consume(in, in->size - reader.left);
}

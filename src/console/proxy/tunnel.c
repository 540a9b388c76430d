#include "console/proxy/tunnel.h"

#include "base/fixed_text.h"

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

/*
 * Carries an exchange on a WebSocket. The client's messages are the body of the request, and each
 * object of the response is a text message. The server closes the WebSocket when the call ends.
 */
#include "etcd/gateway/exchange.h"

#include "base/base64.h"
#include "base/memory.h"
#include "etcd/call.h"
#include "server/connections/connections.h"
#include "wire/http/websocket_frames.h"

#include <openssl/sha.h>

enum { KEY_TEXT_SIZE = 24 }; /* 16 bytes in base64 */
enum { CLOSE_NORMAL = 1000, CLOSE_PROTOCOL_ERROR = 1002, CLOSE_INTERNAL_ERROR = 1011 };

struct websocket {
    struct exchange *exchange;
    struct response below; /* only the carrier of HTTP/1.1, which knows whether there is room */
    struct websocket_reader reader;
    bool is_in_message; /* The next frame that the server sends is a continuation. */
    bool has_sent_close;
};

/* ---- to the client ---- */

static void send_frame(const struct websocket *websocket, enum websocket_opcode opcode,
                       bool is_final, struct slice payload)
{
    struct client_connection *connection = websocket->exchange->connection;
    if (!websocket->has_sent_close) {
        websocket_put_frame(opcode, is_final, payload, send_buffer_begin(&connection->out));
        connection_reply_end(connection);
    }
}

static void send_close(struct websocket *websocket, uint16_t code)
{
    const uint8_t payload[] = {(uint8_t)(code >> 8), (uint8_t)code};
    send_frame(websocket, WEBSOCKET_CLOSE, true, slice_of(payload, sizeof payload));
    websocket->has_sent_close = true;
}

static void send_chunk(void *context, struct slice json, bool ends_message)
{
    struct websocket *websocket = context;
    if (ends_message && json.data[json.size - 1] == '\n') {
        json.size--;
    }
    send_frame(websocket, websocket->is_in_message ? WEBSOCKET_CONTINUATION : WEBSOCKET_TEXT,
               ends_message, json);
    websocket->is_in_message = !ends_message;
}

static void end_chunks(void *context, bool is_complete)
{
    send_close(context, is_complete ? CLOSE_NORMAL : CLOSE_INTERNAL_ERROR);
}

/* An error has its status in its JSON. */
static void send_whole(void *context, int, const char *, struct slice body)
{
    if (body.size > 0) {
        send_chunk(context, body, true);
    }
    end_chunks(context, true);
}

static bool has_room(const void *context)
{
    const struct response *below = &((const struct websocket *)context)->below;
    return below->carrier->has_room(below->context);
}

static void resume(void *context)
{
    const struct response *below = &((const struct websocket *)context)->below;
    below->carrier->resume(below->context);
}

static const struct carrier carrier = {
    .send_whole = send_whole,
    .send_chunk = send_chunk,
    .end_chunks = end_chunks,
    .has_room = has_room,
    .resume = resume,
};

/* ---- the handshake ---- */

static void send_handshake(struct client_connection *connection, const struct http_request *request)
{
    static const char suffix[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"; /* RFC 6455, 1.3 */
    uint8_t text[KEY_TEXT_SIZE + sizeof suffix - 1];
    uint8_t hash[SHA_DIGEST_LENGTH];
    memcpy(text, request->websocket.key.data, KEY_TEXT_SIZE);
    memcpy(text + KEY_TEXT_SIZE, suffix, sizeof suffix - 1);
    CHECK(SHA1(text, sizeof text, hash) != NULL);
    struct buf *out = send_buffer_begin(&connection->out);
    buf_print(out, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                   "Connection: Upgrade\r\nSec-WebSocket-Accept: ");
    base64_encode(slice_of(hash, sizeof hash), out);
    buf_print(out, "\r\n%s\r\n",
              request->websocket.bearer.size > 0 ? "Sec-WebSocket-Protocol: Bearer\r\n" : "");
    connection_reply_end(connection);
}

struct websocket *websocket_accept(struct exchange *exchange, const struct http_request *request)
{
    struct response *response = &exchange->response;
    if (!slice_equal_string(request->websocket.version, "13")) {
        response_error(response, 426, CALL_INVALID_ARGUMENT,
                       "a WebSocket needs the header Sec-WebSocket-Version: 13");
        return NULL;
    }
    if (request->websocket.key.size != KEY_TEXT_SIZE || request->body_size != 0) {
        response_error(response, 400, CALL_INVALID_ARGUMENT,
                       "a WebSocket needs a Sec-WebSocket-Key of 16 bytes in base64, and no body");
        return NULL;
    }
    struct websocket *websocket = memory_new(1, sizeof *websocket);
    websocket->exchange = exchange;
    websocket->below = *response;
    *response = (struct response){.carrier = &carrier, .context = websocket};
    send_handshake(exchange->connection, request);
    exchange_begin(exchange, request);
    return websocket;
}

/* ---- from the client ---- */

bool websocket_take(struct websocket *websocket, struct buf *unread, struct buf *text)
{
    struct websocket_reader *reader = &websocket->reader;
    struct slice rest = buf_slice(unread);
    enum websocket_event event = WEBSOCKET_PINGED;
    while (event == WEBSOCKET_PINGED && has_room(websocket)) {
        event = websocket_read(reader, &rest, text);
        if (event == WEBSOCKET_PINGED) {
            send_frame(websocket, WEBSOCKET_PONG, true,
                       slice_of(reader->control, reader->control_size));
        }
    }
    buf_consume(unread, unread->size - rest.size);
    if (event == WEBSOCKET_CLOSED || event == WEBSOCKET_MALFORMED) {
        send_close(websocket, event == WEBSOCKET_CLOSED ? CLOSE_NORMAL : CLOSE_PROTOCOL_ERROR);
        return false;
    }
    return true;
}

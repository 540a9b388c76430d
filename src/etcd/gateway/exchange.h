/*
 * One request to the gateway with its response, whichever protocol carries them. The request's body
 * is a JSON object for each message, and may continue while responses are sent.
 *
 *     head ─► a page, an error, or a call:  body ─► objects ─► call ─► response ─► carrier
 *
 * A web page must not be able to reach the server through a browser on the same network. So the
 * server refuses an unknown Host (http_host.h), and requests with an Origin, which browsers add to
 * each POST.
 */
#ifndef ETCD_GATEWAY_EXCHANGE_H
#define ETCD_GATEWAY_EXCHANGE_H

#include "etcd/gateway/response.h"
#include "wire/http/http_request.h"

struct client_connection;
struct etcd_call;

/* The carrier sets `connection`, `response.carrier` and `response.context`; the rest is zero. */
struct exchange {
    struct client_connection *connection;
    struct response response;
    const struct schema_route *route;
    struct etcd_call *call; /* NULL: the response is complete */
    struct json_scan scan;
    bool has_message;
    bool has_last_message;
    bool waits_for_room; /* until the carrier's `resume` */
};

/* Cancels the call, unless it is over, and frees the buffers. It may be called again. */
void exchange_done(struct exchange *exchange);

/* Returns false, and sends the refusal, if the request may come from a web page. */
bool exchange_admits(struct exchange *exchange, const struct http_request *request);
/* Opens the call that an admitted request names, or sends a page or an error. */
void exchange_begin(struct exchange *exchange, const struct http_request *request);

/* Consumes the complete JSON objects at the start of `text`, and returns their total size. The next
 * call must pass the unconsumed text again. */
size_t exchange_take(struct exchange *exchange, struct slice text);
/* Call it at the end of the body. `rest` is the unconsumed text. */
void exchange_take_end(struct exchange *exchange, struct slice rest);

/* Returns the bytes that the response has allocated. */
size_t exchange_memory(const struct exchange *exchange);

/* ---- websocket.c ---- */

struct websocket; /* is released with free() */

/* Completes the handshake of an admitted request, makes the WebSocket the exchange's carrier, and
 * begins the exchange. Returns NULL after a refusal, which the previous carrier has sent. */
struct websocket *websocket_accept(struct exchange *exchange, const struct http_request *request);

/* Reads frames from `unread`, and appends their payloads to `text`. Returns false once the client
 * has closed the WebSocket or broken its protocol. */
bool websocket_take(struct websocket *websocket, struct buf *unread, struct buf *text);

#endif

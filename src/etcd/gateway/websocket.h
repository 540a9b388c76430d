/*
 * Carries an exchange on a WebSocket. The client's messages are the body of the request, and each
 * object of the response is a text message. The server closes the WebSocket when the call ends.
 */
#ifndef ETCD_GATEWAY_WEBSOCKET_H
#define ETCD_GATEWAY_WEBSOCKET_H

#include "etcd/gateway/exchange.h"

struct websocket; /* is released with free() */

/* Completes the handshake of an admitted request, makes the WebSocket the exchange's carrier, and
 * begins the exchange. Returns NULL after a refusal, which the previous carrier has sent. */
struct websocket *websocket_accept(struct exchange *exchange, const struct http_request *request);

/* Reads frames from `unread`, and appends their payloads to `text`. Returns false once the client
 * has closed the WebSocket or broken its protocol. */
bool websocket_take(struct websocket *websocket, struct buf *unread, struct buf *text);

#endif

/* An HTTP connection to a member through its client port, which KV.CONSOLE opens. */
#ifndef CONSOLE_PROXY_TUNNEL_H
#define CONSOLE_PROXY_TUNNEL_H

#include "console/proxy/wire.h"
#include "wire/http/http_response.h"

enum tunnel_state { TUNNEL_CLOSED, TUNNEL_OPENING, TUNNEL_OPEN };

/* A zeroed struct is closed. */
struct tunnel {
    enum tunnel_state state;
    struct wire *wire;             /* NULL while it is closed */
    struct http_response response; /* to the newest request */
};

enum { TUNNEL_ERROR_SIZE = 320 };

void tunnel_open(struct tunnel *tunnel, struct wires *wires, const char *address,
                 const struct io_tls *tls);
void tunnel_close(struct tunnel *tunnel);

/* Continues the handshake. Returns false, with the cause and any remedy, if the tunnel has failed
 * and has no unread bytes. The caller then closes it. */
bool tunnel_poll(struct tunnel *tunnel, char ret_error[TUNNEL_ERROR_SIZE]);

/* Resets `response`, and returns the buffer for the next request. The tunnel must be open. */
struct buf *tunnel_begin_request(struct tunnel *tunnel);

/* Consumes what has arrived of the response. Appends its bytes to `raw`, and its decoded body to
 * `body`. Either may be NULL. */
void tunnel_read_response(struct tunnel *tunnel, struct buf *raw, struct buf *body);

#endif

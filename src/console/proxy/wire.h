/*
 * A non-blocking connection with a buffer in each direction. It has no callbacks: its owner looks
 * at it after each turn of the event loop, and then calls wire_update.
 *
 * A wire stops reading while `in` is full. An owner that copies bytes only to a wire that has room
 * therefore passes backpressure on, and needs bounded memory.
 */
#ifndef CONSOLE_PROXY_WIRE_H
#define CONSOLE_PROXY_WIRE_H

#include "io/send_buffer.h"
#include "io/tls.h"
#include "wire/http/http_response.h"

/* What the wires of an event loop share. */
struct wires {
    struct io *io;
    size_t count; /* includes closed wires that the io has not released yet */
};

struct wire {
    struct buf in;      /* The owner consumes it. */
    char error[256];    /* why no more bytes will arrive; "": the connection is up, or dialing */
    uint64_t active_us; /* when it was created, or when bytes last arrived or left */

    struct wires *wires;
    struct send_buffer out;
    struct io_dial dial;
    struct io_receive receive;
    struct io_close close;
    const struct io_tls *tls;
    char address[ADDRESS_SIZE_MAX];
    bool is_dialing;
    bool is_receiving;
    bool is_closed;
    bool has_send_failed;
};

/* Takes over the stream. */
struct wire *wire_accept(struct wires *wires, struct io_stream *stream);
/* The wire must have been accepted. */
const struct io_address *wire_peer(const struct wire *wire);
/* Discards unsent output, and frees the wire in a later turn. Takes NULL. */
void wire_close(struct wire *wire);

/* Returns the buffer to which the owner appends output. After a failed send, output is discarded
 * but input continues, because a server may respond and close before it has read a request. */
struct buf *wire_output(struct wire *wire);
/* Sends the output, and resumes reading if `in` has room again. */
void wire_update(struct wire *wire);

bool wire_has_room(const struct wire *wire);
bool wire_is_drained(const struct wire *wire);

static inline bool wire_has_ended(const struct wire *wire)
{
    return wire->error[0] != '\0';
}

static inline uint64_t wire_idle_us(const struct wire *wire)
{
    return io_now_us(wire->wires->io) - wire->active_us;
}

/* ---- tunnels ---- */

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

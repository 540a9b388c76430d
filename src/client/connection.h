/*
 * One TCP connection from a client to a server. It can be opened again after it was closed. It
 * passes on whole frames and does not know the messages in them.
 */
#ifndef CLIENT_CONNECTION_H
#define CLIENT_CONNECTION_H

#include "base/list.h"
#include "io/io.h"
#include "wire/native_frames/frame_reader.h"

enum connection_state {
    CONNECTION_IDLE, /* not connected */
    CONNECTION_CONNECTING,
    CONNECTION_OPEN,
    CONNECTION_CLOSING, /* the only event left is `on_idle` */
};

struct connection;
struct io_tls;

/* All of these are called from io_run; `on_closed` is also called from connection_close. */
struct connection_events {
    void (*on_opened)(struct connection *connection);
    /* Handles one frame, which is borrowed. Returns 0, or the error that closes the connection. */
    int (*on_frame)(struct connection *connection, const struct frame *frame);
    /* `out` is empty and can be filled again. */
    void (*on_sent)(struct connection *connection);
    /* The connection was closed or could not be opened. `close_reason` says why. */
    void (*on_closed)(struct connection *connection);
    /* The connection can be opened again. */
    void (*on_idle)(struct connection *connection);
};

/* Why a server that was reached did not accept the client. A later step has a higher number. */
enum connection_denial {
    DENIAL_NONE,
    DENIAL_CONNECTION, /* TLS failed or is required, or the server refused the connection. */
    DENIAL_LOGIN,
};

struct connection {
    struct io *io;
    const struct connection_events *events;
    enum connection_state state;
    struct list link; /* `on_opened` may add it to a list, which it leaves when it closes. */
    bool is_sending;
    bool has_received;    /* a whole frame has arrived since the connection was opened */
    uint64_t received_us; /* when the last bytes arrived, or when the connection was opened */
    char address[ADDRESS_SIZE_MAX]; /* "host:port" as configured or as a server named it */
    struct io_address peer; /* the server's address when last connected; size 0: not resolved yet */
    const struct io_tls *tls;      /* NULL: a plain connection */
    enum connection_denial denial; /* of the last attempt */
    struct io_stream *stream;
    struct io_dial dial;
    struct io_receive receive;
    struct io_send send;
    struct io_close close;
    struct frame_reader in;
    struct buf out;         /* the owner may fill it while the state is OPEN and nothing is sent */
    char close_reason[440]; /* why the connection was last closed; empty: it was never closed */
};

void connection_init(struct connection *connection, struct io *io, const char *address,
                     const struct connection_events *events);
/* Frees the memory. The connection must be IDLE. */
void connection_done(struct connection *connection);

/* Connects, by TLS unless `tls` is NULL. The connection must be IDLE. The event `on_opened` or
 * `on_closed` follows. With TLS, `on_opened` comes before the handshake, and the first send waits
 * for it.
 */
void connection_open(struct connection *connection, const struct io_tls *tls);

/* Says, while CONNECTING, why there is no connection yet. */
const char *connection_wait_reason(const struct connection *connection);

/* Sends `out`, unless it is empty. The connection must be OPEN, with no send in flight. */
void connection_send(struct connection *connection);

/* Closes the connection and stores the reason. Does nothing while IDLE or CLOSING. */
void connection_close(struct connection *connection, const char *reason);

#endif

/*
 *                 connection_open          on_connected
 *        ┌──► IDLE ───────────► CONNECTING ────────────► OPEN
 *        │                          │                     │
 *        │ on_connected (failed,    │ connection_close,   │ connection_close,
 *        │ cancelled), on_closed    │ on_connected        │ broken, bad bytes
 *        │                          ▼                     │
 *        └─────────────────────── CLOSING ◄───────────────┘
 *
 * The event `on_closed` comes when the state becomes CLOSING. The socket is closed later, but the
 * owner can continue with another server immediately. After a failed attempt to connect, CLOSING
 * becomes IDLE immediately.
 */
#include "client/connection.h"

#include "io/address.h"
#include "io/tls.h"

#include <stdio.h>
#include <stdlib.h>

/* A buffer for requests that is larger than this is freed after a send. */
enum { OUT_CAPACITY_MAX = 256 * 1024 };

static void become_idle(struct connection *connection)
{
    connection->state = CONNECTION_IDLE;
    connection->stream = NULL;
    connection->events->on_idle(connection);
}

static void on_closed(struct io_close *close)
{
    become_idle(CONTAINER_OF(close, struct connection, close));
}

static void become_closing(struct connection *connection, const char *reason)
{
    CHECK(connection->state == CONNECTION_CONNECTING || connection->state == CONNECTION_OPEN);
    (void)snprintf(connection->close_reason, sizeof connection->close_reason, "%s", reason);
    connection->state = CONNECTION_CLOSING;
    list_remove(&connection->link);
    connection->events->on_closed(connection);
}

static void close_stream(struct connection *connection)
{
    connection->close.on_done = on_closed;
    io_stream_close(connection->io, connection->stream, &connection->close);
}

void connection_close(struct connection *connection, const char *reason)
{
    if (connection->state == CONNECTION_CONNECTING) {
        io_dial_cancel(connection->io, &connection->dial);
        become_closing(connection, reason);
    } else if (connection->state == CONNECTION_OPEN) {
        close_stream(connection);
        become_closing(connection, reason);
    }
}

/* Closes the connection after an error of the stream. */
static void close_broken(struct connection *connection, int64_t result)
{
    char reason[sizeof connection->close_reason];
    const char *tls_error = io_tls_error(connection->stream);
    if (result == IO_ERR_TLS) {
        connection->denial = DENIAL_CONNECTION;
    }
    (void)snprintf(reason, sizeof reason, "%s",
                   tls_error[0] != '\0' ? tls_error : io_error_sentence(result));
    connection_close(connection, reason);
}

/* ---- receiving ---- */

static int on_frame(void *context, const struct frame *frame)
{
    struct connection *connection = context;
    connection->has_received = true;
    int err = connection->events->on_frame(connection, frame);
    if (err != 0) {
        return err;
    }
    return connection->state == CONNECTION_OPEN ? 0 : FRAME_READER_PAUSE;
}

/* Closes the connection after bytes that are no reply. */
static void close_invalid(struct connection *connection, int err)
{
    enum { HTTP_PORT_OFFSET = 2000 }; /* from a server's own port to the default one for HTTP */
    char reason[sizeof connection->close_reason];
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    const bool is_http =
        slice_has_prefix(buf_slice(&connection->in.unread), slice_of_string("HTTP/"));
    const long own_port = address_split(connection->address, host, port)
                              ? strtol(port, NULL, 10) - HTTP_PORT_OFFSET
                              : 0;
    char guess[32] = "";
    if (own_port > 0) {
        (void)snprintf(guess, sizeof guess, ", probably %ld", own_port);
    }
    (void)snprintf(reason, sizeof reason, "sent an invalid reply: %s%s",
                   is_http ? "this port speaks HTTP; --cluster takes the servers' --bind port"
                           : kvapp_err_sentence(err),
                   is_http ? guess : "");
    connection_close(connection, reason);
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct connection *connection = CONTAINER_OF(receive, struct connection, receive);
    if (connection->state != CONNECTION_OPEN) {
        return;
    }
    if (result < 0) {
        close_broken(connection, result);
        return;
    }
    if (bytes.size == 0) {
        connection_close(connection, "the server closed the connection");
        return;
    }
    connection->received_us = io_now_us(connection->io);
    int err = frame_reader_push(&connection->in, bytes, on_frame, connection);
    if (err < 0) {
        close_invalid(connection, err);
    }
}

/* ---- sending ---- */

static void on_sent(struct io_send *send, int64_t result)
{
    struct connection *connection = CONTAINER_OF(send, struct connection, send);
    connection->is_sending = false;
    buf_clear(&connection->out);
    buf_shrink(&connection->out, OUT_CAPACITY_MAX);
    if (connection->state != CONNECTION_OPEN) {
        return;
    }
    if (result < 0) {
        close_broken(connection, result);
        return;
    }
    connection->events->on_sent(connection);
}

void connection_send(struct connection *connection)
{
    CHECK(connection->state == CONNECTION_OPEN);
    CHECK(!connection->is_sending);
    if (connection->out.size == 0) {
        return;
    }
    connection->is_sending = true;
    connection->send.on_done = on_sent;
    connection->send.parts[0] =
        (struct iovec){.iov_base = connection->out.data, .iov_len = connection->out.size};
    connection->send.part_count = 1;
    io_send_start(connection->io, connection->stream, &connection->send);
}

/* ---- opening ---- */

static void start_tls(struct connection *connection)
{
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    const bool has_host = address_split(connection->address, host, port);
    CHECK(has_host);
    io_tls_connect(connection->io, connection->stream, connection->tls, host);
}

static void on_connected(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct connection *connection = CONTAINER_OF(dial, struct connection, dial);
    connection->stream = stream;
    if (connection->state == CONNECTION_CLOSING && stream != NULL) {
        close_stream(connection); /* the stream was connected just before the cancellation */
        return;
    }
    if (stream == NULL) {
        if (connection->state == CONNECTION_CONNECTING) {
            become_closing(connection, io_error_sentence(result));
        }
        become_idle(connection);
        return;
    }
    connection->state = CONNECTION_OPEN;
    connection->received_us = io_now_us(connection->io);
    connection->peer = *io_stream_address(stream);
    connection->receive.on_done = on_received;
    if (connection->tls != NULL) {
        start_tls(connection);
    }
    io_receive_start(connection->io, stream, &connection->receive);
    connection->events->on_opened(connection);
}

void connection_open(struct connection *connection, const struct io_tls *tls)
{
    CHECK(connection->state == CONNECTION_IDLE);
    CHECK(!connection->is_sending);
    frame_reader_done(&connection->in);
    buf_clear(&connection->out);
    connection->state = CONNECTION_CONNECTING;
    connection->tls = tls;
    connection->denial = DENIAL_NONE;
    connection->has_received = false;
    connection->dial.on_done = on_connected;
    io_dial_start(connection->io, &connection->dial, connection->address);
}

const char *connection_wait_reason(const struct connection *connection)
{
    return io_dial_is_resolving(&connection->dial) ? io_error_sentence(IO_ERR_NAME_SILENT)
                                                   : "it has not accepted the connection";
}

/* ---- setup ---- */

void connection_init(struct connection *connection, struct io *io, const char *address,
                     const struct connection_events *events)
{
    CHECK(strlen(address) < ADDRESS_SIZE_MAX);
    *connection = (struct connection){.io = io, .events = events};
    list_init(&connection->link);
    (void)io_address_parse(address, &connection->peer);
    (void)snprintf(connection->address, sizeof connection->address, "%s", address);
}

void connection_done(struct connection *connection)
{
    CHECK(connection->state == CONNECTION_IDLE);
    frame_reader_done(&connection->in);
    buf_done(&connection->out);
}

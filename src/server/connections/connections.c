#include "server/connections/connections.h"

#include "base/memory.h"
#include "server/connections/admit.h"
#include "server/connections/front.h"
#include "server/connections/gate.h"
#include "server/connections/protocol_choice.h"
#include "server/feature.h"
#include "server/logins/certificates.h"
#include "wire/native_frames/frame_reader.h"

#include <stdlib.h>

/* Limits for one turn, so that heartbeats and other clients do not wait for long. */
enum { TURN_FLUSHES_MAX = 1024, TURN_CHUNKS_MAX = 8 };

static void free_if_unused(struct client_connection *connection)
{
    if (connection->stream != NULL || connection->waiting > 0 || connection->closing) {
        return;
    }
    list_remove(&connection->link);
    list_remove(&connection->dirty);
    list_remove(&connection->stuck);
    if (connection->protocol != NULL) {
        connection->protocol->close(connection);
    }
    client_index_remove(connection);
    caller_done(&connection->caller);
    send_buffer_done(&connection->out);
    free(connection);
}

static void on_closed(struct io_close *close)
{
    struct client_connection *connection = CONTAINER_OF(close, struct client_connection, close);
    CHECK(!connection->out.is_sending);
    connection->closing = false;
    connection->stream = NULL;
    connection->out.stream = NULL;
    connection->socket_memory = 0;
    connection->port->count--;
    connection->port->guest_count -= connection->is_guest;
    if (connection->spare != NULL) {
        spare_end(connection);
    }
    send_buffer_clear(&connection->out);
    connection->waiting++; /* The struct must not be freed while its last reads are dropped. */
    reads_drop_held(&connection->caller);
    connection->waiting--;
    free_if_unused(connection);
}

void connection_abort(struct client_connection *connection)
{
    if (!connection_is_open(connection)) {
        return;
    }
    connection->closing = true;
    connection->ended = true;
    waits_give_up(&connection->caller);
    send_buffer_clear(&connection->out);
    read_ahead_clear(connection);
    if (connection->protocol != NULL && connection->protocol->lost != NULL) {
        connection->protocol->lost(connection);
    }
    unfinished_lost(connection);
    if (connection->spare != NULL) {
        spare_lost(connection);
    }
    list_remove(&connection->stuck);
    io_stream_close(connection->front->io, connection->stream, &connection->close);
}

struct client_address connection_peer(const struct client_connection *connection)
{
    struct client_address peer = {""};
    if (connection->stream != NULL) {
        io_stream_peer(connection->stream, peer.text);
    }
    return peer;
}

/* ---- replies ---- */

static uint64_t out_max(const struct client_connection *connection)
{
    if (connection->must_log_in) {
        return STRANGER_OUT_MAX;
    }
    return connection->front->memory->pressure != PRESSURE_NONE
               ? PRESSED_OUT_MAX
               : memory_share(connection->front->memory, CLIENT_OUT_MAX);
}

bool connection_is_clogged(const struct client_connection *connection)
{
    return send_buffer_size(&connection->out) > out_max(connection) || connection->out.is_holding;
}

/* A closed connection accepts every reply, and drops it. */
static bool takes_replies(const struct caller *caller)
{
    const struct client_connection *connection =
        CONTAINER_OF(caller, struct client_connection, caller);
    return connection->stream == NULL || !connection_is_clogged(connection);
}

void connection_mark_dirty(struct client_connection *connection)
{
    if (list_empty(&connection->dirty)) {
        list_push(&connection->port->dirty, &connection->dirty);
    }
}

struct buf *connection_reply_begin(struct client_connection *connection)
{
    return connection_is_open(connection) ? send_buffer_begin(&connection->out) : NULL;
}

void connection_reply_end(struct client_connection *connection)
{
    send_buffer_end(&connection->out);
    connection_mark_dirty(connection);
}

static void release(struct client_connection *connection)
{
    CHECK(connection->waiting > 0);
    connection->waiting--;
    if (connection->ended) {
        connection_mark_dirty(connection);
    }
    free_if_unused(connection);
}

static void on_result(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct client_connection *connection = CONTAINER_OF(caller, struct client_connection, caller);
    audit_ended(connection, request, result);
    connection->protocol->reply(connection, request, result);
    release(connection);
}

void connection_finish(struct client_connection *connection, const struct request *request)
{
    request_release(request);
    release(connection);
}

/* ---- receiving ---- */

void connection_accept(struct client_connection *connection, const struct request *request)
{
    connection->waiting++;
    request_accept(request);
}

bool connection_is_full(const struct client_connection *connection)
{
    return connection->waiting >= CLIENT_WAITING_MAX || connection_is_clogged(connection) ||
           node_is_busy(connection->front->node);
}

void connection_start_receiving(struct client_connection *connection)
{
    struct front *front = connection->front;
    connection->active_us = io_now_us(front->io);
    connection->receive.is_frugal = front->memory->is_tight;
    io_receive_start(front->io, connection->stream, &connection->receive);
}

static void pause_receiving(struct client_connection *connection)
{
    if (!connection->paused) {
        connection->paused = true;
        io_receive_pause(connection->front->io, connection->stream);
    }
}

void connection_end(struct client_connection *connection)
{
    if (!connection->ended) {
        connection->ended = true;
        waits_give_up(&connection->caller);
        if (connection->protocol != NULL && connection->protocol->ended != NULL) {
            connection->protocol->ended(connection);
        }
        list_remove(&connection->stuck);
        pause_receiving(connection);
        read_ahead_clear(connection);
        if (send_buffer_size(&connection->out) > STRANGER_OUT_MAX || connection->out.is_holding) {
            read_ahead_start(connection); /* Discard the rest, so that the client gets to read. */
        }
    }
    connection_mark_dirty(connection);
}

/* Returns whether the protocol can handle more bytes now. */
static bool take_bytes(struct client_connection *connection, struct slice bytes)
{
    const enum memory_pressure pressure = memory_pressure(connection->front->memory);
    const bool has_one_request = connection->console.is_active && !connection->is_guest;
    int result =
        connection->protocol->take(connection, has_one_request ? slice_of(NULL, 0) : bytes);
    if (result == 0 && (unfinished_waits(connection) ||
                        (pressure == PRESSURE_CRITICAL && !connection->port->is_http))) {
        result = FRAME_READER_PAUSE;
    }
    if (result == FRAME_READER_PAUSE) {
        pause_receiving(connection);
    }
    if (connection->paused && !connection->ended && list_empty(&connection->stuck)) {
        list_push(&connection->port->stuck, &connection->stuck);
    }
    return result != FRAME_READER_PAUSE && !connection->ended;
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    TRACE(connection->front->trace, TRACE_WARN, "refused client %s: %s",
          connection_peer(connection).text, sentence);
    connection->protocol->refuse(connection, sentence);
}

static void start_tls(struct client_connection *connection, struct slice bytes)
{
    static const char *const of_client_port[] = {"h2", NULL};
    static const char *const of_etcd_port[] = {"h2", "http/1.1", NULL};
    static const char *const of_http_port[] = {"http/1.1", NULL};
    const struct node_tls *tls = connection->front->tls;
    if (connection->spare == NULL &&
        port_lacks_memory(connection->port, TLS_CONNECTION_COST - CONNECTION_COST)) {
        spare_begin(connection, SPARE_NO_MEMORY);
        spare_heard(connection);
    }
    io_tls_accept(connection->front->io, connection->stream, tls->tls, tls->clients,
                  connection->port->is_http     ? of_http_port
                  : connection->is_at_etcd_port ? of_etcd_port
                                                : of_client_port,
                  bytes);
    connection_start_receiving(connection);
}

/* Looks at the first bytes of a client. Returns false if the protocol does not get them. */
static bool begin(struct client_connection *connection, struct slice bytes)
{
    const struct node_tls *tls = connection->front->tls;
    const bool wants_tls = connection->preface_size == 0 && bytes.data[0] == IO_TLS_FIRST_BYTE;
    const bool is_plain = !io_tls_is_on(connection->stream);
    if (connection->spare != NULL && is_plain && connection->preface_size == 0) {
        spare_heard(connection);
    }
    if (is_plain && wants_tls && tls->tls != NULL) {
        start_tls(connection, bytes);
        return false;
    }
    struct slice earlier = {0};
    if (connection->protocol == NULL) {
        earlier = protocol_choose(connection, bytes);
    }
    if (connection->protocol == NULL) {
        return false;
    }
    connection->has_begun = true;
    if (connection->spare != NULL && !connection->protocol->has_probes) {
        spare_reject(connection);
        return false;
    }
    if (is_plain && wants_tls) {
        refuse(connection,
               "this server does not speak TLS because it has no certificate (--tls-cert)");
        return false;
    }
    if (is_plain && tls->mode == KVAPP_TLS_REQUIRE &&
        (connection->protocol->takes_plaintext == NULL ||
         !connection->protocol->takes_plaintext(connection))) {
        refuse(connection, "this server requires TLS (--tls require)");
        return false;
    }
    const char *distrust = certificates_admit(connection);
    if (distrust != NULL) {
        refuse(connection, distrust);
        return false;
    }
    if (!front_gate_admits(connection, bytes)) {
        return false;
    }
    if (earlier.size > 0) {
        (void)take_bytes(connection, earlier);
    }
    return !connection->ended;
}

static void receive_failed(struct client_connection *connection, int64_t result)
{
    if (result == IO_ERR_TLS) {
        TRACE(connection->front->trace, TRACE_WARN, "TLS error with client %s: %s",
              connection_peer(connection).text, io_tls_error(connection->stream));
    }
    connection_abort(connection);
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct client_connection *connection = CONTAINER_OF(receive, struct client_connection, receive);
    if (connection->closing || (connection->ended && result >= 0)) {
        return;
    }
    if (result < 0) {
        receive_failed(connection, result);
        return;
    }
    connection->port->counts.received_bytes += bytes.size;
    connection->received_bytes += bytes.size;
    connection->active_us = io_now_us(connection->front->io);
    if (read_ahead_is_active(&connection->ahead)) {
        read_ahead_push(connection, bytes);
    } else if (bytes.size == 0) {
        connection->paused = true; /* At the end of the stream, io stops receiving by itself. */
        connection->ahead.has_end = true;
        connection_end(connection);
    } else if (connection->has_begun || begin(connection, bytes)) {
        (void)take_bytes(connection, bytes);
    }
}

/* ---- at the end of a turn ---- */

static void unclog(struct client_connection *connection)
{
    connection->awaits_send = false;
    if (!list_empty(&connection->stuck)) {
        list_remove(&connection->stuck);
        list_push(&connection->port->stuck, &connection->stuck);
    }
    if (connection->protocol->sent != NULL) {
        connection->protocol->sent(connection);
    }
}

static void on_sent(struct send_buffer *out, int64_t error)
{
    struct client_connection *connection = CONTAINER_OF(out, struct client_connection, out);
    connection->port->counts.sent_bytes += out->sent_bytes;
    connection->sent_bytes += out->sent_bytes;
    out->sent_bytes = 0;
    if (connection->awaits_send) {
        unclog(connection);
    }
    if (error != 0) {
        connection_abort(connection);
    } else if (send_buffer_size(out) > 0 || connection->caller.held.size > 0 || connection->ended ||
               connection->protocol->flush != NULL) {
        connection_mark_dirty(connection);
    }
}

static bool is_done(const struct client_connection *connection)
{
    const struct protocol *protocol = connection->protocol;
    return connection->waiting == 0 && send_buffer_size(&connection->out) == 0 &&
           !connection->out.is_holding &&
           (protocol == NULL || protocol->is_done == NULL || protocol->is_done(connection));
}

static void flush(struct client_connection *connection)
{
    if (!connection_is_open(connection)) {
        return;
    }
    if (connection->unfinished > 0) {
        unfinished_update(connection);
    }
    if (connection->caller.held.size > 0) {
        reads_reply_held(&connection->caller);
    }
    if (connection->protocol != NULL && connection->protocol->flush != NULL) {
        connection->protocol->flush(connection);
    }
    send_buffer_flush(&connection->out);
    if (send_buffer_next_us(&connection->out) != UINT64_MAX) {
        connection_mark_dirty(connection);
    }
    if (connection->ended && is_done(connection)) {
        connection_abort(connection);
    }
}

static void flush_all(struct port *port)
{
    if (list_empty(&port->dirty)) {
        return;
    }
    struct list turn;
    list_init(&turn);
    list_move(&turn, &port->dirty);
    for (size_t i = 0; i < TURN_FLUSHES_MAX && !list_empty(&turn); i++) {
        flush(CONTAINER_OF(list_pop(&turn), struct client_connection, dirty));
    }
    if (!list_empty(&turn)) {
        list_move(&turn, &port->dirty);
        list_move(&port->dirty, &turn);
        node_wake(port->front->node);
    }
}

/* Gives the protocol the bytes that were read ahead, and then receives again. */
static void resume(struct client_connection *connection)
{
    const struct read_ahead *ahead = &connection->ahead;
    read_ahead_stop(connection);
    bool takes_more = take_bytes(connection, slice_of(NULL, 0));
    for (size_t i = 0; takes_more && ahead->size > 0 && i < TURN_CHUNKS_MAX; i++) {
        struct read_ahead_chunk *chunk = read_ahead_pop(connection);
        takes_more = take_bytes(connection, slice_of(chunk->bytes, chunk->size));
        free(chunk);
    }
    if (!takes_more || ahead->size > 0) {
        return;
    }
    if (ahead->has_end) {
        connection_end(connection);
    } else {
        list_remove(&connection->stuck);
        connection->paused = false;
        connection_start_receiving(connection);
    }
}

static bool has_read_enough(const struct client_connection *connection)
{
    return send_buffer_size(&connection->out) <= out_max(connection) / 2 &&
           !connection->out.is_holding;
}

static bool may_resume(struct client_connection *connection)
{
    const struct protocol *protocol = connection->protocol;
    return (protocol->takes_more == NULL || protocol->takes_more(connection)) &&
           connection->waiting <= CLIENT_WAITING_MAX / 2 && has_read_enough(connection) &&
           unfinished_may_go_on(connection);
}

static void resume_all(struct port *port)
{
    if (list_empty(&port->stuck)) {
        return;
    }
    struct list turn;
    list_init(&turn);
    list_move(&turn, &port->stuck);
    for (struct list *at = list_pop(&turn); at != NULL; at = list_pop(&turn)) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, stuck);
        if (connection->out.is_sending && !has_read_enough(connection)) {
            connection->awaits_send = true;
            list_push(&port->clogged, at);
            continue;
        }
        list_push(&port->stuck, at);
        const bool has_room =
            !node_is_busy(port->front->node) && port->front->memory->pressure != PRESSURE_CRITICAL;
        if ((port->is_http || has_room) && may_resume(connection)) {
            resume(connection);
            node_wake(port->front->node);
        }
    }
}

void front_resume(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    if (view_is_serving(front->node) && node_has_room(front->node)) {
        resume_all(front->clients);
    }
    if (!list_empty(&front->clients->clogged)) {
        read_ahead_step(front->clients);
    }
}

void front_flush(struct front *front)
{
    flush_all(front->clients);
    features_on_replies_sent(front);
    if (front->http != NULL) {
        resume_all(front->http);
        flush_all(front->http);
    }
}

/* ---- all connections ---- */

struct client_connection *connection_new(struct port *port, struct io_stream *stream)
{
    struct front *front = port->front;
    struct client_connection *connection = memory_new(1, sizeof *connection);
    caller_init(&connection->caller, front->node, on_result);
    connection->caller.takes_replies = takes_replies;
    connection->front = front;
    connection->port = port;
    connection->stream = stream;
    connection->receive.on_done = on_received;
    connection->close.on_done = on_closed;
    list_init(&connection->link);
    list_init(&connection->dirty);
    list_init(&connection->stuck);
    list_init(&connection->ahead.chunks);
    const uint64_t delay_ms = port->is_http ? 0 : front->config->timing.client_delay_ms;
    send_buffer_init(&connection->out, front->io, delay_ms * 1000, on_sent);
    connection->out.stream = stream;
    list_push(&port->connections, &connection->link);
    port->count++;
    connection->opened_ms = front_now_ms(front);
    connection->active_us = io_now_us(front->io);
    client_index_add(connection);
    return connection;
}

void front_start(struct front *front)
{
    struct list *all = &front->clients->connections;
    for (struct list *at = all->next; at != all; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        if (connection->paused && !connection->ended && !connection->closing) {
            connection->paused = false;
            connection_start_receiving(connection);
        }
    }
}

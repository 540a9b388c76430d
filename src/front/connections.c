#include "front/connections.h"

#include "base/memory.h"
#include "front/front.h"
#include "node/node.h"
#include "wire/frame_reader.h"

#include <stdlib.h>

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
    connection->front->count--;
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
    if (connection->closing || connection->stream == NULL) {
        return;
    }
    connection->closing = true;
    connection->ended = true;
    waits_give_up(&connection->node->waits, &connection->caller);
    send_buffer_clear(&connection->out);
    backup_lost(connection);
    if (connection->protocol != NULL && connection->protocol->lost != NULL) {
        connection->protocol->lost(connection);
    }
    unfinished_lost(connection);
    if (connection->spare != NULL) {
        spare_lost(connection);
    }
    list_remove(&connection->stuck);
    io_stream_close(connection->node->io, connection->stream, &connection->close);
}

/* ---- replies ---- */

static uint64_t out_max(const struct client_connection *connection)
{
    if (connection->must_log_in) {
        return STRANGER_OUT_MAX;
    }
    return connection->node->clients.pressure != PRESSURE_NONE
               ? PRESSED_OUT_MAX
               : memory_limit_share(&connection->node->memory, CLIENT_OUT_MAX);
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
        list_push(&connection->front->dirty, &connection->dirty);
    }
}

struct buf *connection_reply_begin(struct client_connection *connection)
{
    bool is_gone = connection->stream == NULL || connection->closing;
    return is_gone ? NULL : send_buffer_begin(&connection->out);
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
           node_is_busy(connection->node);
}

static void start_receiving(struct client_connection *connection)
{
    struct kvapp_node *node = connection->node;
    connection->active_us = io_now_us(node->io);
    connection->receive.is_frugal = client_memory_is_tight(&node->clients);
    io_receive_start(node->io, connection->stream, &connection->receive);
}

static void pause_receiving(struct client_connection *connection)
{
    if (!connection->paused) {
        connection->paused = true;
        io_receive_pause(connection->node->io, connection->stream);
    }
}

void connection_end(struct client_connection *connection)
{
    if (!connection->ended) {
        connection->ended = true;
        waits_give_up(&connection->node->waits, &connection->caller);
        list_remove(&connection->stuck);
        pause_receiving(connection);
    }
    connection_mark_dirty(connection);
}

static void take_bytes(struct client_connection *connection, struct slice bytes)
{
    const enum memory_pressure pressure = client_memory_pressure(&connection->node->clients);
    int result = connection->protocol->take(connection, bytes);
    if (result == 0 && (unfinished_waits(connection) ||
                        (pressure == PRESSURE_CRITICAL && !connection->front->is_http))) {
        result = FRAME_READER_PAUSE;
    }
    if (result == FRAME_READER_PAUSE) {
        pause_receiving(connection);
    }
    if (connection->paused && !connection->ended && list_empty(&connection->stuck)) {
        list_push(&connection->front->stuck, &connection->stuck);
    }
}

static void use_protocol(struct client_connection *connection, const struct protocol *protocol)
{
    connection->protocol = protocol;
    protocol->open(connection);
}

static const struct protocol *protocol_by_byte(const struct front *front, uint8_t first)
{
    const struct protocol *const *protocol = front->protocols;
    while (!(*protocol)->begins_with(first)) {
        protocol++;
    }
    return *protocol;
}

/* Chooses the protocol, unless the bytes so far are only the start of the preface. Returns the
 * bytes that have arrived before these. */
static struct slice choose_protocol(struct client_connection *connection, struct slice bytes)
{
    const struct front *front = connection->front;
    const struct slice earlier = slice_of(front->grpc->preface, connection->preface_size);
    const struct slice missing = slice_of_string(front->grpc->preface + earlier.size);
    if (slice_has_prefix(bytes, missing)) {
        use_protocol(connection, front->grpc);
    } else if (slice_has_prefix(missing, bytes)) {
        connection->preface_size += (uint8_t)bytes.size;
    } else if (connection->is_at_etcd_port) {
        use_protocol(connection, front->gateway);
    } else {
        use_protocol(connection,
                     protocol_by_byte(front, *(earlier.size > 0 ? earlier : bytes).data));
    }
    return earlier;
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    TRACE(&connection->node->trace, TRACE_WARN, "refused the client %s: %s", peer, sentence);
    connection->protocol->refuse(connection, sentence);
}

/* Whether there is no memory for this cost of a connection. The HTTP port has its own small limit.
 */
static bool lacks_memory(const struct front *front, size_t cost)
{
    return !front->is_http && !client_memory_admits(&front->node->clients, cost);
}

static void start_tls(struct client_connection *connection, struct slice bytes)
{
    static const char *const of_client_port[] = {"h2", NULL};
    static const char *const of_etcd_port[] = {"h2", "http/1.1", NULL};
    static const char *const of_http_port[] = {"http/1.1", NULL};
    const struct node_tls *tls = &connection->node->tls;
    if (connection->spare == NULL &&
        lacks_memory(connection->front, TLS_CONNECTION_COST - CONNECTION_COST)) {
        spare_begin(connection, SPARE_NO_MEMORY);
        spare_heard(connection);
    }
    io_tls_accept(connection->node->io, connection->stream, tls->tls, tls->clients,
                  connection->front->is_http    ? of_http_port
                  : connection->is_at_etcd_port ? of_etcd_port
                                                : of_client_port,
                  bytes);
    start_receiving(connection);
}

/* Looks at the first bytes of a client. Returns false if the protocol does not get them. */
static bool begin(struct client_connection *connection, struct slice bytes)
{
    const struct node_tls *tls = &connection->node->tls;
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
        earlier = choose_protocol(connection, bytes);
    }
    if (connection->protocol == NULL) {
        return false;
    }
    connection->has_begun = true;
    if (connection->spare != NULL && !connection->protocol->has_probes) {
        connection_abort(connection);
        return false;
    }
    if (is_plain && wants_tls) {
        refuse(connection, "this server does not speak TLS, as it has no certificate (--tls-cert)");
        return false;
    }
    if (is_plain && tls->mode == KVAPP_TLS_REQUIRE) {
        refuse(connection, "this server requires TLS (--tls require)");
        return false;
    }
    if (earlier.size > 0) {
        take_bytes(connection, earlier);
    }
    return !connection->ended;
}

static void receive_failed(struct client_connection *connection, int64_t result)
{
    if (result == IO_ERR_TLS) {
        char peer[ADDRESS_SIZE_MAX];
        io_stream_peer(connection->stream, peer);
        TRACE(&connection->node->trace, TRACE_WARN, "TLS with the client %s failed: %s", peer,
              io_tls_error(connection->stream));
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
    connection->front->counts.received_bytes += bytes.size;
    connection->active_us = io_now_us(connection->node->io);
    if (bytes.size == 0) {
        connection->paused = true; /* At the end of the stream, io stops receiving by itself. */
        connection_end(connection);
        return;
    }
    if (connection->has_begun || begin(connection, bytes)) {
        take_bytes(connection, bytes);
    }
}

/* ---- at the end of a turn ---- */

static void on_sent(struct send_buffer *out, int64_t error)
{
    struct client_connection *connection = CONTAINER_OF(out, struct client_connection, out);
    connection->front->counts.sent_bytes += out->sent_bytes;
    out->sent_bytes = 0;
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
           (protocol == NULL || protocol->is_done == NULL || protocol->is_done(connection));
}

static void flush(struct client_connection *connection)
{
    if (connection->closing || connection->stream == NULL) {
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

static void flush_all(struct front *front)
{
    if (list_empty(&front->dirty)) {
        return;
    }
    struct list turn;
    list_init(&turn);
    list_move(&turn, &front->dirty);
    for (struct list *at = list_pop(&turn); at != NULL; at = list_pop(&turn)) {
        flush(CONTAINER_OF(at, struct client_connection, dirty));
    }
}

static void resume(struct client_connection *connection)
{
    list_remove(&connection->stuck);
    connection->paused = false;
    take_bytes(connection, slice_of(NULL, 0));
    if (!connection->paused && !connection->ended) {
        start_receiving(connection);
    }
}

static bool may_resume(struct client_connection *connection)
{
    const struct protocol *protocol = connection->protocol;
    return (protocol->takes_more == NULL || protocol->takes_more(connection)) &&
           connection->waiting <= CLIENT_WAITING_MAX / 2 &&
           send_buffer_size(&connection->out) <= out_max(connection) / 2 &&
           !connection->out.is_holding && unfinished_may_go_on(connection);
}

static void resume_all(struct front *front)
{
    if (list_empty(&front->stuck)) {
        return;
    }
    struct kvapp_node *node = front->node;
    struct list turn;
    list_init(&turn);
    list_move(&turn, &front->stuck);
    for (struct list *at = list_pop(&turn); at != NULL; at = list_pop(&turn)) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, stuck);
        list_push(&front->stuck, at);
        const bool has_room = !node_is_busy(node) && node->clients.pressure != PRESSURE_CRITICAL;
        if ((front->is_http || has_room) && may_resume(connection)) {
            resume(connection);
            node->shared.more_work = true;
        }
    }
}

void front_resume(struct kvapp_node *node)
{
    if (node->shared.state == NODE_SERVING &&
        node->shared.waiting_bytes <= memory_limit_share(&node->memory, NODE_WAITING_MAX) / 2) {
        resume_all(node->front);
    }
}

void front_flush(struct kvapp_node *node)
{
    flush_all(node->front);
    native_stats_end_turn(node);
    if (node->front->http != NULL) {
        resume_all(node->front->http);
        flush_all(node->front->http);
    }
}

/* ---- all connections ---- */

/* Closes the connection whose last request is the oldest. Returns false if all are being closed. */
static bool make_room(struct front *front)
{
    const struct list *all = &front->connections;
    for (struct list *at = all->next; at != all; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        if (!connection->closing && connection->stream != NULL) {
            connection_abort(connection);
            return true;
        }
    }
    return false;
}

static void admit(struct front *front, struct io_stream *stream, int64_t error,
                  bool is_at_etcd_port)
{
    struct kvapp_node *node = front->node;
    if (stream == NULL) {
        TRACE(&node->trace, TRACE_WARN, "cannot accept a client: %s", io_error_sentence(error));
        return;
    }
    const bool is_full = front_client_count(front) >= front->count_max;
    if (is_full && front->is_http && !make_room(front)) {
        TRACE(&node->trace, TRACE_WARN, "rejected a client: %zu are connected", front->count);
        front->counts.rejected++;
        io_stream_close(node->io, stream, NULL);
        return;
    }
    struct client_connection *connection = memory_new(1, sizeof *connection);
    caller_init(&connection->caller, node, on_result);
    connection->caller.takes_replies = takes_replies;
    connection->node = node;
    connection->front = front;
    connection->stream = stream;
    connection->is_at_etcd_port = is_at_etcd_port;
    connection->receive.on_done = on_received;
    connection->close.on_done = on_closed;
    list_init(&connection->link);
    list_init(&connection->dirty);
    list_init(&connection->stuck);
    const uint64_t delay_ms = front->is_http ? 0 : node->config.timing.client_delay_ms;
    send_buffer_init(&connection->out, node->io, delay_ms * 1000, on_sent);
    connection->out.stream = stream;
    list_push(&front->connections, &connection->link);
    front->count++;
    if (is_full && !front->is_http) {
        spare_begin(connection, SPARE_TOO_MANY);
    } else if (lacks_memory(front, CONNECTION_COST)) {
        spare_begin(connection, SPARE_NO_MEMORY);
    } else {
        front->counts.accepted++;
    }
    if (front->is_http) {
        use_protocol(connection, front->protocols[0]);
    }
    if (node->shared.state == NODE_SERVING || front->is_http) {
        start_receiving(connection);
    } else {
        connection->paused = true;
    }
}

static void on_accepted(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    admit(CONTAINER_OF(accept, struct front, accept), stream, error, false);
}

static void on_accepted_for_etcd(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    admit(CONTAINER_OF(accept, struct front, etcd_accept), stream, error, true);
}

struct front *front_new(struct kvapp_node *node)
{
    struct front *front = memory_new(1, sizeof *front);
    front->node = node;
    front->count_max = CLIENTS_MAX;
    front->count_limit = CLIENTS_MAX;
    front->accept.on_done = on_accepted;
    front->etcd_accept.on_done = on_accepted_for_etcd;
    list_init(&front->connections);
    list_init(&front->spares.open);
    list_init(&front->dirty);
    list_init(&front->stuck);
    backups_init(front);
    return front;
}

void front_start(struct kvapp_node *node)
{
    struct list *all = &node->front->connections;
    for (struct list *at = all->next; at != all; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        connection->paused = false;
        start_receiving(connection);
    }
}

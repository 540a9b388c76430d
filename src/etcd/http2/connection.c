/*
 * An HTTP/2 connection. Received bytes are fed to nghttp2, and its output is collected at the end
 * of a turn. nghttp2 never touches a socket, so this also runs in the simulator.
 *
 * A client may send any number of pings and cancel any number of calls. Neither can fill the
 * memory: the server stops reading while replies pile up or the node is busy.
 */
#include "base/memory.h"
#include "etcd/call_stats.h"
#include "etcd/gateway/gateway.h"
#include "etcd/http2/http2.h"
#include "etcd/http2/stream.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/transport.h"
#include "server/connections/front.h"
#include "wire/native_frames/frame_reader.h"

#include <stdlib.h>

enum {
    STREAMS_MAX = 32768,         /* Clients wait with further calls. */
    STREAM_WINDOW = 128 * 1024,  /* bytes that a client may send on a stream unasked */
    CONNECTION_WINDOW = 1 << 30, /* TCP holds a whole connection back. */
    QUEUED_FRAMES_MAX = 4096,    /* With more frames to send, the server does not read. */
    SEND_SIZE = 512 * 1024,      /* Beyond this, bytes wait in their streams, which take turns. */
    FRAME_COST = 256,            /* bytes of a frame in nghttp2's queue */
};

struct http2_connection {
    struct http2_streams streams;
    struct http2_headers headers; /* of the request that arrives; those of two never mix */
};

static struct http2_connection *http2_of(const struct client_connection *connection)
{
    return connection->state;
}

/* ---- headers ---- */

enum { HEADER_COST = 32 }; /* what each header counts besides its bytes (RFC 9113, 6.5.2) */

#define NAME(text) {(const uint8_t *)(text), sizeof(text) - 1}

static const struct slice names[HTTP2_HEADERS] = {
    [HEADER_METHOD] = NAME(":method"),
    [HEADER_PATH] = NAME(":path"),
    [HEADER_AUTHORITY] = NAME(":authority"),
    [HEADER_CONTENT_TYPE] = NAME("content-type"),
    [HEADER_GRPC_TIMEOUT] = NAME("grpc-timeout"),
    [HEADER_GRPC_ENCODING] = NAME("grpc-encoding"),
    [HEADER_TOKEN] = NAME("token"),
    [HEADER_HAS_LEADER] = NAME("hasleader"),
    [HEADER_AUTHORIZATION] = NAME("authorization"),
    [HEADER_CONTENT_LENGTH] = NAME("content-length"),
    [HEADER_HOST] = NAME("host"),
    [HEADER_ORIGIN] = NAME("origin"),
    [HEADER_GATEWAY_TOKEN] = NAME("grpc-metadata-token"),
    [HEADER_GATEWAY_AUTHORIZATION] = NAME("grpc-metadata-authorization"),
    [HEADER_GATEWAY_HAS_LEADER] = NAME("grpc-metadata-hasleader"),
};

static void http2_headers_clear(struct http2_headers *headers)
{
    buf_clear(&headers->bytes);
    *headers = (struct http2_headers){.bytes = headers->bytes};
}

static void http2_headers_add(struct http2_headers *headers, struct slice name, struct slice value)
{
    headers->size += name.size + value.size + HEADER_COST;
    for (size_t i = 0; i < HTTP2_HEADERS && headers->size <= HTTP2_HEADERS_SIZE_MAX; i++) {
        if (slice_equal(name, names[i])) {
            headers->values[i].at = (uint16_t)headers->bytes.size;
            headers->values[i].size = (uint16_t)value.size;
            headers->values[i].is_present = true;
            buf_append_slice(&headers->bytes, value);
            return;
        }
    }
}

struct slice http2_header(const struct http2_headers *headers, enum http2_header header)
{
    const size_t size = headers->values[header].size;
    return size == 0 ? slice_of_string("")
                     : slice_of(headers->bytes.data + headers->values[header].at, size);
}

bool http2_header_is(const struct http2_headers *headers, enum http2_header header,
                     const char *text)
{
    return slice_equal_string(http2_header(headers, header), text);
}

struct slice http2_either_header(const struct http2_headers *headers, enum http2_header first,
                                 enum http2_header second)
{
    return http2_header(headers, headers->values[first].size > 0 ? first : second);
}

/* ---- requests ---- */

static void go_away(struct client_connection *connection, uint32_t error, const char *sentence)
{
    nghttp2_session *session = http2_of(connection)->streams.session;
    (void)nghttp2_submit_goaway(session, 0, nghttp2_session_get_last_proc_stream_id(session), error,
                                (const uint8_t *)sentence, strlen(sentence));
    connection_mark_dirty(connection);
}

/* A spare connection serves one probe. Any other request is refused as not processed, so its client
 * can safely send it to another server. */
static bool admits_on_spare(struct http2_connection *http2, int32_t id)
{
    struct client_connection *connection = http2->streams.connection;
    const struct slice path = http2_header(&http2->headers, HEADER_PATH);
    const bool is_probe = grpc_is_probe(path) || gateway_is_probe(path);
    if (is_probe) {
        spare_note_probe(connection);
    } else {
        (void)nghttp2_submit_rst_stream(http2->streams.session, 0, id, NGHTTP2_REFUSED_STREAM);
    }
    go_away(connection, NGHTTP2_NO_ERROR, "too many clients are connected");
    return is_probe;
}

static void begin_request(struct http2_connection *http2, int32_t id)
{
    if (http2->streams.connection->spare != NULL && !admits_on_spare(http2, id)) {
        return;
    }
    if (slice_has_prefix(http2_header(&http2->headers, HEADER_CONTENT_TYPE),
                         slice_of_string("application/grpc"))) {
        grpc_begin_call(&http2->streams, id, &http2->headers);
    } else {
        gateway_begin_stream(&http2->streams, id, &http2->headers);
    }
}

/* ---- what nghttp2 calls ---- */

static int on_headers_begun(nghttp2_session *, const nghttp2_frame *, void *context)
{
    struct http2_connection *http2 = context;
    http2_headers_clear(&http2->headers);
    return 0;
}

static int on_header(nghttp2_session *, const nghttp2_frame *, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t,
                     void *context)
{
    struct http2_connection *http2 = context;
    http2_headers_add(&http2->headers, slice_of(name, name_size), slice_of(value, value_size));
    return 0;
}

static bool ends_stream(const nghttp2_frame *frame)
{
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

static int on_frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        begin_request(context, frame->hd.stream_id);
    }
    if (ends_stream(frame)) {
        struct http2_stream *stream =
            nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        if (stream != NULL) {
            http2_stream_receive_end(stream);
        }
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t, int32_t id, const uint8_t *data, size_t size,
                   void *)
{
    struct http2_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    (void)nghttp2_session_consume_connection(session, size);
    if (stream != NULL) {
        http2_stream_receive(stream, slice_of(data, size));
    }
    return 0;
}

/* After the response, a client that still sends is told to stop (RFC 9113, 8.1). */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *)
{
    if (ends_stream(frame) &&
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0) {
        (void)nghttp2_submit_rst_stream(session, 0, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t id, uint32_t, void *)
{
    struct http2_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream != NULL) {
        http2_stream_free(stream);
    }
    return 0;
}

/* With the functions of base/memory.h, no call of nghttp2 fails for lack of memory. */

static void *reallocate(void *memory, size_t size, void *)
{
    return memory_grow(memory, size == 0 ? 1 : size);
}

static void *allocate(size_t size, void *context)
{
    return reallocate(NULL, size, context);
}

static void *allocate_zeros(size_t count, size_t size, void *)
{
    return memory_new(count, size);
}

static void release(void *memory, void *)
{
    free(memory);
}

/* ---- the protocol ---- */

static nghttp2_session *session_new(struct http2_connection *http2)
{
    nghttp2_mem memory = {NULL, allocate, release, allocate_zeros, reallocate};
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *options = NULL;
    nghttp2_session *session = NULL;
    if (nghttp2_session_callbacks_new(&callbacks) != 0 || nghttp2_option_new(&options) != 0) {
        memory_exhausted("an HTTP/2 session");
    }
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_headers_begun);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame_received);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
    /* The rules of HTTP would refuse old Go clients, whose :authority may be a whole URL. */
    nghttp2_option_set_no_http_messaging(options, 1);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    nghttp2_option_set_max_outbound_ack(options, SIZE_MAX);
    nghttp2_option_set_stream_reset_rate_limit(options, UINT32_MAX, UINT32_MAX);
    CHECK(nghttp2_session_server_new3(&session, callbacks, http2, options, &memory) == 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    return session;
}

static void open_state(struct client_connection *connection)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HTTP2_HEADERS_SIZE_MAX},
    };
    struct http2_connection *http2 = memory_new(1, sizeof *http2);
    nghttp2_session *session = session_new(http2);
    connection->state = http2;
    http2_streams_init(&http2->streams, connection);
    http2->streams.session = session;
    CHECK(nghttp2_submit_settings(session, 0, settings, sizeof settings / sizeof settings[0]) == 0);
    CHECK(nghttp2_session_set_local_window_size(session, 0, 0, CONNECTION_WINDOW) == 0);
}

static void lost(struct client_connection *connection)
{
    http2_streams_close(&http2_of(connection)->streams);
}

static void close_state(struct client_connection *connection)
{
    struct http2_connection *http2 = http2_of(connection);
    nghttp2_session_del(http2->streams.session);
    buf_done(&http2->headers.bytes);
    free(http2);
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    go_away(connection, NGHTTP2_PROTOCOL_ERROR, sentence);
    connection_end(connection);
}

static bool takes_more(const struct client_connection *connection)
{
    return nghttp2_session_get_outbound_queue_size(http2_of(connection)->streams.session) <
           QUEUED_FRAMES_MAX;
}

static int take(struct client_connection *connection, struct slice bytes)
{
    nghttp2_session *session = http2_of(connection)->streams.session;
    const ssize_t result =
        bytes.size == 0 ? 0 : nghttp2_session_mem_recv(session, bytes.data, bytes.size);
    if (result < 0) {
        refuse(connection, nghttp2_strerror((int)result));
        return FRAME_READER_PAUSE;
    }
    connection_mark_dirty(connection);
    return takes_more(connection) && !calls_must_pause(connection) ? 0 : FRAME_READER_PAUSE;
}

static void flush(struct client_connection *connection)
{
    struct http2_streams *streams = &http2_of(connection)->streams;
    http2_streams_submit(streams);
    if (nghttp2_session_want_write(streams->session) != 0) {
        struct buf *out = send_buffer_begin(&connection->out);
        const uint8_t *bytes = NULL;
        ssize_t size = 0;
        while (send_buffer_size(&connection->out) < SEND_SIZE &&
               (size = nghttp2_session_mem_send(streams->session, &bytes)) > 0) {
            buf_append(out, bytes, (size_t)size);
        }
        send_buffer_end(&connection->out);
    }
    /* After GOAWAY, nghttp2 wants nothing more once the last stream has ended. */
    if (!connection->ended && nghttp2_session_want_read(streams->session) == 0 &&
        nghttp2_session_want_write(streams->session) == 0) {
        connection_end(connection);
    }
}

static size_t partial_size(const struct client_connection *connection)
{
    return http2_of(connection)->streams.kept;
}

static size_t memory(const struct client_connection *connection)
{
    const struct http2_streams *streams = &http2_of(connection)->streams;
    return streams->kept + streams->held + streams->unsent +
           nghttp2_session_get_outbound_queue_size(streams->session) * FRAME_COST;
}

const struct protocol http2_protocol = {
    .name = "etcd",
    .preface = "PRI * HTTP/2.0",
    .has_probes = true,
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    /* After the server's SETTINGS, gRPC would balance calls to this connection, and etcd's clients
     * do not retry a write that fails. Without them, it treats the server as unavailable. */
    .turn_away = NULL,
    .reply = etcd_take_answer,
    .flush = flush,
    .lost = lost,
    .takes_more = takes_more,
    .partial_size = partial_size,
    .memory = memory,
    .write_metrics = call_stats_write,
    .put_panels = etcd_put_panels,
    .put_commands = call_stats_put,
    .count_commands = call_stats_count,
};

void http2_send_away(struct front *front)
{
    LIST_EACH (struct client_connection, connection, &front->clients->connections, link) {
        if (connection->protocol == &http2_protocol && !connection->ended) {
            go_away(connection, NGHTTP2_NO_ERROR, "the server is shutting down");
        }
    }
}

/*
 * A connection of HTTP/2. nghttp2 gets the bytes that arrive, and is asked for bytes at the end of
 * a turn. It has no socket, so this also runs in the simulator.
 *
 * A client may send any number of pings and cancel any number of calls. Neither can fill the
 * memory: the server stops reading while replies pile up or the node is busy.
 */
#include "base/memory.h"
#include "front/etcd/call_stats.h"
#include "front/etcd/cluster/ask_leader.h"
#include "front/etcd/cluster/cluster.h"
#include "front/etcd/grpc/framing.h"
#include "front/etcd/grpc/grpc.h"
#include "front/etcd/grpc/stream.h"
#include "front/etcd/services.h"
#include "front/front.h"
#include "node/node.h"
#include "wire/frame_reader.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    STREAMS_MAX = 32768,          /* Clients wait with further calls. */
    STREAM_WINDOW = 128 * 1024,   /* bytes that a client may send on a stream unasked */
    CONNECTION_WINDOW = 1 << 30,  /* TCP holds a whole connection back. */
    HEADERS_SIZE_MAX = 16 * 1024, /* of a request */
    HEADER_COST = 32,             /* what each header counts besides its bytes (RFC 9113, 6.5.2) */
    QUEUED_FRAMES_MAX = 4096,     /* With more frames to send, the server does not read. */
    SEND_SIZE = 512 * 1024,       /* Beyond this, bytes wait in their streams, which take turns. */
    FRAME_COST = 256,             /* bytes of a frame in nghttp2's queue */
    TEXT_SIZE = 192,
};

struct grpc_connection {
    struct grpc_streams streams;
    /* The request whose headers arrive. Those of different requests never mix. */
    struct call_head head;
    struct buf token;
    size_t headers_size;
    unsigned refusal; /* a status code; CALL_OK: none */
    char refusal_text[TEXT_SIZE];
};

static struct grpc_connection *grpc_of(const struct client_connection *connection)
{
    return connection->state;
}

/* ---- the headers of a request ---- */

static void refuse_call(struct grpc_connection *grpc, unsigned code, const char *text,
                        struct slice value)
{
    const int shown = value.size < TEXT_SIZE ? (int)value.size : TEXT_SIZE;
    grpc->refusal = code;
    (void)snprintf(grpc->refusal_text, TEXT_SIZE, "%s%.*s", text, shown, (const char *)value.data);
}

static bool is(struct slice text, const char *word)
{
    return text.size == strlen(word) && memcmp(text.data, word, text.size) == 0;
}

static void take_header(struct grpc_connection *grpc, struct slice name, struct slice value)
{
    if (is(name, ":path")) {
        grpc->head.method = etcd_method_named(value);
        if (grpc->head.method == NULL) {
            refuse_call(grpc, CALL_UNIMPLEMENTED, "unknown method ", value);
        }
    } else if (is(name, "content-type")) {
        if (!slice_has_prefix(value, slice_of_string("application/grpc"))) {
            refuse_call(grpc, CALL_INVALID_ARGUMENT, "HTTP/2 is for gRPC here, not for ", value);
        }
    } else if (is(name, "grpc-timeout")) {
        if (!grpc_parse_timeout(value, &grpc->head.timeout_us)) {
            refuse_call(grpc, CALL_INTERNAL, "malformed grpc-timeout: ", value);
        }
    } else if (is(name, "grpc-encoding")) {
        if (!is(value, "identity")) {
            refuse_call(grpc, CALL_UNIMPLEMENTED, "grpc: this server has no compression ", value);
        }
    } else if (is(name, "token") || (is(name, "authorization") && grpc->token.size == 0)) {
        buf_clear(&grpc->token);
        buf_append_slice(&grpc->token, value);
    } else if (is(name, "hasleader")) {
        grpc->head.needs_leader = is(value, "true");
    } else if (is(name, "origin")) {
        refuse_call(grpc, CALL_PERMISSION_DENIED, "this server takes no calls of the web page ",
                    value);
    }
}

static void begin_call(struct grpc_connection *grpc, int32_t id)
{
    struct grpc_stream *stream = grpc_stream_new(&grpc->streams, id);
    if (grpc->refusal != CALL_OK) {
        grpc_stream_refuse(stream, grpc->refusal, grpc->refusal_text);
    } else if (grpc->head.method == NULL) {
        grpc_stream_refuse(stream, CALL_UNIMPLEMENTED, "the request names no method");
    } else {
        grpc->head.token = buf_slice(&grpc->token);
        grpc_stream_open_call(stream, &grpc->head);
    }
}

/* ---- what nghttp2 calls ---- */

static int on_headers_begun(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct grpc_connection *grpc = context;
    (void)session;
    (void)frame;
    grpc->head = (struct call_head){0};
    grpc->headers_size = 0;
    grpc->refusal = CALL_OK;
    buf_clear(&grpc->token);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *context)
{
    struct grpc_connection *grpc = context;
    (void)session;
    (void)frame;
    (void)flags;
    grpc->headers_size += name_size + value_size + HEADER_COST;
    if (grpc->headers_size > HEADERS_SIZE_MAX) {
        refuse_call(grpc, CALL_RESOURCE_EXHAUSTED, "the metadata have more than 16 KiB",
                    slice_of_string(""));
    } else {
        take_header(grpc, slice_of(name, name_size), slice_of(value, value_size));
    }
    return 0;
}

static int on_frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    const bool is_headers = frame->hd.type == NGHTTP2_HEADERS;
    if (is_headers && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        begin_call(context, frame->hd.stream_id);
    }
    if ((is_headers || frame->hd.type == NGHTTP2_DATA) &&
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        struct grpc_stream *stream =
            nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
        if (stream != NULL) {
            grpc_stream_receive_end(stream);
        }
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t size, void *context)
{
    struct grpc_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    (void)flags;
    (void)context;
    (void)nghttp2_session_consume_connection(session, size);
    if (stream != NULL) {
        grpc_stream_receive(stream, slice_of(data, size));
    }
    return 0;
}

/* After the trailers, a client that still sends is told to stop (RFC 9113, 8.1). */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    (void)context;
    if (frame->hd.type == NGHTTP2_HEADERS && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0) {
        (void)nghttp2_submit_rst_stream(session, 0, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t id, uint32_t error, void *context)
{
    struct grpc_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    (void)error;
    (void)context;
    if (stream != NULL) {
        grpc_stream_free(stream);
    }
    return 0;
}

/* With the functions of base/memory.h, no call of nghttp2 fails for lack of memory. */

static void *reallocate(void *memory, size_t size, void *context)
{
    (void)context;
    return memory_grow(memory, size == 0 ? 1 : size);
}

static void *allocate(size_t size, void *context)
{
    return reallocate(NULL, size, context);
}

static void *allocate_zeros(size_t count, size_t size, void *context)
{
    (void)context;
    return memory_new(count, size);
}

static void release(void *memory, void *context)
{
    (void)context;
    free(memory);
}

/* ---- the protocol ---- */

static nghttp2_session *session_new(struct grpc_connection *grpc)
{
    nghttp2_mem memory = {NULL, allocate, release, allocate_zeros, reallocate};
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *options = NULL;
    nghttp2_session *session = NULL;
    if (nghttp2_session_callbacks_new(&callbacks) != 0 || nghttp2_option_new(&options) != 0) {
        memory_exhausted("a session of HTTP/2");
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
    CHECK(nghttp2_session_server_new3(&session, callbacks, grpc, options, &memory) == 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    return session;
}

static void open_state(struct client_connection *connection)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HEADERS_SIZE_MAX},
    };
    struct grpc_connection *grpc = memory_new(1, sizeof *grpc);
    nghttp2_session *session = session_new(grpc);
    connection->state = grpc;
    grpc_streams_init(&grpc->streams, connection);
    grpc->streams.session = session;
    CHECK(nghttp2_submit_settings(session, 0, settings, sizeof settings / sizeof settings[0]) == 0);
    CHECK(nghttp2_session_set_local_window_size(session, 0, 0, CONNECTION_WINDOW) == 0);
}

static void lost(struct client_connection *connection)
{
    grpc_streams_close(&grpc_of(connection)->streams);
}

static void close_state(struct client_connection *connection)
{
    struct grpc_connection *grpc = grpc_of(connection);
    nghttp2_session_del(grpc->streams.session);
    buf_done(&grpc->token);
    free(grpc);
}

static void go_away(struct client_connection *connection, uint32_t error, const char *sentence)
{
    nghttp2_session *session = grpc_of(connection)->streams.session;
    (void)nghttp2_submit_goaway(session, 0, nghttp2_session_get_last_proc_stream_id(session), error,
                                (const uint8_t *)sentence, strlen(sentence));
    connection_mark_dirty(connection);
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    go_away(connection, NGHTTP2_PROTOCOL_ERROR, sentence);
    connection_end(connection);
}

static bool takes_more(const struct client_connection *connection)
{
    return nghttp2_session_get_outbound_queue_size(grpc_of(connection)->streams.session) <
           QUEUED_FRAMES_MAX;
}

static int take(struct client_connection *connection, struct slice bytes)
{
    nghttp2_session *session = grpc_of(connection)->streams.session;
    const ssize_t result =
        bytes.size == 0 ? 0 : nghttp2_session_mem_recv(session, bytes.data, bytes.size);
    if (result < 0) {
        refuse(connection, nghttp2_strerror((int)result));
        return FRAME_READER_PAUSE;
    }
    connection_mark_dirty(connection);
    return takes_more(connection) && !node_is_busy(connection->node) ? 0 : FRAME_READER_PAUSE;
}

static void flush(struct client_connection *connection)
{
    struct grpc_streams *streams = &grpc_of(connection)->streams;
    grpc_streams_submit(streams);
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
    return grpc_of(connection)->streams.kept;
}

static size_t memory(const struct client_connection *connection)
{
    const struct grpc_streams *streams = &grpc_of(connection)->streams;
    return streams->kept + streams->unsent +
           nghttp2_session_get_outbound_queue_size(streams->session) * FRAME_COST;
}

const struct protocol grpc_protocol = {
    .preface = "PRI * HTTP/2.0",
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .reply = etcd_take_answer,
    .flush = flush,
    .lost = lost,
    .takes_more = takes_more,
    .partial_size = partial_size,
    .memory = memory,
    .write_metrics = etcd_write_metrics,
    .put_commands = call_stats_put,
    .count_commands = call_stats_count,
};

void grpc_send_away(struct kvapp_node *node)
{
    const struct list *all = &node->front->connections;
    for (struct list *at = all->next; at != all; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        if (connection->protocol == &grpc_protocol && !connection->ended) {
            go_away(connection, NGHTTP2_NO_ERROR, "the server stops");
        }
    }
}

/*
 * Streams of HTTP/2. A service only appends to a stream; nghttp2 hears of it at the end of the
 * turn. So a call that is answered at once is one block of headers, data and trailers.
 *
 * Flow control works for each stream. A call without room keeps its client's messages, and the
 * client gets no more window for that stream. The window of the connection is never held back.
 */
#include "front/etcd/grpc/stream.h"

#include "base/memory.h"
#include "base/number.h"
#include "etcd/errors.h"
#include "front/etcd/etcd_front.h"
#include "front/etcd/grpc/framing.h"
#include "front/front.h"
#include "node/node.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    KIB = 1024,
    MIB = 1024 * KIB,
    /* Bytes that a client has not read. A stream has room below STREAM_UNSENT. Once its connection
     * has CONNECTION_UNSENT, only an empty stream has room, so that unread streams stop no others.
     * At CONNECTION_UNSENT_MAX none has. That limit falls to the lower one while all connections
     * together have ALL_UNSENT. */
    STREAM_UNSENT = 256 * KIB,
    CONNECTION_UNSENT = 4 * MIB,
    CONNECTION_UNSENT_MAX = 64 * MIB,
    ALL_UNSENT = 256 * MIB,
    /* The response to a transaction comes whole, whether there is room or not. Beyond this on a
     * connection, one of more than STREAM_UNSENT bytes is dropped. */
    CONNECTION_OVERFLOW = 256 * MIB,
    /* Bytes of a connection's messages that were not handed to their calls yet. Above KEPT, the
     * client may go on with one message at a time. Above KEPT_MAX, calls are refused. */
    KEPT = 8 * MIB,
    KEPT_MAX = 64 * MIB,
    IDLE_CAPACITY = 1 * KIB, /* what an empty buffer may keep */
};

struct grpc_stream {
    struct grpc_streams *streams;
    struct etcd_call *call; /* NULL: it is over */
    int32_t id;
    struct list link;      /* in streams->all */
    struct list ready;     /* in streams->ready */
    struct list receiving; /* in streams->receiving */

    struct buf in;
    size_t unacknowledged; /* bytes for which the client has got no new window */
    bool waits_for_room;   /* `in` begins with a whole message */
    bool has_body_ended;

    struct buf out;
    size_t out_taken;    /* bytes of `out` that nghttp2 has taken */
    size_t message_size; /* of the newest message, with its prefix */
    size_t message_left; /* bytes of it that the service has not sent yet */
    bool has_headers;    /* nghttp2 has got the headers of the response. */
    unsigned code;       /* once the call is over */
    struct buf text;     /* the same; percent-encoded */
};

static void mark_ready(struct grpc_stream *stream)
{
    if (list_empty(&stream->ready)) {
        list_push(&stream->streams->ready, &stream->ready);
        connection_mark_dirty(stream->streams->connection);
    }
}

/* ---- from the client ---- */

static void refuse_message(struct grpc_stream *stream, enum grpc_found found, size_t size)
{
    char text[96];
    if (found == GRPC_FOUND_COMPRESSED) {
        etcd_call_finish(stream->call, CALL_UNIMPLEMENTED, "grpc: this server has no compression");
        return;
    }
    /* Programs look for these words of gRPC's library for Go. */
    (void)snprintf(text, sizeof text, "grpc: received message larger than max (%zu vs. %d)", size,
                   CALL_MESSAGE_SIZE_MAX);
    etcd_call_finish(stream->call, CALL_RESOURCE_EXHAUSTED, text);
}

/* Hands whole messages to the call while it takes them. Returns how many bytes they had. */
static size_t hand_over(struct grpc_stream *stream, struct slice bytes)
{
    size_t at = 0;
    while (stream->call != NULL && !stream->waits_for_room && at < bytes.size) {
        struct slice message = {0};
        const enum grpc_found found = grpc_find_message(slice_of(bytes.data + at, bytes.size - at),
                                                        CALL_MESSAGE_SIZE_MAX, &message);
        if (found == GRPC_FOUND_PART) {
            break;
        }
        if (found != GRPC_FOUND_MESSAGE) {
            refuse_message(stream, found, message.size);
        } else if (call_takes_message(stream->call)) {
            at += GRPC_PREFIX_SIZE + message.size;
            call_take_message(stream->call, message);
        } else {
            stream->waits_for_room = true;
        }
    }
    return at;
}

static uint64_t kept_max(const struct kvapp_node *node)
{
    const uint64_t most = (KEPT_MAX / KEPT) * memory_limit_share(&node->memory, KEPT);
    return most > KEPT ? most : KEPT;
}

static void keep(struct grpc_stream *stream, struct slice bytes)
{
    struct grpc_streams *streams = stream->streams;
    if (stream->call == NULL || bytes.size == 0) {
        return;
    }
    if (streams->kept > kept_max(streams->connection->node)) {
        etcd_call_finish(stream->call, etcd_error_code(ETCD_ERR_TOO_MANY_REQUESTS),
                         etcd_error_text(ETCD_ERR_TOO_MANY_REQUESTS));
        return;
    }
    if (stream->in.size == 0) {
        list_push(&streams->receiving, &stream->receiving);
    }
    buf_append_slice(&stream->in, bytes);
    streams->kept += bytes.size;
}

static void drop_kept(struct grpc_stream *stream, size_t size)
{
    if (size == 0) {
        return;
    }
    buf_consume(&stream->in, size);
    buf_shrink(&stream->in, 0);
    stream->streams->kept -= size;
    list_remove(&stream->receiving);
    if (stream->in.size > 0) {
        list_push(&stream->streams->receiving, &stream->receiving);
    }
}

static void acknowledge(struct grpc_stream *stream)
{
    (void)nghttp2_session_consume_stream(stream->streams->session, stream->id,
                                         stream->unacknowledged);
    stream->unacknowledged = 0;
}

/* Gives new window to the streams that keep a part of a message. */
static void acknowledge_parts(struct grpc_streams *streams)
{
    for (struct list *at = streams->receiving.next; at != &streams->receiving; at = at->next) {
        struct grpc_stream *stream = CONTAINER_OF(at, struct grpc_stream, receiving);
        if (!stream->waits_for_room) {
            acknowledge(stream);
            if (streams->kept > memory_limit_share(&streams->connection->node->memory, KEPT)) {
                return;
            }
        }
    }
}

static void end_body(struct grpc_stream *stream)
{
    if (stream->call == NULL || stream->waits_for_room) {
        return;
    }
    if (stream->in.size > 0) {
        etcd_call_finish(stream->call, CALL_INTERNAL, "the request ends within a message");
    } else {
        call_take_end(stream->call);
    }
}

static void hand_over_kept(struct grpc_stream *stream)
{
    drop_kept(stream, hand_over(stream, buf_slice(&stream->in)));
    if (stream->in.size == 0) {
        acknowledge(stream);
    }
}

void grpc_stream_receive(struct grpc_stream *stream, struct slice bytes)
{
    stream->unacknowledged += bytes.size;
    const size_t used = stream->in.size == 0 ? hand_over(stream, bytes) : 0;
    keep(stream, slice_of(bytes.data + used, bytes.size - used));
    if (stream->call != NULL) {
        hand_over_kept(stream);
    }
}

void grpc_stream_receive_end(struct grpc_stream *stream)
{
    stream->has_body_ended = true;
    end_body(stream);
}

static void resume(void *context)
{
    struct grpc_stream *stream = context;
    stream->waits_for_room = false;
    hand_over_kept(stream);
    if (stream->has_body_ended) {
        end_body(stream);
    }
    connection_mark_dirty(stream->streams->connection);
}

/* ---- from the service ---- */

static size_t unsent(const struct grpc_stream *stream)
{
    return stream->out.size - stream->out_taken;
}

static void add_unsent(const struct grpc_stream *stream, size_t size)
{
    stream->streams->unsent += size;
    stream->streams->connection->front->etcd->unsent += size;
}

static void remove_unsent(const struct grpc_stream *stream, size_t size)
{
    struct client_connection *connection = stream->streams->connection;
    stream->streams->unsent -= size;
    connection->front->etcd->unsent -= size;
    if (size > 0) {
        calls_note_room(connection->node);
    }
}

static bool has_room(const void *context)
{
    const struct grpc_stream *stream = context;
    const struct grpc_streams *streams = stream->streams;
    const struct kvapp_node *node = streams->connection->node;
    if (node->front->etcd->unsent >= memory_limit_share(&node->memory, ALL_UNSENT)) {
        return unsent(stream) == 0 && streams->unsent < CONNECTION_UNSENT;
    }
    if (streams->unsent >= CONNECTION_UNSENT) {
        return unsent(stream) == 0 && streams->unsent < CONNECTION_UNSENT_MAX;
    }
    return unsent(stream) < STREAM_UNSENT;
}

static void send_begin(void *context, size_t size)
{
    struct grpc_stream *stream = context;
    CHECK(stream->message_left == 0);
    if (size > STREAM_UNSENT && stream->streams->unsent > CONNECTION_OVERFLOW) {
        etcd_call_finish(stream->call, CALL_UNAVAILABLE,
                         "the response was dropped, since the client has not read 256 MiB of "
                         "others; the call may have had its effect");
        return;
    }
    stream->message_size = GRPC_PREFIX_SIZE + size;
    stream->message_left = size;
    (void)buf_reserve(&stream->out, size < STREAM_UNSENT ? stream->message_size : STREAM_UNSENT);
    grpc_put_prefix(&stream->out, (uint32_t)size);
    add_unsent(stream, GRPC_PREFIX_SIZE);
    mark_ready(stream);
}

static void send_more(void *context, struct slice piece)
{
    struct grpc_stream *stream = context;
    CHECK(piece.size <= stream->message_left);
    if (stream->out_taken > unsent(stream)) {
        buf_consume(&stream->out, stream->out_taken);
        stream->out_taken = 0;
    }
    stream->message_left -= piece.size;
    buf_append_slice(&stream->out, piece);
    add_unsent(stream, piece.size);
    mark_ready(stream);
}

static void finish(void *context, unsigned code, const char *text)
{
    struct grpc_stream *stream = context;
    /* A client that gets a part of a message may report that, and not the error. */
    const size_t part = stream->message_size - stream->message_left;
    if (stream->message_left > 0 && part <= unsent(stream)) {
        stream->out.size -= part;
        remove_unsent(stream, part);
    }
    stream->call = NULL;
    stream->code = code;
    grpc_put_status_text(&stream->text, text);
    mark_ready(stream);
}

static const struct transport grpc_transport = {
    .send_begin = send_begin,
    .send_more = send_more,
    .finish = finish,
    .has_room = has_room,
    .resume = resume,
};

/* ---- to nghttp2 ---- */

enum { HEADERS = 2, TRAILERS_MAX = 2 };

/* The fields of a response: its headers, then its trailers. */
struct fields {
    nghttp2_nv at[HEADERS + TRAILERS_MAX];
    size_t trailer_count;
    char digits[INTEGER_TEXT_SIZE_MAX];
};

static nghttp2_nv field(const char *name, struct slice value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value.data, strlen(name), value.size,
                        NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

static void fill_fields(const struct grpc_stream *stream, struct fields *fields)
{
    char *end = fields->digits + sizeof fields->digits;
    const char *code = number_write_before(end, stream->code);
    fields->at[0] = field(":status", slice_of_string("200"));
    fields->at[1] = field("content-type", slice_of_string("application/grpc"));
    fields->at[2] = field("grpc-status", slice_of(code, (size_t)(end - code)));
    fields->at[3] = field("grpc-message", buf_slice(&stream->text));
    fields->trailer_count = stream->text.size > 0 ? 2 : 1;
}

static ssize_t on_body_wanted(nghttp2_session *session, int32_t id, uint8_t *to, size_t size_max,
                              uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct grpc_stream *stream = source->ptr;
    const size_t size = unsent(stream) < size_max ? unsent(stream) : size_max;
    (void)context;
    if (size > 0) {
        memcpy(to, stream->out.data + stream->out_taken, size);
        stream->out_taken += size;
        remove_unsent(stream, size);
    }
    if (unsent(stream) > 0) {
        return (ssize_t)size;
    }
    buf_clear(&stream->out);
    stream->out_taken = 0;
    if (stream->call != NULL) {
        buf_shrink(&stream->out, stream->message_left > 0 ? SIZE_MAX : IDLE_CAPACITY);
        return size > 0 ? (ssize_t)size : NGHTTP2_ERR_DEFERRED;
    }
    struct fields fields = {0};
    fill_fields(stream, &fields);
    *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    (void)nghttp2_submit_trailer(session, id, fields.at + HEADERS, fields.trailer_count);
    return (ssize_t)size;
}

static void submit(struct grpc_stream *stream)
{
    nghttp2_session *session = stream->streams->session;
    if (stream->call == NULL) {
        drop_kept(stream, stream->in.size);
    }
    if (stream->has_headers) {
        (void)nghttp2_session_resume_data(session, stream->id);
        return;
    }
    const nghttp2_data_provider body = {.source.ptr = stream, .read_callback = on_body_wanted};
    struct fields fields = {0};
    fill_fields(stream, &fields);
    stream->has_headers = true;
    if (stream->call == NULL && unsent(stream) == 0) {
        (void)nghttp2_submit_response(session, stream->id, fields.at,
                                      HEADERS + fields.trailer_count, NULL);
    } else {
        (void)nghttp2_submit_response(session, stream->id, fields.at, HEADERS, &body);
    }
}

void grpc_streams_submit(struct grpc_streams *streams)
{
    for (struct list *at = list_pop(&streams->ready); at != NULL; at = list_pop(&streams->ready)) {
        submit(CONTAINER_OF(at, struct grpc_stream, ready));
    }
    acknowledge_parts(streams);
}

/* ---- life ---- */

struct grpc_stream *grpc_stream_new(struct grpc_streams *streams, int32_t id)
{
    struct grpc_stream *stream = memory_new(1, sizeof *stream);
    stream->streams = streams;
    stream->id = id;
    list_init(&stream->link);
    list_init(&stream->ready);
    list_init(&stream->receiving);
    list_push(&streams->all, &stream->link);
    (void)nghttp2_session_set_stream_user_data(streams->session, id, stream);
    return stream;
}

void grpc_stream_open_call(struct grpc_stream *stream, const struct call_head *head)
{
    stream->call = call_open(stream->streams->connection, head, &grpc_transport, stream);
}

void grpc_stream_refuse(struct grpc_stream *stream, unsigned code, const char *text)
{
    finish(stream, code, text);
}

void grpc_stream_free(struct grpc_stream *stream)
{
    if (stream->call != NULL) {
        call_cancel(stream->call);
    }
    drop_kept(stream, stream->in.size);
    remove_unsent(stream, unsent(stream));
    list_remove(&stream->link);
    list_remove(&stream->ready);
    buf_done(&stream->out);
    buf_done(&stream->text);
    free(stream);
}

void grpc_streams_init(struct grpc_streams *streams, struct client_connection *connection)
{
    *streams = (struct grpc_streams){.connection = connection};
    list_init(&streams->all);
    list_init(&streams->ready);
    list_init(&streams->receiving);
}

void grpc_streams_close(struct grpc_streams *streams)
{
    for (struct list *at = streams->all.next; at != &streams->all;) {
        struct grpc_stream *stream = CONTAINER_OF(at, struct grpc_stream, link);
        at = at->next;
        grpc_stream_free(stream);
    }
}

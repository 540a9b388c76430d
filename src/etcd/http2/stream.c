/*
 * HTTP/2 streams. A service only appends to a stream, and the data is passed to nghttp2 at the end
 * of the turn. So a call that completes immediately is sent as one block of headers, data and
 * trailers.
 *
 * Flow control is per stream. A call without room buffers its client's messages, and the stream's
 * window is not replenished. The connection's window is always replenished.
 */
#include "etcd/http2/stream.h"

#include "base/number.h"
#include "etcd/etcd_front.h"
#include "server/connections/front.h"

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

static void mark_ready(struct http2_stream *stream)
{
    if (list_empty(&stream->ready)) {
        list_push(&stream->streams->ready, &stream->ready);
        connection_mark_dirty(stream->streams->connection);
    }
}

/* ---- from the client ---- */

/* Returns how many bytes the owner has taken. */
static size_t hand_over(struct http2_stream *stream, struct slice bytes)
{
    const bool takes = !stream->is_finished && !stream->waits_for_room && bytes.size > 0;
    return takes ? stream->owner->take(stream, bytes) : 0;
}

static uint64_t kept_max(const struct front *front)
{
    const uint64_t most = (KEPT_MAX / KEPT) * memory_share(front->memory, KEPT);
    const uint64_t least = KEPT + 2 * call_message_size_max(front); /* Any one message fits. */
    return most > least ? most : least;
}

static void keep(struct http2_stream *stream, struct slice bytes)
{
    struct http2_streams *streams = stream->streams;
    if (stream->is_finished || bytes.size == 0) {
        return;
    }
    if (streams->kept > kept_max(streams->connection->front)) {
        stream->owner->overflow(stream);
        return;
    }
    if (stream->in.size == 0) {
        list_push(&streams->receiving, &stream->receiving);
    }
    buf_append_slice(&stream->in, bytes);
    streams->kept += bytes.size;
}

static void drop_kept(struct http2_stream *stream, size_t size)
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

static void acknowledge(struct http2_stream *stream)
{
    (void)nghttp2_session_consume_stream(stream->streams->session, stream->id,
                                         stream->unacknowledged);
    stream->unacknowledged = 0;
}

/* Gives new window to the streams that keep a part of a message. */
static void acknowledge_parts(struct http2_streams *streams)
{
    LIST_EACH (struct http2_stream, stream, &streams->receiving, receiving) {
        if (!stream->waits_for_room) {
            acknowledge(stream);
            if (streams->kept > memory_share(streams->connection->front->memory, KEPT)) {
                return;
            }
        }
    }
}

static void end_body(struct http2_stream *stream)
{
    if (!stream->is_finished && !stream->waits_for_room) {
        stream->owner->take_end(stream, buf_slice(&stream->in));
    }
}

static void hand_over_kept(struct http2_stream *stream)
{
    drop_kept(stream, hand_over(stream, buf_slice(&stream->in)));
    if (stream->in.size == 0) {
        acknowledge(stream);
    }
}

void http2_stream_receive(struct http2_stream *stream, struct slice bytes)
{
    stream->unacknowledged += bytes.size;
    const size_t used = stream->in.size == 0 ? hand_over(stream, bytes) : 0;
    keep(stream, slice_after(bytes, used));
    if (!stream->is_finished) {
        hand_over_kept(stream);
    } else {
        acknowledge(stream);
    }
}

void http2_stream_receive_end(struct http2_stream *stream)
{
    stream->has_body_ended = true;
    if (stream->is_finished) {
        mark_ready(stream);
    }
    end_body(stream);
}

void http2_stream_resume(struct http2_stream *stream)
{
    stream->waits_for_room = false;
    hand_over_kept(stream);
    if (stream->has_body_ended) {
        end_body(stream);
    }
    connection_mark_dirty(stream->streams->connection);
}

/* ---- to the client ---- */

static size_t unsent(const struct http2_stream *stream)
{
    return stream->out.size - stream->out_taken;
}

static void add_unsent(const struct http2_stream *stream, size_t size)
{
    stream->streams->unsent += size;
    stream->streams->connection->front->etcd->unsent += size;
}

static void remove_unsent(const struct http2_stream *stream, size_t size)
{
    struct client_connection *connection = stream->streams->connection;
    stream->streams->unsent -= size;
    connection->front->etcd->unsent -= size;
    if (size > 0) {
        calls_note_room(connection->front);
    }
}

bool http2_stream_has_room(const struct http2_stream *stream)
{
    const struct http2_streams *streams = stream->streams;
    const struct front *front = streams->connection->front;
    if (front->etcd->unsent >= memory_share(front->memory, ALL_UNSENT)) {
        return unsent(stream) == 0 && streams->unsent < CONNECTION_UNSENT;
    }
    if (streams->unsent >= CONNECTION_UNSENT) {
        return unsent(stream) == 0 && streams->unsent < CONNECTION_UNSENT_MAX;
    }
    return unsent(stream) < STREAM_UNSENT;
}

const char *http2_stream_refuses(const struct http2_stream *stream, size_t size)
{
    return size > STREAM_UNSENT && stream->streams->unsent > CONNECTION_OVERFLOW
               ? "the response was dropped because the client has 256 MiB of unread responses; the "
                 "call may have taken effect"
               : NULL;
}

void http2_stream_reserve(struct http2_stream *stream, size_t size)
{
    (void)buf_reserve(&stream->out, size < STREAM_UNSENT ? size : STREAM_UNSENT);
}

void http2_stream_append(struct http2_stream *stream, struct slice bytes)
{
    if (stream->out_taken > unsent(stream)) {
        buf_consume(&stream->out, stream->out_taken);
        stream->out_taken = 0;
    }
    buf_append_slice(&stream->out, bytes);
    add_unsent(stream, bytes.size);
    mark_ready(stream);
}

void http2_stream_retract(struct http2_stream *stream, size_t size)
{
    if (size <= unsent(stream)) {
        stream->out.size -= size;
        remove_unsent(stream, size);
    }
}

void http2_stream_finish(struct http2_stream *stream)
{
    stream->is_finished = true;
    mark_ready(stream);
}

void http2_stream_reset(struct http2_stream *stream)
{
    (void)nghttp2_submit_rst_stream(stream->streams->session, 0, stream->id,
                                    NGHTTP2_INTERNAL_ERROR);
    http2_stream_finish(stream);
}

/* ---- to nghttp2 ---- */

void http2_fields_add(struct http2_fields *fields, const char *name, struct slice value)
{
    CHECK(fields->count < HTTP2_FIELDS_MAX);
    fields->at[fields->count++] = (nghttp2_nv){(uint8_t *)name, (uint8_t *)value.data, strlen(name),
                                               value.size, NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

void http2_fields_add_number(struct http2_fields *fields, const char *name, unsigned number)
{
    char *end = fields->digits + sizeof fields->digits;
    const char *first = number_write_before(end, number);
    http2_fields_add(fields, name, slice_of(first, (size_t)(end - first)));
}

static ssize_t on_body_wanted(nghttp2_session *session, int32_t id, uint8_t *to, size_t size_max,
                              uint32_t *flags, nghttp2_data_source *source, void *)
{
    struct http2_stream *stream = source->ptr;
    const size_t size = unsent(stream) < size_max ? unsent(stream) : size_max;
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
    if (!stream->is_finished) {
        buf_shrink(&stream->out, stream->is_in_message ? SIZE_MAX : IDLE_CAPACITY);
        return size > 0 ? (ssize_t)size : NGHTTP2_ERR_DEFERRED;
    }
    struct http2_fields fields = {0};
    stream->owner->put_fields(stream, &fields);
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (fields.count > fields.header_count) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        (void)nghttp2_submit_trailer(session, id, fields.at + fields.header_count,
                                     fields.count - fields.header_count);
    }
    return (ssize_t)size;
}

static void submit(struct http2_stream *stream)
{
    nghttp2_session *session = stream->streams->session;
    if (stream->is_finished) {
        drop_kept(stream, stream->in.size);
    }
    if (stream->has_headers) {
        (void)nghttp2_session_resume_data(session, stream->id);
        return;
    }
    if (stream->is_finished && stream->is_request_first && !stream->has_body_ended) {
        acknowledge(stream);
        return;
    }
    const nghttp2_data_provider body = {.source.ptr = stream, .read_callback = on_body_wanted};
    struct http2_fields fields = {0};
    stream->owner->put_fields(stream, &fields);
    stream->has_headers = true;
    if (stream->is_finished && unsent(stream) == 0) {
        (void)nghttp2_submit_response(session, stream->id, fields.at, fields.count, NULL);
    } else {
        (void)nghttp2_submit_response(session, stream->id, fields.at, fields.header_count, &body);
    }
}

void http2_streams_submit(struct http2_streams *streams)
{
    LIST_DRAIN (struct http2_stream, stream, &streams->ready, ready) {
        submit(stream);
    }
    acknowledge_parts(streams);
}

/* ---- life ---- */

void http2_stream_init(struct http2_stream *stream, struct http2_streams *streams, int32_t id,
                       const struct http2_owner *owner)
{
    stream->owner = owner;
    stream->streams = streams;
    stream->id = id;
    list_init(&stream->ready);
    list_init(&stream->receiving);
    list_push_new(&streams->all, &stream->link);
    (void)nghttp2_session_set_stream_user_data(streams->session, id, stream);
}

void http2_stream_free(struct http2_stream *stream)
{
    drop_kept(stream, stream->in.size);
    remove_unsent(stream, unsent(stream));
    list_remove(&stream->link);
    list_remove(&stream->ready);
    buf_done(&stream->out);
    stream->owner->free(stream);
}

void http2_streams_init(struct http2_streams *streams, struct client_connection *connection)
{
    *streams = (struct http2_streams){.connection = connection};
    list_init(&streams->all);
    list_init(&streams->ready);
    list_init(&streams->receiving);
}

void http2_streams_close(struct http2_streams *streams)
{
    LIST_EACH_SAFE (struct http2_stream, stream, &streams->all, link) {
        http2_stream_free(stream);
    }
}

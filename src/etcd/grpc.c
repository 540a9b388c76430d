/*
 * Turns the bytes of a stream into the messages of a call, and back.
 *
 * A client that compresses its requests also gets compressed responses. The prefix of a message
 * needs the compressed size, so such a response is buffered first. Compression is optional for each
 * message, so messages that are too large to buffer are sent uncompressed.
 */
#include "etcd/http2/http2.h"

#include "base/memory.h"
#include "etcd/etcd_front.h"
#include "etcd/grpc/grpc.h"
#include "etcd/http2/stream.h"
#include "etcd/services.h"
#include "etcd/state/errors.h"
#include "server/connections/front.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    COMPRESSED_SIZE_MIN = 1024,
    COLLECTED_MAX = 1024 * 1024, /* bytes of a connection's responses that await compression */
    TEXT_SIZE = 192,
};

struct grpc_stream {
    struct http2_stream http2;
    struct etcd_call *call; /* NULL: it is over */
    bool uses_gzip;

    size_t message_size; /* of the newest response */
    size_t message_left; /* bytes of it that the service has not sent yet */
    bool is_collecting;  /* They go to `collected`. */
    struct buf collected;
    unsigned code;   /* once the call is over */
    struct buf text; /* the same; percent-encoded */
};

static struct grpc_stream *grpc_of(const struct http2_stream *http2)
{
    return CONTAINER_OF(http2, struct grpc_stream, http2);
}

/* ---- from the client ---- */

/* Applications look for these words of gRPC's library for Go. */
static void fail_as_too_large(struct etcd_call *call, size_t size)
{
    char text[TEXT_SIZE];
    (void)snprintf(text, sizeof text, "grpc: received message larger than max (%zu vs. %zu)", size,
                   call_message_size_max(call->front));
    etcd_call_finish(call, CALL_RESOURCE_EXHAUSTED, text);
}

static void take_compressed(const struct grpc_stream *stream, struct slice bytes)
{
    struct etcd_call *call = stream->call;
    if (!stream->uses_gzip) {
        etcd_call_finish(call, CALL_INTERNAL,
                         "grpc: a message is compressed, but the call has no grpc-encoding");
        return;
    }
    struct buf message = {0};
    const enum gzip_result result =
        gzip_decompress(bytes, call_message_size_max(call->front), &message);
    call->front->etcd->calls.inflated_size += message.size;
    if (result == GZIP_OK) {
        call_take_message(call, buf_slice(&message));
    } else if (result == GZIP_TOO_LARGE) {
        fail_as_too_large(call, message.size);
    } else {
        etcd_call_finish(call, CALL_INTERNAL, "grpc: a compressed message is not valid gzip");
    }
    buf_done(&message);
}

static size_t take(struct http2_stream *http2, struct slice bytes)
{
    const struct grpc_stream *stream = grpc_of(http2);
    const size_t size_max = call_message_size_max(stream->call->front);
    size_t at = 0;
    while (stream->call != NULL && !http2->waits_for_room && at < bytes.size) {
        struct slice message = {0};
        const enum grpc_found found = grpc_find_message(slice_after(bytes, at), size_max, &message);
        if (found == GRPC_FOUND_PART) {
            break;
        }
        if (found == GRPC_FOUND_TOO_LARGE) {
            fail_as_too_large(stream->call, message.size);
        } else if (found == GRPC_FOUND_MALFORMED) {
            etcd_call_finish(stream->call, CALL_INTERNAL, "grpc: a message has an unknown flag");
        } else if (!call_takes_message(stream->call)) {
            http2->waits_for_room = true;
        } else if (found == GRPC_FOUND_COMPRESSED) {
            at += GRPC_PREFIX_SIZE + message.size;
            take_compressed(stream, message);
        } else {
            at += GRPC_PREFIX_SIZE + message.size;
            call_take_message(stream->call, message);
        }
    }
    return at;
}

static void take_end(struct http2_stream *http2, struct slice rest)
{
    if (rest.size > 0) {
        etcd_call_finish(grpc_of(http2)->call, CALL_INTERNAL,
                         "the request ends in the middle of a message");
    } else {
        call_take_end(grpc_of(http2)->call);
    }
}

static void overflow(struct http2_stream *http2)
{
    (void)etcd_fail(grpc_of(http2)->call, ETCD_ERR_TOO_MANY_REQUESTS);
}

/* ---- to the client ---- */

static void send_prefix(struct grpc_stream *stream, bool is_compressed, size_t size)
{
    uint8_t prefix[GRPC_PREFIX_SIZE];
    grpc_write_prefix(prefix, is_compressed, (uint32_t)size);
    http2_stream_reserve(&stream->http2, GRPC_PREFIX_SIZE + size);
    http2_stream_append(&stream->http2, slice_of(prefix, sizeof prefix));
}

static void end_collecting(struct grpc_stream *stream)
{
    if (stream->is_collecting) {
        stream->is_collecting = false;
        stream->http2.streams->held -= stream->message_size;
        buf_done(&stream->collected);
    }
}

static void send_begin(void *context, size_t size)
{
    struct grpc_stream *stream = context;
    struct http2_streams *streams = stream->http2.streams;
    CHECK(stream->message_left == 0);
    const char *refusal = http2_stream_refuses(&stream->http2, size);
    if (refusal != NULL) {
        etcd_call_finish(stream->call, CALL_UNAVAILABLE, refusal);
        return;
    }
    stream->message_size = size;
    stream->message_left = size;
    stream->is_collecting =
        stream->uses_gzip && size >= COMPRESSED_SIZE_MIN && streams->held + size <= COLLECTED_MAX;
    if (stream->is_collecting) {
        streams->held += size;
    } else {
        send_prefix(stream, false, size);
    }
}

static void send_collected(struct grpc_stream *stream)
{
    struct buf compressed = {0};
    gzip_compress(buf_slice(&stream->collected), &compressed);
    send_prefix(stream, true, compressed.size);
    http2_stream_append(&stream->http2, buf_slice(&compressed));
    buf_done(&compressed);
    end_collecting(stream);
}

static void send_more(void *context, struct slice piece)
{
    struct grpc_stream *stream = context;
    CHECK(piece.size <= stream->message_left);
    stream->message_left -= piece.size;
    stream->http2.is_in_message = stream->message_left > 0;
    if (!stream->is_collecting) {
        http2_stream_append(&stream->http2, piece);
        return;
    }
    buf_append_slice(&stream->collected, piece);
    if (stream->message_left == 0) {
        send_collected(stream);
    }
}

static void finish(void *context, unsigned code, const char *text)
{
    struct grpc_stream *stream = context;
    /* A client that gets a part of a message may report that, and not the error. */
    if (stream->message_left > 0 && !stream->is_collecting) {
        http2_stream_retract(&stream->http2,
                             GRPC_PREFIX_SIZE + stream->message_size - stream->message_left);
    }
    end_collecting(stream);
    stream->call = NULL;
    stream->code = code;
    grpc_put_status_text(&stream->text, text);
    http2_stream_finish(&stream->http2);
}

static bool has_room(const void *context)
{
    return http2_stream_has_room(&((const struct grpc_stream *)context)->http2);
}

static void resume(void *context)
{
    http2_stream_resume(&((struct grpc_stream *)context)->http2);
}

static void put_fields(const struct http2_stream *http2, struct http2_fields *fields)
{
    const struct grpc_stream *stream = grpc_of(http2);
    http2_fields_add(fields, ":status", slice_of_string("200"));
    http2_fields_add(fields, "content-type", slice_of_string("application/grpc"));
    http2_fields_add(fields, stream->uses_gzip ? "grpc-encoding" : "grpc-accept-encoding",
                     slice_of_string("gzip"));
    fields->header_count = fields->count;
    http2_fields_add_number(fields, "grpc-status", stream->code);
    if (stream->text.size > 0) {
        http2_fields_add(fields, "grpc-message", buf_slice(&stream->text));
    }
}

/* ---- life ---- */

static void free_stream(struct http2_stream *http2)
{
    struct grpc_stream *stream = grpc_of(http2);
    if (stream->call != NULL) {
        call_cancel(stream->call);
    }
    end_collecting(stream);
    buf_done(&stream->text);
    free(stream);
}

static const struct transport transport = {
    .send_begin = send_begin,
    .send_more = send_more,
    .finish = finish,
    .has_room = has_room,
    .resume = resume,
};

static const struct http2_owner owner = {
    .take = take,
    .take_end = take_end,
    .overflow = overflow,
    .put_fields = put_fields,
    .free = free_stream,
};

static void refuse(struct grpc_stream *stream, unsigned code, const char *words, struct slice value)
{
    char text[TEXT_SIZE];
    const int shown = value.size < TEXT_SIZE ? (int)value.size : TEXT_SIZE;
    (void)snprintf(text, sizeof text, "%s%.*s", words, shown, (const char *)value.data);
    finish(stream, code, text);
}

void grpc_begin_call(struct http2_streams *streams, int32_t id, const struct http2_headers *headers)
{
    struct grpc_stream *stream = memory_new(1, sizeof *stream);
    http2_stream_init(&stream->http2, streams, id, &owner);
    stream->uses_gzip = http2_header_is(headers, HEADER_GRPC_ENCODING, "gzip");
    const struct slice path = http2_header(headers, HEADER_PATH);
    const struct slice timeout = http2_header(headers, HEADER_GRPC_TIMEOUT);
    const struct slice encoding = http2_header(headers, HEADER_GRPC_ENCODING);
    struct call_head head = {
        .method = etcd_method_named(path),
        .token = http2_either_header(headers, HEADER_TOKEN, HEADER_AUTHORIZATION),
        .needs_leader = http2_header_is(headers, HEADER_HAS_LEADER, "true"),
        .is_compressed = stream->uses_gzip,
    };
    if (headers->size > HTTP2_HEADERS_SIZE_MAX) {
        finish(stream, CALL_RESOURCE_EXHAUSTED, "the metadata exceeds 16 KiB");
    } else if (headers->values[HEADER_ORIGIN].is_present) {
        refuse(stream, CALL_PERMISSION_DENIED, "calls from web pages are not allowed: Origin ",
               http2_header(headers, HEADER_ORIGIN));
    } else if (head.method == NULL) {
        refuse(stream, CALL_UNIMPLEMENTED, "unknown method ", path);
    } else if (timeout.size > 0 && !grpc_parse_timeout(timeout, &head.timeout_us)) {
        refuse(stream, CALL_INTERNAL, "malformed grpc-timeout: ", timeout);
    } else if (encoding.size > 0 && !stream->uses_gzip &&
               !http2_header_is(headers, HEADER_GRPC_ENCODING, "identity")) {
        refuse(stream, CALL_UNIMPLEMENTED, "grpc: this server supports gzip, but not ", encoding);
    } else {
        stream->call = call_open(streams->connection, &head, &transport, stream);
    }
}

bool grpc_is_probe(struct slice path)
{
    return slice_has_prefix(path, slice_of_string("/grpc.health.v1.Health/"));
}

#include "etcd/grpc/grpc_client.h"

#include "base/number.h"
#include "etcd/grpc/grpc.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>

enum { WINDOW_SIZE = 16 * 1024 * 1024, MESSAGE_SIZE_MAX = INT32_MAX };

static void set_error(struct grpc_client *client, struct slice text)
{
    const size_t size = text.size < sizeof client->error ? text.size : sizeof client->error - 1;
    for (size_t i = 0; i < size; i++) {
        client->error[i] = (char)(text.data[i] < ' ' || text.data[i] == 0x7f ? '?' : text.data[i]);
    }
    client->error[size] = '\0';
}

void grpc_client_fail(struct grpc_client *client, enum grpc_code code, struct slice text)
{
    client->has_ended = true;
    client->stream = 0;
    client->code = code;
    set_error(client, text);
}

/* ---- nghttp2's callbacks ---- */

static ssize_t on_room(nghttp2_session *, int32_t stream, uint8_t *out, size_t room,
                       uint32_t *flags, nghttp2_data_source *, void *context)
{
    struct grpc_client *client = context;
    const size_t left = client->request.size - client->sent;
    const size_t size = left < room ? left : room;
    if (stream != client->stream) {
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE; /* resets the stream */
    }
    memcpy(out, client->request.data + client->sent, size);
    client->sent += size;
    if (size == left) {
        *flags = NGHTTP2_DATA_FLAG_EOF | (client->is_stream ? NGHTTP2_DATA_FLAG_NO_END_STREAM : 0);
    }
    return (ssize_t)size;
}

static int on_header(nghttp2_session *, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t size, uint8_t, void *context)
{
    struct grpc_client *client = context;
    if (frame->hd.stream_id != client->stream) {
        return 0;
    }
    if (slice_is_word(slice_of(name, name_size), "grpc-status")) {
        (void)number_parse_digits(slice_of(value, size), &client->code);
    } else if (slice_is_word(slice_of(name, name_size), "grpc-message")) {
        set_error(client, slice_of(value, size));
    }
    return 0;
}

/* A server that refuses the connection gives its reason in a GOAWAY. */
static int on_frame(nghttp2_session *, const nghttp2_frame *frame, void *context)
{
    struct grpc_client *client = context;
    const uint8_t type = frame->hd.type;
    client->is_greeted = client->is_greeted || type == NGHTTP2_SETTINGS;
    if (type == NGHTTP2_GOAWAY && frame->goaway.opaque_data_len > 0 && !client->has_ended) {
        set_error(client, slice_of(frame->goaway.opaque_data, frame->goaway.opaque_data_len));
    }
    /* The stream itself stays open as long as its request does. */
    if (type == NGHTTP2_HEADERS && frame->hd.stream_id == client->stream &&
        (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
        client->has_ended = true;
    }
    return 0;
}

static int on_data(nghttp2_session *, uint8_t, int32_t stream, const uint8_t *data, size_t size,
                   void *context)
{
    struct grpc_client *client = context;
    if (stream == client->stream) {
        buf_append(&client->body, data, size);
    }
    return client->body.size > MESSAGE_SIZE_MAX ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
}

static int on_closed(nghttp2_session *, int32_t stream, uint32_t, void *context)
{
    struct grpc_client *client = context;
    client->has_ended = client->has_ended || stream == client->stream;
    return 0;
}

/* ---- the connection ---- */

void grpc_client_init(struct grpc_client *client, const char *address, bool uses_tls)
{
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_SIZE}};
    *client = (struct grpc_client){.code = GRPC_UNAVAILABLE,
                                   .error = "the server closed the connection",
                                   .address = address,
                                   .uses_tls = uses_tls};
    nghttp2_session_callbacks *callbacks;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_closed);
    CHECK(nghttp2_session_client_new(&client->session, callbacks, client) == 0);
    nghttp2_session_callbacks_del(callbacks);
    CHECK(nghttp2_submit_settings(client->session, NGHTTP2_FLAG_NONE, settings, 2) == 0);
    CHECK(nghttp2_session_set_local_window_size(client->session, NGHTTP2_FLAG_NONE, 0,
                                                WINDOW_SIZE) == 0);
}

void grpc_client_done(struct grpc_client *client)
{
    nghttp2_session_del(client->session);
    buf_done(&client->request);
    buf_done(&client->body);
    *client = (struct grpc_client){0};
}

bool grpc_client_exchange(struct grpc_client *client, struct buf *in, struct buf *out)
{
    if (client->taken > 0) {
        buf_consume(&client->body, client->taken);
        client->taken = 0;
    }
    if (in->size > 0 && nghttp2_session_mem_recv(client->session, in->data, in->size) < 0) {
        return false;
    }
    buf_clear(in);
    const uint8_t *bytes;
    ssize_t size;
    while ((size = nghttp2_session_mem_send(client->session, &bytes)) > 0) {
        buf_append(out, bytes, (size_t)size);
    }
    const bool is_closed = nghttp2_session_want_read(client->session) == 0;
    client->has_ended = client->has_ended || is_closed;
    return size == 0 && (client->is_greeted || !is_closed);
}

/* ---- calls ---- */

/* nghttp2 copies the header, and does not change it. */
static nghttp2_nv header(const char *name, struct slice value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value.data, strlen(name),
                        value.size, NGHTTP2_NV_FLAG_NONE};
}

void grpc_client_start(struct grpc_client *client, const struct grpc_request *request)
{
    enum { COMMON_HEADERS = 6 };
    char path[64];
    (void)snprintf(path, sizeof path, "/etcdserverpb.%s", request->method);
    nghttp2_nv headers[COMMON_HEADERS + 2] = {
        header(":method", slice_of_string("POST")),
        header(":scheme", slice_of_string(client->uses_tls ? "https" : "http")),
        header(":path", slice_of_string(path)),
        header(":authority", slice_of_string(client->address)),
        header("content-type", slice_of_string("application/grpc")),
        header("te", slice_of_string("trailers")),
    };
    size_t count = COMMON_HEADERS;
    if (request->token.size > 0) {
        headers[count++] = header("token", request->token);
    }
    if (request->is_stream) {
        headers[count++] = header("hasleader", slice_of_string("true"));
    }
    const nghttp2_data_provider provider = {.read_callback = on_room};
    buf_clear(&client->request);
    grpc_write_prefix(buf_extend(&client->request, GRPC_PREFIX_SIZE), false,
                      (uint32_t)request->message.size);
    buf_append_slice(&client->request, request->message);
    buf_clear(&client->body);
    client->sent = client->taken = 0;
    client->is_stream = request->is_stream;
    client->code = GRPC_UNAVAILABLE;
    set_error(client, slice_of_string("the server ended the call without a response"));
    client->stream = nghttp2_submit_request(client->session, NULL, headers, count, &provider, NULL);
    client->has_ended = client->stream < 0;
}

bool grpc_client_next(struct grpc_client *client, struct slice *ret_message)
{
    const struct buf *body = &client->body;
    if (client->taken == body->size) {
        return false;
    }
    const struct slice rest = slice_of(body->data + client->taken, body->size - client->taken);
    struct slice message;
    const enum grpc_found found = grpc_find_message(rest, MESSAGE_SIZE_MAX, &message);
    if (found == GRPC_FOUND_MESSAGE) {
        client->taken += GRPC_PREFIX_SIZE + message.size;
        *ret_message = message;
    } else if (found != GRPC_FOUND_PART) {
        grpc_client_fail(client, GRPC_INTERNAL, slice_of_string("the response is not gRPC"));
    }
    return found == GRPC_FOUND_MESSAGE;
}

bool grpc_client_response(struct grpc_client *client, struct slice *ret_message)
{
    if (client->code == GRPC_OK && !grpc_client_next(client, ret_message) &&
        client->code == GRPC_OK) {
        client->code = GRPC_UNAVAILABLE;
    }
    return client->code == GRPC_OK;
}

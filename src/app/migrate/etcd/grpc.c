#include "app/migrate/etcd/grpc.h"

#include "base/memory.h"
#include "base/number.h"
#include "front/etcd/grpc/framing.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>

enum { WINDOW_SIZE = 8 * 1024 * 1024, MESSAGE_SIZE_MAX = INT32_MAX };

/* Status codes of gRPC. */
enum { STATUS_OK = 0, STATUS_DEADLINE = 4, STATUS_UNAVAILABLE = 14, STATUS_UNAUTHENTICATED = 16 };
static const uint64_t NO_STATUS = UINT64_MAX;

struct grpc {
    struct channel channel;
    nghttp2_session *session;
    struct grpc_failure *failure;

    /* of the present call: */
    int32_t stream;
    struct buf request;
    size_t sent;
    bool is_stream; /* Its request never ends. */
    struct buf body;
    size_t taken;
    uint64_t status;
    struct buf status_text;
    bool is_closed;
};

void grpc_set_failure(struct grpc_failure *failure, const char *prefix, struct slice words)
{
    (void)snprintf(failure->text, sizeof failure->text, "%s%.*s", prefix, SHOWN(words));
    for (char *at = failure->text; *at != '\0'; at++) {
        if ((uint8_t)*at < ' ' || *at == 0x7f) {
            *at = '?';
        }
    }
}

static bool fail_connection(struct grpc *grpc)
{
    grpc_set_failure(grpc->failure, "", slice_of_string(grpc->channel.error));
    grpc->failure->is_temporary = !grpc->channel.is_refused;
    return false;
}

static bool fail_protocol(struct grpc *grpc)
{
    (void)channel_fail(&grpc->channel, "the response is not gRPC; check the port, and whether it "
                                       "needs etcd:// or etcds://");
    return fail_connection(grpc);
}

/* For a call that has ended without the message that was due. */
static bool fail_call(struct grpc *grpc)
{
    const struct slice text = buf_slice(&grpc->status_text);
    const bool has_error = grpc->status != NO_STATUS && grpc->status != STATUS_OK;
    grpc_set_failure(grpc->failure, has_error ? "" : "etcd has ended a call without a response",
                     text);
    grpc->failure->is_temporary = !has_error || grpc->status == STATUS_DEADLINE ||
                                  grpc->status == STATUS_UNAVAILABLE ||
                                  grpc->status == STATUS_UNAUTHENTICATED ||
                                  strstr(grpc->failure->text, "auth store is old") != NULL ||
                                  strstr(grpc->failure->text, "too many requests") != NULL;
    return false;
}

/* ---- callbacks of nghttp2 ---- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *context)
{
    struct grpc *grpc = context;
    (void)session;
    (void)flags;
    if (frame->hd.stream_id != grpc->stream) {
        return 0;
    }
    if (slice_is_word(slice_of(name, name_size), "grpc-status")) {
        (void)number_parse_digits(slice_of(value, value_size), &grpc->status);
    } else if (slice_is_word(slice_of(name, name_size), "grpc-message")) {
        buf_clear(&grpc->status_text);
        buf_append(&grpc->status_text, value, value_size);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data,
                   size_t size, void *context)
{
    struct grpc *grpc = context;
    (void)session;
    (void)flags;
    if (stream == grpc->stream) {
        buf_append(&grpc->body, data, size);
    }
    return 0;
}

static int on_closed(nghttp2_session *session, int32_t stream, uint32_t error, void *context)
{
    struct grpc *grpc = context;
    (void)session;
    (void)error;
    grpc->is_closed = grpc->is_closed || stream == grpc->stream;
    return 0;
}

static ssize_t on_request_room(nghttp2_session *session, int32_t stream, uint8_t *out, size_t room,
                               uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct grpc *grpc = context;
    const size_t left = grpc->request.size - grpc->sent;
    const size_t size = left < room ? left : room;
    (void)session;
    (void)stream;
    (void)source;
    memcpy(out, grpc->request.data + grpc->sent, size);
    grpc->sent += size;
    if (size == left) {
        *flags = NGHTTP2_DATA_FLAG_EOF | (grpc->is_stream ? NGHTTP2_DATA_FLAG_NO_END_STREAM : 0);
    }
    return (ssize_t)size;
}

/* ---- the connection ---- */

struct grpc *grpc_connect(const struct grpc_peer *peer, struct grpc_failure *failure)
{
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_SIZE}};
    struct grpc *grpc = memory_new(1, sizeof *grpc);
    grpc->channel =
        (struct channel){.io = peer->io, .tls = peer->tls, .timeout_ms = peer->timeout_ms};
    grpc->failure = failure;
    nghttp2_session_callbacks *callbacks;
    int err = nghttp2_session_callbacks_new(&callbacks);
    CHECK(err == 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_closed);
    err = nghttp2_session_client_new(&grpc->session, callbacks, grpc);
    CHECK(err == 0);
    nghttp2_session_callbacks_del(callbacks);
    (void)nghttp2_submit_settings(grpc->session, NGHTTP2_FLAG_NONE, settings, 2);
    (void)nghttp2_session_set_local_window_size(grpc->session, NGHTTP2_FLAG_NONE, 0, WINDOW_SIZE);
    if (!channel_connect(&grpc->channel, peer->address)) {
        (void)fail_connection(grpc);
        grpc_close(grpc);
        return NULL;
    }
    return grpc;
}

void grpc_close(struct grpc *grpc)
{
    if (grpc != NULL) {
        channel_close(&grpc->channel);
        nghttp2_session_del(grpc->session);
        buf_done(&grpc->request);
        buf_done(&grpc->body);
        buf_done(&grpc->status_text);
        free(grpc);
    }
}

/* Moves bytes between nghttp2 and the channel. */
static bool exchange(struct grpc *grpc)
{
    struct channel *channel = &grpc->channel;
    if (channel->in.size > 0 &&
        nghttp2_session_mem_recv(grpc->session, channel->in.data, channel->in.size) < 0) {
        return fail_protocol(grpc);
    }
    buf_clear(&channel->in);
    const uint8_t *bytes;
    ssize_t size;
    while ((size = nghttp2_session_mem_send(grpc->session, &bytes)) > 0) {
        buf_append(&channel->out, bytes, (size_t)size);
    }
    channel_flush(channel);
    const bool is_usable = grpc->is_closed || nghttp2_session_want_read(grpc->session) != 0;
    return (size == 0 && is_usable) || fail_protocol(grpc);
}

static bool wait_for_bytes(struct grpc *grpc, uint64_t since_us)
{
    const bool has_bytes = grpc->channel.in.size > 0;
    return (has_bytes || channel_wait(&grpc->channel, since_us) || fail_connection(grpc)) &&
           exchange(grpc);
}

/* ---- calls ---- */

static nghttp2_nv header(const char *name, struct slice value)
{
    return (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name,
                        .namelen = strlen(name),
                        .value = (uint8_t *)(uintptr_t)value.data,
                        .valuelen = value.size};
}

static bool start_call(struct grpc *grpc, const char *method, struct slice token,
                       struct slice request)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/etcdserverpb.%s", method);
    const nghttp2_nv headers[] = {
        header(":method", slice_of_string("POST")),
        header(":scheme", slice_of_string(grpc->channel.tls != NULL ? "https" : "http")),
        header(":path", slice_of_string(path)),
        header(":authority", slice_of_string(grpc->channel.address)),
        header("content-type", slice_of_string("application/grpc")),
        header("te", slice_of_string("trailers")),
        header("hasleader", slice_of_string("true")), /* A partitioned member ends the watch. */
        header("token", token),
    };
    buf_clear(&grpc->request);
    grpc_write_prefix(buf_extend(&grpc->request, GRPC_PREFIX_SIZE), false, (uint32_t)request.size);
    buf_append_slice(&grpc->request, request);
    buf_clear(&grpc->body);
    buf_clear(&grpc->status_text);
    grpc->sent = grpc->taken = 0;
    grpc->status = NO_STATUS;
    grpc->is_closed = false;
    const size_t count = sizeof headers / sizeof headers[0] - (token.size == 0);
    const nghttp2_data_provider provider = {.read_callback = on_request_room};
    grpc->stream = nghttp2_submit_request(grpc->session, NULL, headers, count, &provider, NULL);
    return grpc->stream > 0 ? exchange(grpc) : fail_call(grpc);
}

static enum grpc_found take_message(struct grpc *grpc, struct slice *ret_message)
{
    if (grpc->taken == grpc->body.size) {
        return GRPC_FOUND_PART;
    }
    const struct slice rest =
        slice_of(grpc->body.data + grpc->taken, grpc->body.size - grpc->taken);
    const enum grpc_found found = grpc_find_message(rest, MESSAGE_SIZE_MAX, ret_message);
    if (found == GRPC_FOUND_MESSAGE) {
        grpc->taken += GRPC_PREFIX_SIZE + ret_message->size;
    }
    return found;
}

bool grpc_call(struct grpc *grpc, const char *method, struct slice token, struct slice request,
               struct buf *response)
{
    const uint64_t since_us = io_clock_us(grpc->channel.io);
    if (!start_call(grpc, method, token, request)) {
        return false;
    }
    while (!grpc->is_closed) {
        if (!wait_for_bytes(grpc, since_us)) {
            return false;
        }
        if (grpc->body.size > MESSAGE_SIZE_MAX) {
            return fail_protocol(grpc);
        }
    }
    struct slice message;
    if (grpc->status != STATUS_OK || take_message(grpc, &message) != GRPC_FOUND_MESSAGE) {
        return fail_call(grpc);
    }
    buf_clear(response);
    buf_append_slice(response, message);
    return true;
}

bool grpc_open_stream(struct grpc *grpc, const char *method, struct slice token,
                      struct slice request)
{
    grpc->is_stream = true;
    return start_call(grpc, method, token, request);
}

bool grpc_receive(struct grpc *grpc, bool waits, struct slice *ret_message)
{
    enum grpc_found found = take_message(grpc, ret_message);
    if (found == GRPC_FOUND_PART) {
        if (grpc->is_closed) {
            return fail_call(grpc);
        }
        if (grpc->taken > 0) {
            buf_consume(&grpc->body, grpc->taken);
            grpc->taken = 0;
        }
        if (!(waits ? wait_for_bytes(grpc, io_clock_us(grpc->channel.io)) : exchange(grpc))) {
            return false;
        }
        found = take_message(grpc, ret_message);
    }
    if (found == GRPC_FOUND_PART) {
        *ret_message = slice_of(NULL, 0);
    }
    return found == GRPC_FOUND_PART || found == GRPC_FOUND_MESSAGE || fail_protocol(grpc);
}

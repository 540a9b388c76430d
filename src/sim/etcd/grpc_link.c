#include "sim/etcd/grpc_link.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>

enum { PREFIX_SIZE = 5 }; /* of a message: a zero, and its size, big-endian */

static struct grpc_link *link_of(struct tcp_link *link)
{
    return CONTAINER_OF(link, struct grpc_link, link);
}

static void end_call(struct grpc_call *call)
{
    list_remove(&call->node);
    buf_done(&call->in);
    buf_done(&call->out);
    call->is_open = false;
    call->on_end(call);
}

/* ---- sending ---- */

static void take_output(struct grpc_link *link)
{
    const uint8_t *bytes = NULL;
    for (ssize_t size; (size = nghttp2_session_mem_send(link->session, &bytes)) > 0;) {
        buf_append(&link->link.out, bytes, (size_t)size);
    }
}

static ssize_t on_data_wanted(nghttp2_session *, int32_t, uint8_t *bytes, size_t size,
                              uint32_t *flags, nghttp2_data_source *source, void *)
{
    struct grpc_call *call = source->ptr;
    if (call->out.size == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    size = size < call->out.size ? size : call->out.size;
    memcpy(bytes, call->out.data, size);
    buf_consume(&call->out, size);
    *flags |= call->out.size == 0 && call->has_last ? NGHTTP2_DATA_FLAG_EOF : 0;
    return (ssize_t)size;
}

void grpc_call_send(struct grpc_link *link, struct grpc_call *call, struct slice message,
                    bool is_last)
{
    buf_put_u8(&call->out, 0);
    buf_put_u32(&call->out, __builtin_bswap32((uint32_t)message.size));
    buf_append_slice(&call->out, message);
    call->has_last = is_last;
    (void)nghttp2_session_resume_data(link->session, call->stream);
    take_output(link);
    sim_host_wake(link->link.host);
}

/* ---- receiving ---- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t, void *)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (slice_equal(slice_of(name, name_size), slice_of_string("grpc-status"))) {
        call->status = (int)strtol((const char *)value, NULL, 10);
    } else if (slice_equal(slice_of(name, name_size), slice_of_string("grpc-message"))) {
        (void)snprintf(call->message, sizeof call->message, "%.*s", (int)value_size, value);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t, int32_t stream, const uint8_t *bytes,
                   size_t size, void *)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream);
    buf_append(&call->in, bytes, size);
    while (call->in.size >= PREFIX_SIZE) {
        const size_t message_size = __builtin_bswap32(get_u32(call->in.data + 1));
        if (call->in.size < PREFIX_SIZE + message_size) {
            break;
        }
        call->on_message(call, slice_of(call->in.data + PREFIX_SIZE, message_size));
        buf_consume(&call->in, PREFIX_SIZE + message_size);
    }
    return 0;
}

static int on_stream_closed(nghttp2_session *session, int32_t stream, uint32_t, void *context)
{
    const struct grpc_link *link = context;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream);
    if (call != NULL && !call->needs_leader &&
        strcmp(call->message, "etcdserver: no leader") == 0) {
        simulation_fail(link->link.simulation, "etcd",
                        "a call that does not require a leader gets \"%s\"", call->message);
    }
    if (call != NULL) {
        end_call(call);
    }
    return 0;
}

static int on_invalid_frame(nghttp2_session *, const nghttp2_frame *frame, int error, void *context)
{
    simulation_fail(((struct grpc_link *)context)->link.simulation, "etcd",
                    "a server sends an invalid frame of type %d: %s", frame->hd.type,
                    nghttp2_strerror(error));
    return 0;
}

static size_t on_received(struct tcp_link *below, struct slice bytes)
{
    struct grpc_link *link = link_of(below);
    const ssize_t taken = nghttp2_session_mem_recv(link->session, bytes.data, bytes.size);
    take_output(link);
    if (taken < 0 || nghttp2_session_check_request_allowed(link->session) == 0) {
        tcp_link_close(below);
    }
    return bytes.size;
}

/* ---- life ---- */

static void on_lost(struct tcp_link *below)
{
    struct grpc_link *link = link_of(below);
    nghttp2_session_del(link->session);
    link->session = NULL;
    while (!list_empty(&link->calls)) {
        struct grpc_call *call = CONTAINER_OF(link->calls.next, struct grpc_call, node);
        call->status = GRPC_UNAVAILABLE; /* A part of its last headers may have come. */
        end_call(call);
    }
}

static void begin_session(struct grpc_link *link)
{
    nghttp2_session_callbacks *callbacks = NULL;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    CHECK(nghttp2_session_client_new(&link->session, callbacks, link) == 0);
    nghttp2_session_callbacks_del(callbacks);
    CHECK(nghttp2_submit_settings(link->session, NGHTTP2_FLAG_NONE, NULL, 0) == 0);
}

static nghttp2_nv header_of(const char *name, const char *value)
{
    return (nghttp2_nv){.name = (uint8_t *)(uintptr_t)name,
                        .value = (uint8_t *)(uintptr_t)value,
                        .namelen = strlen(name),
                        .valuelen = strlen(value)};
}

void grpc_call_start(struct grpc_link *link, struct grpc_call *call, const char *path)
{
    if (link->session == NULL) {
        begin_session(link);
    }
    const nghttp2_nv headers[] = {
        header_of(":method", "POST"),
        header_of(":scheme", "http"),
        header_of(":path", path),
        header_of(":authority", "kvapp"),
        header_of("content-type", "application/grpc"),
        header_of("te", "trailers"),
        header_of("hasleader", call->needs_leader ? "true" : "false"),
        header_of("token", call->token == NULL ? "" : call->token),
    };
    const size_t count = sizeof headers / sizeof headers[0] - (call->token == NULL);
    const nghttp2_data_provider data = {.source.ptr = call, .read_callback = on_data_wanted};
    CHECK(!call->is_open);
    call->is_open = true;
    call->has_last = false;
    call->status = GRPC_UNAVAILABLE;
    call->message[0] = '\0';
    list_init(&call->node);
    list_push(&link->calls, &call->node);
    call->stream = nghttp2_submit_request(link->session, NULL, headers, count, &data, call);
    CHECK(call->stream > 0);
}

void grpc_link_init(struct grpc_link *link, struct client_group *group, tcp_link_event_fn *on_next)
{
    tcp_link_init(&link->link, group, on_next, on_received, on_lost);
    list_init(&link->calls);
}

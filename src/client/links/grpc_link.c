#include "client/links/grpc_link.h"

#include "base/memory.h"
#include "base/number.h"
#include "base/protobuf.h"
#include "client/links/link.h"

#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>

enum { PREFIX_SIZE = 5, WINDOW_SIZE = 16 * 1024 * 1024 };

enum grpc_code {
    GRPC_UNKNOWN = 2,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_UNAVAILABLE = 14,
    GRPC_UNAUTHENTICATED = 16,
};

struct grpc_link {
    struct link link;
    nghttp2_session *session;
    struct buf token;
    struct buf page;
    /* the current call */
    struct buf request;
    size_t sent;
    struct buf response;
    int64_t code;
    char message[400];
    bool is_done;
};

struct grpc_link *grpc_link_new(struct kvapp_client *client)
{
    struct grpc_link *grpc = memory_new(1, sizeof *grpc);
    link_init(&grpc->link, client);
    return grpc;
}

void grpc_link_free(struct grpc_link *grpc)
{
    if (grpc != NULL) {
        link_close(&grpc->link);
        nghttp2_session_del(grpc->session);
        buf_done(&grpc->token);
        buf_done(&grpc->page);
        buf_done(&grpc->request);
        buf_done(&grpc->response);
        free(grpc);
    }
}

struct buf *grpc_link_page(struct grpc_link *grpc)
{
    buf_clear(&grpc->page);
    return &grpc->page;
}

/* ---- nghttp2's callbacks ---- */

static ssize_t on_read(nghttp2_session *session, int32_t stream, uint8_t *to, size_t room,
                       uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct grpc_link *grpc = context;
    const size_t left = grpc->request.size - grpc->sent;
    const size_t size = left < room ? left : room;
    (void)session, (void)stream, (void)source;
    memcpy(to, grpc->request.data + grpc->sent, size);
    grpc->sent += size;
    *flags |= size == left ? NGHTTP2_DATA_FLAG_EOF : 0;
    return (ssize_t)size;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t size, uint8_t flags,
                     void *context)
{
    struct grpc_link *grpc = context;
    (void)session, (void)frame, (void)flags;
    if (slice_is_word(slice_of(name, name_size), "grpc-status")) {
        (void)number_parse(slice_of(value, size), &grpc->code);
    } else if (slice_is_word(slice_of(name, name_size), "grpc-message")) {
        client_copy_text(grpc->message, sizeof grpc->message, slice_of(value, size));
    }
    return 0;
}

/* A server that refuses the connection gives its reason in a GOAWAY. */
static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct grpc_link *grpc = context;
    (void)session;
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.opaque_data_len > 0) {
        client_copy_text(grpc->message, sizeof grpc->message,
                         slice_of(frame->goaway.opaque_data, frame->goaway.opaque_data_len));
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *data,
                   size_t size, void *context)
{
    (void)session, (void)flags, (void)stream;
    buf_append(&((struct grpc_link *)context)->response, data, size);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error, void *context)
{
    (void)session, (void)stream, (void)error;
    ((struct grpc_link *)context)->is_done = true;
    return 0;
}

/* ---- calls ---- */

static int take_frames(struct link *link)
{
    struct grpc_link *grpc = CONTAINER_OF(link, struct grpc_link, link);
    if (link->in.size > 0 &&
        nghttp2_session_mem_recv(grpc->session, link->in.data, link->in.size) < 0) {
        return KV_ERR_MALFORMED;
    }
    buf_clear(&link->in);
    const uint8_t *bytes;
    for (ssize_t size; (size = nghttp2_session_mem_send(grpc->session, &bytes)) > 0;) {
        buf_append(&link->out, bytes, (size_t)size);
    }
    return grpc->is_done ? 0 : KV_ERR_INCOMPLETE;
}

/* nghttp2 copies the header, and does not change it. */
static nghttp2_nv header(const char *name, struct slice value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value.data, strlen(name),
                        value.size, NGHTTP2_NV_FLAG_NONE};
}

/* Returns 0 if the server has replied, even with an error in `code`. */
static int exchange(struct grpc_link *grpc, const char *method, struct slice request)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/etcdserverpb.%s", method);
    const nghttp2_nv headers[] = {
        header(":method", slice_of_string("POST")),
        header(":scheme", slice_of_string(grpc->link.connection.tls != NULL ? "https" : "http")),
        header(":path", slice_of_string(path)),
        header(":authority", slice_of_string(grpc->link.connection.address)),
        header("content-type", slice_of_string("application/grpc")),
        header("te", slice_of_string("trailers")),
        header("token", buf_slice(&grpc->token)),
    };
    const size_t count = sizeof headers / sizeof headers[0] - (grpc->token.size == 0);
    const uint32_t size = (uint32_t)request.size;
    const uint8_t prefix[PREFIX_SIZE] = {0, (uint8_t)(size >> 24), (uint8_t)(size >> 16),
                                         (uint8_t)(size >> 8), (uint8_t)size};
    buf_clear(&grpc->request);
    buf_append(&grpc->request, prefix, sizeof prefix);
    buf_append_slice(&grpc->request, request);
    buf_clear(&grpc->response);
    grpc->sent = 0;
    grpc->code = GRPC_UNAVAILABLE;
    (void)snprintf(grpc->message, sizeof grpc->message, "the server has reset the call");
    const nghttp2_data_provider body = {.read_callback = on_read};
    grpc->is_done = nghttp2_submit_request(grpc->session, NULL, headers, count, &body, grpc) < 0;
    return link_wait(&grpc->link, take_frames);
}

static struct slice response_of(const struct grpc_link *grpc)
{
    const struct buf *response = &grpc->response;
    return response->size < PREFIX_SIZE
               ? slice_of(NULL, 0)
               : slice_of(response->data + PREFIX_SIZE, response->size - PREFIX_SIZE);
}

/* Explains an error of the server, and returns its status. */
static int explain(struct grpc_link *grpc, bool is_write)
{
    client_explain(grpc->link.client, "%s", grpc->message);
    if (strstr(grpc->message, "follows a source") != NULL) {
        client_explain(grpc->link.client, "%s", client_read_only_remedy);
        return KV_ERR_READ_ONLY;
    }
    if (strstr(grpc->message, "authentication failed") != NULL ||
        strstr(grpc->message, "user name is empty") != NULL) {
        return KV_ERR_LOGIN;
    }
    switch (grpc->code) {
    case GRPC_UNAUTHENTICATED:
        return KV_ERR_LOGIN;
    case GRPC_PERMISSION_DENIED:
        return KV_ERR_FORBIDDEN;
    case GRPC_RESOURCE_EXHAUSTED:
        return strstr(grpc->message, "space") != NULL ? KV_ERR_FULL : KV_ERR_INVALID;
    case GRPC_UNKNOWN:
    case GRPC_DEADLINE_EXCEEDED:
    case GRPC_UNAVAILABLE:
        return is_write ? KV_ERR_OUTCOME_UNKNOWN : KV_ERR_TIMEOUT;
    default:
        return KV_ERR_INVALID;
    }
}

static int log_in(struct grpc_link *grpc)
{
    const struct access *access = grpc->link.client->access;
    struct buf request = {0};
    protobuf_put_bytes(&request, 1,
                       slice_of_string(access->user[0] == '\0' ? "default" : access->user));
    protobuf_put_bytes(&request, 2, slice_of_string(access->password));
    const int status = exchange(grpc, "Auth/Authenticate", buf_slice(&request));
    buf_done(&request);
    if (status != 0) {
        return status;
    }
    buf_append_slice(&grpc->token, protobuf_bytes(response_of(grpc), 2));
    return grpc->code == 0 || strstr(grpc->message, "not enabled") != NULL ? 0
                                                                           : explain(grpc, false);
}

/* A server begins with its SETTINGS. */
static int take_settings(struct link *link)
{
    enum { TYPE_AT = 3 };
    const bool has_begun = link->in.size > TYPE_AT;
    if (has_begun && link->in.data[TYPE_AT] != NGHTTP2_SETTINGS) {
        return KV_ERR_MALFORMED;
    }
    if (link->in.size > 0 && !has_begun) {
        return KV_ERR_INCOMPLETE;
    }
    const int status = take_frames(link);
    return has_begun && status == KV_ERR_INCOMPLETE ? 0 : status;
}

static int greet(struct link *link)
{
    struct grpc_link *grpc = CONTAINER_OF(link, struct grpc_link, link);
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_SIZE};
    nghttp2_session_callbacks *callbacks;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_del(grpc->session);
    CHECK(nghttp2_session_client_new(&grpc->session, callbacks, grpc) == 0);
    nghttp2_session_callbacks_del(callbacks);
    CHECK(nghttp2_submit_settings(grpc->session, NGHTTP2_FLAG_NONE, &window, 1) == 0);
    CHECK(nghttp2_session_set_local_window_size(grpc->session, NGHTTP2_FLAG_NONE, 0, WINDOW_SIZE) ==
          0);
    buf_clear(&grpc->token);
    grpc->is_done = false;
    const struct access *access = link->client->access;
    grpc->message[0] = '\0';
    const int status = link_wait(link, take_settings);
    if (status == KV_ERR_MALFORMED) {
        client_explain(link->client, "%s does not speak etcd's protocol", link->connection.address);
        return KV_ERR_COMMAND_UNKNOWN;
    }
    if (status == 0 && grpc->message[0] != '\0') {
        client_explain(link->client, "%s: %s", link->connection.address, grpc->message);
        return KV_ERR_CONNECTION;
    }
    const bool has_login = access->user[0] != '\0' || access->password[0] != '\0';
    return status == 0 && has_login ? log_in(grpc) : status;
}

static int call_once(struct grpc_link *grpc, const char *method, bool is_write,
                     struct slice request)
{
    int status = link_open(&grpc->link, greet);
    if (status != 0) {
        return status;
    }
    status = exchange(grpc, method, request);
    if (status != 0) {
        return is_write ? KV_ERR_OUTCOME_UNKNOWN : status;
    }
    if (grpc->code != 0) {
        link_close(&grpc->link); /* The next call gets a new token, or another server. */
        return explain(grpc, is_write);
    }
    return 0;
}

int grpc_link_call(struct grpc_link *grpc, const char *method, bool is_write, struct slice request,
                   struct slice *ret_response)
{
    const bool has_old_token = grpc->token.size > 0;
    int status = call_once(grpc, method, is_write, request);
    if (status == KV_ERR_LOGIN && has_old_token) {
        status = call_once(grpc, method, is_write, request); /* The token has expired. */
    }
    *ret_response = status == 0 ? response_of(grpc) : slice_of(NULL, 0);
    return status;
}

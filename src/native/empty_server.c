#include "native/empty_server.h"

#include "server/connections/front.h"
#include "server/logins/login_native.h"
#include "wire/native_frames/native.h"

/* There are no users yet, so only the server's options can name an administrator. */
static const char *check_login(const struct client_connection *connection,
                               const struct found_request *request)
{
    const struct accounts *accounts = login_accounts(connection);
    const bool has_admin = accounts->initial_admin.name[0] != '\0';
    const char *rule = has_admin ? accounts->initial_admin.password : accounts->interim_password;
    if (rule[0] == '\0') {
        const bool is_denied = connection->is_remote && connection->front->options->protected_mode;
        return is_denied ? PROTECTED_MODE_DENIAL : NULL;
    }
    const char *name = has_admin ? accounts->initial_admin.name : user_default_name;
    const struct slice user =
        request->user.size == 0 ? slice_of_string(user_default_name) : request->user;
    char hash[PASSWORD_HASH_SIZE + 1];
    password_hash(request->password, hash);
    return slice_equal_string(user, name) && strcmp(hash, rule + strlen("#")) == 0
               ? NULL
               : "the login is not the one in the server's options";
}

/* Returns why the client may not found this server's cluster, or NULL. */
static const char *check_request(const struct client_connection *connection,
                                 const struct found_request *request)
{
    const char *refusal = check_login(connection, request);
    if (refusal == NULL && request->shard_count > 1 && !connection->front->options->has_shard) {
        return "it has no option `shard`, so its new cluster would accept the keys of all shards. "
               "If it was shard 0, restart it with `shard = 0`, or with lostShards in the chart";
    }
    return refusal;
}

int empty_server_take_found(struct client_connection *connection, struct slice payload)
{
    struct found_request request;
    const int err = found_request_decode(payload, &request);
    if (err != 0) {
        return err;
    }
    struct found_response response = submit_found(connection->front->node, request.cluster_id,
                                                  check_request(connection, &request));
    response.request_id = request.request_id;
    found_response_encode(&response, send_buffer_begin(&connection->out));
    connection_reply_end(connection);
    connection_end(connection); /* Each guess of the password costs a connection. */
    return FRAME_READER_PAUSE;
}

/* A client repeats a request that is redirected, or whose connection is refused. A refusal also
 * makes it log in again, which it must do once the server has users. */
static int take_frame(void *context, const struct frame *frame)
{
    struct client_connection *connection = context;
    if (frame->type == FRAME_FOUND_REQUEST) {
        return empty_server_take_found(connection, frame->payload);
    }
    const char *waiting = view_waiting(connection->front->node);
    if (waiting == NULL || frame->type == FRAME_STATUS_REQUEST) {
        connection->protocol->refuse(connection,
                                     waiting != NULL ? waiting : "this server has just started");
        return FRAME_READER_PAUSE;
    }
    struct reader payload = reader_of(frame->payload);
    const uint64_t request_id = reader_u64(&payload); /* It comes first in every request. */
    struct buf *out = send_buffer_begin(&connection->out);
    if (frame->type == FRAME_LOGIN_REQUEST) {
        /* An empty name means that the login was not checked. */
        client_response_encode(&(struct client_response){.request_id = request_id}, out);
    } else {
        const struct leader_redirect redirect = {.request_id = request_id,
                                                 .text = slice_of_string(waiting)};
        leader_redirect_encode(&redirect, out);
    }
    connection_reply_end(connection);
    return 0;
}

int empty_server_take(struct client_connection *connection, struct frame_reader *reader,
                      struct slice bytes)
{
    const int result = frame_reader_push(reader, bytes, take_frame, connection);
    if (!connection->ended && (result < 0 || reader->unread.size > STRANGER_FRAME_MAX ||
                               connection_is_clogged(connection))) {
        connection->protocol->refuse(connection, "this server has no data");
    }
    return connection->ended ? FRAME_READER_PAUSE : 0;
}

#include "console/command_route.h"

#include "base/number.h"
#include "console/browse/admission.h"
#include "console/browse/browse.h"
#include "console/pages/pages.h"
#include "redis/state/resp/resp_client.h"
#include "server/connections/front.h"
#include "server/connections/protocol_choice.h"
#include "server/http_port/http_host.h"
#include "server/logins/login.h"
#include "server/route.h"
#include "wire/http/http_server.h"

enum {
    BODY_SIZE_MAX = 16 * 1024 * 1024,
    SMALL_BODY_SIZE = 64 * 1024, /* It needs no check of the memory. */
    LOGIN_AGE_MS_MAX = 15 * 60 * 1000,
    /* An operator must be able to disconnect clients when the server accepts no more. */
    CONNECTIONS_BEYOND_LIMIT = 8,
};

static const char *const etcd_methods[] = {"kv/range", "kv/txn", "lease/grant", "lease/revoke",
                                           "lease/timetolive"};

bool command_route_has_path(struct slice path)
{
    return slice_equal(path, slice_of_string("/command"));
}

/* ---- the head ---- */

static bool is_json(struct slice content_type)
{
    return slice_is_word(text_split(&content_type, ';'), "application/json");
}

/* A proxy on this machine may forward plaintext from elsewhere, which the Origin reveals. */
static bool is_confidential(const struct client_connection *connection,
                            const struct http_request *request)
{
    return admission_is_confidential(connection) &&
           (slice_has_prefix(request->origin, slice_of_string("https://")) ||
            http_host_is_loopback(http_host_of_origin(request->origin)));
}

/* A page of another site can send neither of the first three, and cannot choose its Origin. */
static bool check_sender(const struct client_connection *connection,
                         const struct http_request *request, struct http_refusal *ret_refusal)
{
    if (!request->is_post) {
        return http_refuse(405, "this route needs POST", ret_refusal);
    }
    if (!request->is_by_script) {
        return http_refuse(403, browse_script_sentence, ret_refusal);
    }
    if (!is_json(request->content_type)) {
        return http_refuse(415, "this route needs Content-Type: application/json", ret_refusal);
    }
    if (!http_host_is_own_origin(connection->front, request)) {
        return http_refuse(403,
                           "the Origin header must match the Host header. If a proxy changes the "
                           "Host, set --http-url to this page's URL",
                           ret_refusal);
    }
    return is_confidential(connection, request) ||
           http_refuse(403,
                       "without TLS, the console can edit only on the server's own machine: enable "
                       "TLS, or use `kvapp console`",
                       ret_refusal);
}

static bool check_server(const struct client_connection *connection,
                         struct http_refusal *ret_refusal)
{
    const struct front *front = connection->front;
    if (!front->options->http_edit) {
        return http_refuse(403, "the console is read-only: start the servers with --http-edit yes",
                           ret_refusal);
    }
    if (!view_is_serving(front->node) || !login_knows_users(connection)) {
        return http_refuse(503, "this server is starting or stopping", ret_refusal);
    }
    return port_client_count(front->clients) <
               front->clients->count_max + CONNECTIONS_BEYOND_LIMIT ||
           http_refuse(503, "this server has too many clients: raise --clients-max", ret_refusal);
}

/* Returns the method that the query names, "" for Redis commands, or NULL if it is unknown. */
static const char *find_etcd_method(const struct http_request *request)
{
    struct buf name = {0};
    const char *found = http_query_find(request->query, "etcd", &name) ? NULL : "";
    for (size_t i = 0; i < sizeof etcd_methods / sizeof etcd_methods[0]; i++) {
        if (slice_equal(buf_slice(&name), slice_of_string(etcd_methods[i]))) {
            found = etcd_methods[i];
        }
    }
    buf_done(&name);
    return found;
}

static bool take_keyspace(const struct http_request *request, struct viewer *viewer,
                          struct http_refusal *ret_refusal)
{
    const char *method = find_etcd_method(request);
    struct buf text = {0};
    uint64_t database = 0;
    const bool is_valid =
        !http_query_find(request->query, "db", &text) ||
        (number_parse_digits(buf_slice(&text), &database) && database < DATABASES);
    buf_done(&text);
    if (method == NULL) {
        return http_refuse(400,
                           "etcd must be kv/range, kv/txn, lease/grant, lease/revoke or "
                           "lease/timetolive",
                           ret_refusal);
    }
    viewer->is_etcd = method[0] != '\0';
    if (viewer->is_etcd && viewer->connection->front->clients->gateway == NULL) {
        return http_refuse(400, "this server was built without etcd's API", ret_refusal);
    }
    if (viewer->is_etcd && viewer->connection->front->shards->number != 0) {
        return http_refuse(421, admission_etcd_shard_sentence, ret_refusal);
    }
    viewer->database = (unsigned)database;
    return is_valid || http_refuse(400, "db must be a number from 0 to 15", ret_refusal);
}

/* Unlike the key browser, this needs no leader: the front checks the permissions again. */
static bool log_in(struct viewer *viewer, const struct http_request *request,
                   struct http_refusal *ret_refusal)
{
    struct front *front = viewer->connection->front;
    (void)login_present_accounts(front);
    if (viewer->is_etcd && view_map(front->node) == NULL) {
        return http_refuse(503, "this server is busy with a long command; try again", ret_refusal);
    }
    if (!admission_log_in(viewer, view_map(front->node), request, ret_refusal)) {
        return false;
    }
    if (viewer->login_age_ms > LOGIN_AGE_MS_MAX) {
        return http_refuse(428, "your login is more than 15 minutes old: enter your password again",
                           ret_refusal);
    }
    return viewer->is_etcd || viewer_may_select(viewer, viewer->database) ||
           http_refuse(403, "this database needs the permission +select", ret_refusal);
}

bool command_route_admits(struct client_connection *connection, const struct http_request *request,
                          struct command_handover *ret_handover, struct http_refusal *ret_refusal)
{
    struct viewer viewer = {.connection = connection};
    if (!check_sender(connection, request, ret_refusal) || !check_server(connection, ret_refusal) ||
        !admission_check(connection, request, ret_refusal) ||
        !take_keyspace(request, &viewer, ret_refusal)) {
        return false;
    }
    if (request->body_size > BODY_SIZE_MAX) {
        return http_refuse(413, "this route needs a Content-Length of at most 16 MiB", ret_refusal);
    }
    const bool is_in = log_in(&viewer, request, ret_refusal);
    login_reset(connection); /* It may point to the viewer's name. The handover logs in again. */
    if (!is_in) {
        return false;
    }
    *ret_handover = (struct command_handover){
        .console = {.is_active = true,
                    .is_etcd = viewer.is_etcd,
                    .has_etcd_user = viewer.has_etcd_login,
                    .database = (uint8_t)viewer.database},
    };
    memcpy(ret_handover->user, viewer.name, sizeof ret_handover->user);
    return true;
}

/* ---- the body ---- */

bool command_route_has_room(struct front *front, uint64_t body_size,
                            struct http_refusal *ret_refusal)
{
    return body_size <= SMALL_BODY_SIZE ||
           (1 + COMMAND_LIST_GROWTH) * body_size <= memory_request_room(front->memory) ||
           http_refuse(503, "this server has too little free memory for a request of this size",
                       ret_refusal);
}

bool command_route_translate(const struct http_request *request, struct slice body,
                             struct command_handover *handover, struct http_refusal *ret_refusal)
{
    struct buf *bytes = &handover->bytes;
    if (handover->console.is_etcd) {
        buf_print(bytes, "POST /v3/%s HTTP/1.0\r\nContent-Length: %zu\r\n\r\n",
                  find_etcd_method(request), body.size);
        buf_append_slice(bytes, body);
        return true;
    }
    const char *sentence = command_list_decode(body, bytes);
    if (sentence != NULL) {
        buf_done(bytes);
        return http_refuse(400, sentence, ret_refusal);
    }
    struct buf stream = {0};
    (void)http_query_find(request->query, "stream", &stream);
    if (!slice_is_word(buf_slice(&stream), "1")) {
        request_put(bytes, WORDS("QUIT"));
    }
    buf_done(&stream);
    return true;
}

/* ---- the handover ---- */

/* The replies follow as they are, until the connection closes. nginx must not buffer them. */
static void put_redis_head(struct client_connection *connection)
{
    struct buf *out = send_buffer_begin(&connection->out);
    http_put_console_status(200, out);
    buf_print(out, "Cache-Control: no-store\r\nX-Accel-Buffering: no\r\n"
                   "Content-Type: application/octet-stream\r\n" PAGE_HEADERS
                   "Connection: close\r\n\r\n");
    connection_reply_end(connection);
}

int command_route_hand_over(struct client_connection *connection, struct command_handover *handover)
{
    struct port *clients = connection->front->clients;
    const struct slice user = slice_of_string(handover->user);
    connection->console = handover->console;
    client_forget_users(connection);
    if (handover->console.is_etcd) {
        protocol_hand_over(connection, clients, clients->gateway);
        client_note_user(connection, user);
    } else {
        put_redis_head(connection);
        protocol_hand_over(connection, clients, protocol_by_byte(clients, '*'));
        login_as(connection, accounts_find(login_accounts(connection), user));
    }
    const int result = connection->protocol->take(connection, buf_slice(&handover->bytes));
    buf_done(&handover->bytes);
    node_wake(connection->front->node);
    return result;
}

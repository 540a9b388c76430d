#include "console/browse/admission.h"

#include "base/fixed_text.h"
#include "base/protobuf.h"
#include "base/secret.h"
#include "console/browse/ticket.h"
#include "console/sessions.h"
#include "io/address.h"
#include "server/connections/front.h"
#include "server/http_port/http_host.h"
#include "server/logins/login_native.h"
#include "wire/http/http_request.h"

#define OPTION_REMEDY                                                                              \
    "Use `kvapp console` instead, or set --http-browse anywhere to trust everyone who can reach "  \
    "the HTTP port"
#define TICKET_REMEDY                                                                              \
    "open this page on localhost and enter the ticket from `kvapp client kv.ticket`. "

const char admission_etcd_shard_sentence[] =
    "etcd's users and edits need a server of shard 0, and this one belongs to another shard. "
    "`kvapp console` uses shard 0 while that is available";

/* ---- where a request comes from ---- */

bool admission_looks_local(const struct client_connection *connection,
                           const struct http_request *request)
{
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    return address_is_loopback(peer) && http_host_is_loopback(request->host);
}

bool admission_is_confidential(const struct client_connection *connection)
{
    return connection->is_tunnel || io_tls_is_on(connection->stream) ||
           address_is_loopback(connection_peer(connection).text);
}

/* Whether the viewer reaches the client port, or counts as if it did. */
static bool is_trusted_as_client(const struct client_connection *connection)
{
    return connection->is_tunnel ||
           connection->front->options->http_browse == KVAPP_BROWSE_ANYWHERE;
}

enum ticket_state { TICKET_ABSENT, TICKET_WRONG, TICKET_VALID };

static enum ticket_state ticket_of(const struct client_connection *connection,
                                   const struct http_request *request)
{
    if (!admission_looks_local(connection, request) || !ticket_is_sufficient(connection->front)) {
        return TICKET_ABSENT;
    }
    const struct console_session *session = console_session_find(connection->front, request);
    if (session != NULL && session->has_ticket) {
        return TICKET_VALID;
    }
    struct buf ticket = {0};
    const enum ticket_state state =
        !http_query_find(request->browse_login, "ticket", &ticket) ? TICKET_ABSENT
        : ticket_is_valid(connection->front, buf_slice(&ticket))   ? TICKET_VALID
                                                                   : TICKET_WRONG;
    buf_done(&ticket);
    return state;
}

bool admission_has_ticket(const struct client_connection *connection,
                          const struct http_request *request)
{
    return ticket_of(connection, request) == TICKET_VALID;
}

/* Returns why a password alone does not open the client port, or NULL if it does. */
static const char *why_password_is_not_enough(const struct front *front)
{
    if (!ticket_is_sufficient(front)) {
        return "the client port requires a certificate, and the one sent here may belong to a "
               "proxy. " OPTION_REMEDY;
    }
    if (!address_is_loopback(front->config->client_listen)) {
        return NULL;
    }
    return "the client port listens only on loopback, so keys are shown only to users who can "
           "reach it: " TICKET_REMEDY OPTION_REMEDY;
}

bool admission_check(const struct client_connection *connection, const struct http_request *request,
                     struct http_refusal *ret_refusal)
{
    const struct front *front = connection->front;
    if (front->options->http_browse == KVAPP_BROWSE_OFF) {
        return http_refuse(403, "the key browser is disabled by --http-browse off", ret_refusal);
    }
    const enum ticket_state ticket = ticket_of(connection, request);
    if (is_trusted_as_client(connection) || ticket == TICKET_VALID) {
        return true;
    }
    if (ticket == TICKET_WRONG) {
        return http_refuse(409, "the ticket is wrong, or the server has restarted; fetch a new one",
                           ret_refusal);
    }
    const char *sentence = why_password_is_not_enough(front);
    return sentence == NULL || http_refuse(403, sentence, ret_refusal);
}

/* ---- logins ---- */

struct credentials {
    struct slice name;
    struct slice password;
    bool is_given;                   /* There is a name or a password. */
    const char *certified;           /* the name in a certificate that counts; "": none */
    struct console_session *session; /* counts if nothing is given; may be NULL */
    bool is_client; /* The viewer reaches the client port, or counts as if it did. */
};

static void set_name(struct viewer *viewer, struct slice name)
{
    text_copy(viewer->name, sizeof viewer->name, name);
}

static uint64_t age_ms(const struct client_connection *connection,
                       const struct console_login *login)
{
    return login->has_password ? front_now_ms(connection->front) - login->time_ms : 0;
}

bool admission_etcd_accepts(struct slice user, const char *hash)
{
    return secret_equal(protobuf_bytes(user, AUTH_USER_HASH), slice_of(hash, PASSWORD_HASH_SIZE));
}

bool admission_has_etcd_user(const struct items *auth, struct console_session *session)
{
    struct slice user;
    if (session == NULL || session->etcd.name[0] == '\0') {
        return false;
    }
    if (auth_facts(auth).enabled != 0 &&
        auth_find(auth, AUTH_USER, slice_of_string(session->etcd.name), &user) &&
        protobuf_number(user, AUTH_USER_STAMP) == session->etcd.version &&
        admission_etcd_accepts(user, session->etcd.hash)) {
        return true;
    }
    console_session_revoke(session, &session->etcd);
    return false;
}

static bool log_in_to_etcd(struct viewer *viewer, const struct items *auth,
                           const struct credentials *given, struct http_refusal *ret_refusal)
{
    struct client_connection *connection = viewer->connection;
    const char *known = admission_has_etcd_user(auth, given->session) ? given->session->etcd.name
                                                                      : given->certified;
    const struct slice name = given->is_given ? given->name : slice_of_string(known);
    const uint64_t delay_ms = given->is_given ? login_delay_ms(connection) : 0;
    struct slice user = {0};
    connection->user = NULL; /* The audit log must not name an ACL user. */
    if (delay_ms > 0 && connection->login_due_ms == 0) {
        connection->login_due_ms = front_now_ms(connection->front) + delay_ms;
    }
    if (front_now_ms(connection->front) < connection->login_due_ms) {
        return http_refuse(0, NULL, ret_refusal);
    }
    connection->login_due_ms = 0;
    const bool exists = name.size > 0 && auth_find(auth, AUTH_USER, name, &user);
    char hash[PASSWORD_HASH_SIZE + 1];
    password_hash(given->password, hash);
    if (given->is_given && (given->password.size == 0 || !admission_etcd_accepts(user, hash))) {
        login_note_wrong(connection, name);
        return http_refuse(401, "no etcd user has this name and password", ret_refusal);
    }
    if (!exists) {
        return http_refuse(401, "etcd authentication is enabled: log in as an etcd user",
                           ret_refusal);
    }
    if (!given->is_given && known != given->certified) {
        viewer->login_age_ms = age_ms(connection, &given->session->etcd);
    }
    set_name(viewer, name);
    connection->user = viewer->name;
    client_note_user(connection, name);
    return true;
}

static bool log_in_by_acl(struct viewer *viewer, const struct credentials *given,
                          struct http_refusal *ret_refusal)
{
    struct client_connection *connection = viewer->connection;
    const struct slice default_name = slice_of_string(user_default_name);
    const bool is_certified = connection->has_logged_in && given->certified[0] != '\0';
    struct account *account = console_session_account(connection->front, given->session);
    bool has_password = given->password.size > 0;
    if (given->is_given) {
        const char *accepted;
        if (!login_native(connection, given->name.size > 0 ? given->name : default_name,
                          given->password, &accepted)) {
            return http_refuse(0, NULL, ret_refusal);
        }
        if (accepted == NULL) {
            return http_refuse(401, "the user name or password is wrong", ret_refusal);
        }
    } else if (account != NULL) {
        login_as(connection, account);
        has_password = given->session->acl.has_password;
        viewer->login_age_ms = age_ms(connection, &given->session->acl);
    } else if (!is_certified && !login_try(connection, default_name, slice_of(NULL, 0))) {
        return http_refuse(
            401,
            connection->has_logged_in
                ? "log in with a password. Client certificates are accepted only with "
                  "--http-browse anywhere, because a proxy may have one"
                : "log in to browse keys",
            ret_refusal);
    }
    if (login_is_denied(connection)) {
        return http_refuse(401, PROTECTED_MODE_DENIAL, ret_refusal);
    }
    if (!given->is_client && (!has_password || user_is_open(connection->account->user))) {
        return http_refuse(
            401,
            "without a password, keys are shown only to users who can reach the client "
            "port. Log in with a password, or " TICKET_REMEDY OPTION_REMEDY,
            ret_refusal);
    }
    set_name(viewer, slice_of_string(connection->account->name));
    return true;
}

/* In a tunnel, the header Authorization has the login of `kvapp console`. It is tried as an etcd
 * user only if one has its name, or each request of an ACL user would count as a wrong guess. */
static void take_tunnel_login(const struct viewer *viewer, const struct http_request *request,
                              struct buf *room, struct credentials *given)
{
    struct slice name;
    struct slice password;
    struct slice user;
    if (given->is_given || !http_request_login(request, room, &name, &password) ||
        (viewer->has_etcd_login && (!auth_find(viewer->auth, AUTH_USER, name, &user) ||
                                    admission_has_etcd_user(viewer->auth, given->session)))) {
        return;
    }
    given->name = name;
    given->password = password;
    given->is_given = true;
}

void admission_adopt_guest(struct viewer *viewer, const struct map *map)
{
    viewer_begin(viewer, map);
    set_name(viewer, slice_of_string(viewer->connection->user));
}

bool admission_log_in(struct viewer *viewer, const struct map *map,
                      const struct http_request *request, struct http_refusal *ret_refusal)
{
    struct client_connection *connection = viewer->connection;
    const bool is_anywhere = is_trusted_as_client(connection);
    struct buf basic = {0};
    struct buf name = {0};
    struct buf password = {0};
    (void)http_query_find(request->browse_login, "user", &name);
    (void)http_query_find(request->browse_login, "password", &password);
    struct credentials given = {
        .name = buf_slice(&name),
        .password = buf_slice(&password),
        .is_given = name.size > 0 || password.size > 0,
        .certified = is_anywhere ? io_tls_peer(connection->stream) : "",
        .is_client = is_anywhere || admission_has_ticket(connection, request),
        .session = console_session_find(connection->front, request),
    };
    login_reset(connection); /* A proxy may send requests of several users on one connection. */
    if (map != NULL) {
        viewer_begin(viewer, map);
    }
    if (connection->is_tunnel) {
        take_tunnel_login(viewer, request, &basic, &given);
    }
    const bool is_in = viewer->has_etcd_login
                           ? log_in_to_etcd(viewer, viewer->auth, &given, ret_refusal)
                           : log_in_by_acl(viewer, &given, ret_refusal);
    buf_done(&basic);
    buf_done(&name);
    buf_done(&password);
    return is_in;
}

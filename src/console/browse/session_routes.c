/*
 * The console's login and logout (console/sessions.h). One name and password are tried as an ACL
 * user and as an etcd user. A session holds one user of each kind, and a login replaces only those
 * that it matches. In a tunnel, the ACL user is that of `kvapp console`, and no login changes it.
 *
 * Unlike the other routes, these need no leader, so the status page works during an outage.
 */
#include "console/browse/browse.h"

#include "base/fixed_text.h"
#include "base/json.h"
#include "base/protobuf.h"
#include "console/browse/admission.h"
#include "console/dashboard/dashboard.h"
#include "console/sessions.h"
#include "server/connections/front.h"
#include "server/http_port/http_pages.h"
#include "server/logins/login.h"
#include "server/logins/login_native.h"
#include "wire/http/http_request.h"

#include <inttypes.h>
#include <stdio.h>

static const char login_path[] = "/session";
static const char logout_path[] = "/session/end";

/* The users that accept a name and a password. */
struct match {
    struct console_login acl;
    struct console_login etcd;
    bool is_etcd_guess; /* There is an etcd user of this name, with another password. */
};

static void find_match(struct client_connection *connection, const struct http_request *request,
                       struct slice name, struct slice password, struct match *ret_match)
{
    const struct accounts *accounts = login_present_accounts(connection->front);
    const struct map *map = view_map(connection->front->node);
    struct console_login login = {.has_password = password.size > 0,
                                  .time_ms = front_now_ms(connection->front)};
    struct http_refusal ignored;
    struct slice user;
    *ret_match = (struct match){0};
    text_copy(login.name, sizeof login.name, name);
    password_hash(password, login.hash);
    if (!slice_equal(slice_of_string(login.name), name)) {
        return; /* It must not be taken for the user with a shorter name. */
    }
    if (!connection->is_tunnel && accounts_accept(accounts, name, password)) {
        const struct account *account = accounts_find(accounts, name);
        ret_match->acl = login;
        ret_match->acl.is_open = user_is_open(account->user);
        ret_match->acl.version = account->create;
    }
    /* etcd users can only browse keys, so only those who may browse can try their passwords. */
    if (map == NULL || password.size == 0 || auth_facts(auth_items(map)).enabled == 0 ||
        !admission_check(connection, request, &ignored) ||
        !auth_find(auth_items(map), AUTH_USER, name, &user)) {
        return;
    }
    ret_match->is_etcd_guess = !admission_etcd_accepts(user, login.hash);
    if (!ret_match->is_etcd_guess) {
        ret_match->etcd = login;
        ret_match->etcd.version = protobuf_number(user, AUTH_USER_STAMP);
    }
}

static bool is_found(const struct match *match)
{
    return match->acl.name[0] != '\0' || match->etcd.name[0] != '\0';
}

/* Returns false if the result has to wait until connection->login_due_ms. */
static bool check_password(struct client_connection *connection, const struct http_request *request,
                           struct slice name, struct slice password, struct match *ret_match)
{
    const uint64_t now_ms = front_now_ms(connection->front);
    if (now_ms < connection->login_due_ms) {
        return false;
    }
    find_match(connection, request, name, password, ret_match);
    /* A user without a password must not allow free guesses at an etcd user of the same name. */
    const bool is_wrong =
        !is_found(ret_match) || (ret_match->acl.is_open && ret_match->is_etcd_guess);
    const uint64_t delay_ms = login_delay_ms(connection);
    if (connection->login_due_ms == 0 && (delay_ms > 0 || is_wrong)) {
        connection->login_due_ms = now_ms + (delay_ms > 0 ? delay_ms : LOGIN_SECOND_LOOK_MS);
        return false;
    }
    if (is_wrong) {
        login_note_wrong(connection, name);
    } else {
        login_record(connection, name, true);
    }
    return true;
}

static struct http_refusal explain_failure(struct client_connection *connection,
                                           const struct http_request *request)
{
    const struct map *map = view_map(connection->front->node);
    struct http_refusal refusal;
    if (map == NULL) {
        return (struct http_refusal){503, "this server is busy with a long command; try again"};
    }
    if (auth_facts(auth_items(map)).enabled != 0 &&
        !admission_check(connection, request, &refusal)) {
        return (struct http_refusal){
            401, "the user name or password is wrong. etcd users cannot log in here, because the "
                 "key browser is unavailable: the Keys tab says why"};
    }
    return (struct http_refusal){401, "the user name or password is wrong"};
}

/* Returns false if the response has to wait. Otherwise the status is 0 after a successful login. */
static bool log_in(struct client_connection *connection, const struct http_request *request,
                   struct slice name, struct slice password, struct http_refusal *ret_refusal)
{
    struct front *front = connection->front;
    const bool has_ticket = admission_has_ticket(connection, request);
    const bool has_user = name.size > 0 || password.size > 0;
    struct match match = {0};
    *ret_refusal = (struct http_refusal){0};
    if (view_keys(front->node) == NULL || view_freshness(front->node).delays_status) {
        *ret_refusal = (struct http_refusal){503, "this server is starting; try again"};
        return true;
    }
    name = has_user && name.size == 0 ? slice_of_string(user_default_name) : name;
    if (has_user && !check_password(connection, request, name, password, &match)) {
        return false;
    }
    if (has_user && !is_found(&match)) {
        *ret_refusal = explain_failure(connection, request);
        return true;
    }
    if (!has_user && !has_ticket) {
        *ret_refusal = (struct http_refusal){
            401, "the ticket is not valid here: it must come from this server since its last "
                 "restart, and the page must be opened on localhost"};
        return true;
    }
    struct console_session *session = console_session_open(front, request, name);
    if (session == NULL) {
        *ret_refusal = (struct http_refusal){
            400, "a login needs a session of at least 32 random characters in Kvapp-Login"};
        return true;
    }
    session->acl = match.acl.name[0] != '\0' ? match.acl : session->acl;
    session->etcd = match.etcd.name[0] != '\0' ? match.etcd : session->etcd;
    session->has_ticket = session->has_ticket || has_ticket;
    return true;
}

/* To reach every server behind a load balancer, the page repeats its login. It lists the servers
 * that have accepted it in the query, as in "node1=done&node3=done". */
static bool is_repetition(const struct front *front, const struct http_request *request)
{
    char name[32];
    struct buf value = {0};
    (void)snprintf(name, sizeof name, "node%" PRIu64, front->config->id);
    const bool is_listed = http_query_find(request->query, name, &value);
    buf_done(&value);
    return is_listed;
}

static bool has_credentials(const struct http_request *request)
{
    struct buf given = {0};
    (void)http_query_find(request->browse_login, "user", &given);
    (void)http_query_find(request->browse_login, "password", &given);
    (void)http_query_find(request->browse_login, "ticket", &given);
    const bool has_any = given.size > 0;
    buf_done(&given);
    return has_any;
}

/* Logs in if the request has credentials. Returns as log_in does. */
static bool take_credentials(struct client_connection *connection,
                             const struct http_request *request, struct http_refusal *ret_refusal)
{
    struct buf name = {0};
    struct buf password = {0};
    (void)http_query_find(request->browse_login, "user", &name);
    (void)http_query_find(request->browse_login, "password", &password);
    const bool is_done =
        !has_credentials(request) || is_repetition(connection->front, request) ||
        log_in(connection, request, buf_slice(&name), buf_slice(&password), ret_refusal);
    buf_done(&name);
    buf_done(&password);
    return is_done;
}

/* Logs in as the user of `kvapp console`. Returns false if the response has to wait. */
static bool log_in_to_tunnel(struct client_connection *connection,
                             const struct http_request *request)
{
    struct buf login = {0};
    struct slice name;
    struct slice password;
    const char *accepted;
    const bool is_done = !http_request_login(request, &login, &name, &password) ||
                         login_native(connection, name, password, &accepted);
    buf_done(&login);
    return is_done;
}

static void put_session(const struct client_connection *connection, struct console_session *session,
                        struct buf *out)
{
    struct front *front = connection->front;
    const struct map *map = view_map(front->node);
    buf_put_u8(out, '{');
    json_put_number(out, "id", front->config->id);
    json_put_number(out, "members", view_members(front->node).count);
    json_put_hash(out, "cluster", view_of(front->node).cluster_id);
    json_put_bool(out, "may_edit",
                  front->options->http_edit && admission_is_confidential(connection));
    if (connection->is_tunnel) {
        json_put_bool(out, "is_tunnel", true);
    }
    if (connection->is_tunnel && !login_is_missing(connection)) {
        json_put_text(out, "user", connection->account->name);
    } else if (console_session_account(front, session) != NULL) {
        json_put_text(out, "user", session->acl.name);
    }
    if (session != NULL && session->etcd.name[0] != '\0' &&
        (map == NULL || admission_has_etcd_user(auth_items(map), session))) {
        json_put_text(out, "etcd_user", session->etcd.name);
    }
    json_put_bool(out, "has_ticket", session != NULL && session->has_ticket);
    http_shards_put_session(front, out);
    buf_print(out, "}\n");
}

bool browse_is_session_path(struct slice path)
{
    return slice_equal(path, slice_of_string(login_path)) ||
           slice_equal(path, slice_of_string(logout_path));
}

bool browse_write_session(struct client_connection *connection, const struct http_request *request,
                          struct http_page *ret_page)
{
    struct front *front = connection->front;
    struct http_refusal refusal = {0};
    struct console_session *session = console_session_find(front, request);
    login_reset(connection); /* The audit log must not name the user of an earlier request. */
    if (!request->is_by_script) {
        refusal = (struct http_refusal){403, browse_script_sentence};
    } else if (slice_equal(request->path, slice_of_string(login_path))) {
        const bool is_done = connection->is_tunnel && !has_credentials(request)
                                 ? log_in_to_tunnel(connection, request)
                                 : take_credentials(connection, request, &refusal);
        if (!is_done) {
            return false;
        }
    } else if (session != NULL) {
        console_session_end(session);
    }
    connection->login_due_ms = 0;
    if (refusal.status != 0) {
        http_page_refuse(refusal.status, refusal.sentence, ret_page);
    } else {
        *ret_page = (struct http_page){.status = 200, .type = "application/json", .is_web = true};
        put_session(connection, console_session_find(front, request), &ret_page->body);
    }
    return true;
}

/*
 * The Auth service. Changes are calls of the state machine (etcd/state/auth.h), which carry
 * password hashes and never passwords. Logins and queries wait until this server has caught up.
 */
#include "base/protobuf.h"
#include "base/secret.h"
#include "etcd/auth/token.h"
#include "etcd/rights.h"
#include "etcd/services.h"
#include "etcd/state/keyspace.h"
#include "server/connections/front.h"
#include "server/logins/acl_rights.h"
#include "store/users/user.h"

/* the fields of requests and responses */
enum { ASKED_NAME = 1, ASKED_ARGUMENT };
enum { ADD_OPTIONS = 3, ADD_HASHED_PASSWORD, OPTIONS_NO_PASSWORD = 1, CHANGE_HASHED_PASSWORD = 3 };
enum { STATUS_ENABLED = 2, STATUS_REVISION, LOGIN_TOKEN = 2 };

enum { LOGIN_SIZE_MAX = 16 * 1024 }; /* bytes that the server keeps for a stranger */

/* ---- changes ---- */

/* `client` is NULL for a change that the server makes by itself. */
static void submit(struct etcd_call *call, const struct etcd_client *client,
                   enum auth_operation operation, struct slice name, struct slice argument,
                   etcd_on_reply *on_reply)
{
    struct buf bytes = {0};
    protobuf_put_number(&bytes, AUTH_CHANGE_OPERATION, operation);
    protobuf_put_bytes(&bytes, AUTH_CHANGE_NAME, name);
    protobuf_put_bytes(&bytes, AUTH_CHANGE_ARGUMENT, argument);
    protobuf_put_number(&bytes, AUTH_CHANGE_ADMINISTERS, client != NULL && client->administers);
    protobuf_put_head(&bytes, AUTH_CHANGE_SECRET, AUTH_SECRET_SIZE);
    for (size_t i = 0; i < AUTH_SECRET_SIZE / sizeof(uint64_t); i++) {
        buf_put_u64(&bytes, io_random(call->front->io));
    }
    if (!etcd_fail(call,
                   bytes.size > ETCD_REQUEST_SIZE_MAX ? ETCD_ERR_REQUEST_TOO_LARGE : ETCD_OK)) {
        etcd_submit_auth(call, client, buf_slice(&bytes), on_reply);
    }
    buf_done(&bytes);
}

static void change(struct etcd_call *call, struct slice request, struct slice argument)
{
    struct etcd_client client;
    if (!etcd_fail(call, etcd_client_of(call, &client)) &&
        !etcd_fail(call, client.manages_users ? ETCD_OK : etcd_client_refuse(call, &client))) {
        submit(call, &client, (enum auth_operation)call->method->operation,
               protobuf_bytes(request, ASKED_NAME), argument, etcd_pass_reply);
    }
}

/* For a request that has at most a name and one argument. */
static void on_change(struct etcd_call *call, struct slice request)
{
    change(call, request, protobuf_bytes(request, ASKED_ARGUMENT));
}

static void change_password(struct etcd_call *call, struct slice request, uint32_t hashed_field)
{
    char hash[PASSWORD_HASH_SIZE + 1];
    if (protobuf_bytes(request, hashed_field).size > 0) {
        etcd_call_finish(
            call, CALL_UNIMPLEMENTED,
            "kvapp does not support bcrypt hashes: send `password` instead of `hashedPassword`");
        return;
    }
    password_hash(protobuf_bytes(request, ASKED_ARGUMENT), hash);
    change(call, request, slice_of_string(hash));
}

static void on_user_add(struct etcd_call *call, struct slice request)
{
    if (protobuf_number(protobuf_bytes(request, ADD_OPTIONS), OPTIONS_NO_PASSWORD) != 0) {
        change(call, request, slice_of(NULL, 0));
    } else {
        change_password(call, request, ADD_HASHED_PASSWORD);
    }
}

static void on_change_password(struct etcd_call *call, struct slice request)
{
    change_password(call, request, CHANGE_HASHED_PASSWORD);
}

static void on_grant_permission(struct etcd_call *call, struct slice request)
{
    const struct slice permission = protobuf_bytes(request, ASKED_ARGUMENT);
    if (!etcd_fail(call, permission.size == 0 ? ETCD_ERR_PERMISSION_NOT_GIVEN : ETCD_OK)) {
        change(call, request, permission);
    }
}

/* The request has its key and end where a Permission has them. */
static void on_revoke_permission(struct etcd_call *call, struct slice request)
{
    change(call, request, request);
}

/* ---- questions and logins ---- */

/* The `operation` of these methods. The state of their calls is a struct buf with the request. */
enum question { ASKS_STATUS, ASKS_USER, ASKS_USERS, ASKS_ROLE, ASKS_ROLES, ASKS_TOKEN };

static struct slice asked(const struct etcd_call *call, uint32_t field)
{
    return protobuf_bytes(buf_slice(call->state), field);
}

/* Root may see all users and roles. Another user may see only itself and its own roles. An empty
 * name stands for the whole list. */
static enum etcd_error may_see(struct etcd_call *call, enum auth_kind kind, struct slice name)
{
    struct etcd_client client;
    const enum etcd_error error = etcd_client_of(call, &client);
    if (error != ETCD_OK || client.manages_users) {
        return error;
    }
    const bool is_own =
        kind == AUTH_USER ? slice_equal(client.name, name) : auth_has_role(client.user, name);
    return is_own ? ETCD_OK : etcd_client_refuse(call, &client);
}

static enum etcd_error list(struct etcd_call *call, const struct items *auth, enum auth_kind kind,
                            struct buf *fields)
{
    const enum etcd_error error = may_see(call, kind, slice_of(NULL, 0));
    if (error == ETCD_OK) {
        auth_put_names(auth, kind, fields);
    }
    return error;
}

static enum etcd_error user_get(struct etcd_call *call, const struct items *auth, struct slice name,
                                struct buf *fields)
{
    struct slice user;
    const enum etcd_error error = may_see(call, AUTH_USER, name);
    if (error != ETCD_OK || !auth_find(auth, AUTH_USER, name, &user)) {
        return error != ETCD_OK ? error : ETCD_ERR_USER_NOT_FOUND;
    }
    struct reader reader = reader_of(user);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        if (field.number == AUTH_LISTED) {
            protobuf_put_message(fields, AUTH_LISTED, field.bytes);
        }
    }
    return ETCD_OK;
}

static enum etcd_error role_get(struct etcd_call *call, const struct items *auth, struct slice name,
                                struct buf *fields)
{
    struct slice role;
    const enum etcd_error error = may_see(call, AUTH_ROLE, name);
    if (error != ETCD_OK || !auth_find(auth, AUTH_ROLE, name, &role)) {
        return error != ETCD_OK ? error : ETCD_ERR_ROLE_NOT_FOUND;
    }
    if (slice_equal(name, AUTH_ROOT)) {
        const size_t begin = protobuf_begin(fields, AUTH_LISTED);
        protobuf_put_number(fields, PERMISSION_TYPE, PERMITS_BOTH);
        protobuf_put_bytes(fields, PERMISSION_RANGE_END, slice_of("", 1));
        protobuf_end(fields, begin);
    } else {
        buf_append_slice(fields, role);
    }
    return ETCD_OK;
}

static enum etcd_error log_in(struct etcd_call *call, const struct items *auth, struct slice name,
                              struct buf *fields)
{
    const struct slice password = asked(call, ASKED_ARGUMENT);
    struct token_claim claim = {
        .facts = auth_facts(auth), .name = name, .issued_ms = token_time_ms(call->front)};
    bool is_right;
    if (claim.facts.enabled != 0) {
        char hash[PASSWORD_HASH_SIZE + 1];
        struct slice user = {0};
        password_hash(password, hash);
        (void)auth_find(auth, AUTH_USER, name, &user);
        is_right = secret_equal(slice_of_string(hash), protobuf_bytes(user, AUTH_USER_HASH));
        claim.stamp = protobuf_number(user, AUTH_USER_STAMP);
    } else {
        is_right = accounts_accept(login_present_accounts(call->front), name, password);
        claim.stamp = acl_rights_of(call->front, name).stamp;
    }
    if (!is_right) {
        login_note_wrong(call->connection, name);
        return ETCD_ERR_AUTH_FAILED;
    }
    login_record(call->connection, name, true);
    client_note_user(call->connection, name);
    const size_t begin = protobuf_begin(fields, LOGIN_TOKEN);
    token_put(&claim, fields);
    protobuf_end(fields, begin);
    return ETCD_OK;
}

/* Appends the fields of the response, or returns an error. */
static enum etcd_error answer(struct etcd_call *call, const struct items *auth, struct buf *fields)
{
    const struct slice name = asked(call, ASKED_NAME);
    switch ((enum question)call->method->operation) {
    case ASKS_USER:
        return user_get(call, auth, name, fields);
    case ASKS_USERS:
        return list(call, auth, AUTH_USER, fields);
    case ASKS_ROLE:
        return role_get(call, auth, name, fields);
    case ASKS_ROLES:
        return list(call, auth, AUTH_ROLE, fields);
    case ASKS_TOKEN:
        return log_in(call, auth, name, fields);
    case ASKS_STATUS:
        break;
    }
    protobuf_put_number(fields, STATUS_ENABLED, auth_facts(auth).enabled != 0);
    protobuf_put_number(fields, STATUS_REVISION, auth_facts(auth).revision);
    return ETCD_OK;
}

static void respond(struct etcd_call *call)
{
    const struct map *map = view_map(call->front->node);
    struct buf fields = {0};
    if (!etcd_fail(call, answer(call, auth_items(map), &fields))) {
        etcd_respond(call, etcd_revision(map), buf_slice(&fields));
    }
    buf_done(&fields);
}

static void begin_login(struct etcd_call *call);

static void on_secret_set(struct etcd_call *call, const struct etcd_reply *)
{
    etcd_await_present(call, begin_login);
}

/* After wrong passwords, the logins of a connection wait one after the other, however many calls it
 * has open. */
static void begin_login(struct etcd_call *call)
{
    struct client_connection *connection = call->connection;
    if (etcd_fail(call, etcd_rights_are_open(call->front) ? ETCD_ERR_AUTH_NOT_ENABLED : ETCD_OK)) {
        return;
    }
    if (auth_facts(auth_items(view_map(call->front->node))).secret.size == 0) {
        submit(call, NULL, AUTH_SET_SECRET, slice_of(NULL, 0), slice_of(NULL, 0), on_secret_set);
        return;
    }
    const uint64_t now_ms = front_now_ms(call->front);
    const uint64_t delay_ms = login_delay_ms(connection);
    if (delay_ms == 0) {
        respond(call);
        return;
    }
    uint64_t *due_ms = &connection->login_due_ms;
    *due_ms = (*due_ms > now_ms ? *due_ms : now_ms) + delay_ms;
    etcd_await_turn(call, *due_ms - now_ms, respond);
}

static void on_question(struct etcd_call *call, struct slice request)
{
    if (!etcd_fail(call, request.size > LOGIN_SIZE_MAX ? ETCD_ERR_REQUEST_TOO_LARGE : ETCD_OK)) {
        buf_append_slice(call->state, request);
        etcd_await_present(call, call->method->is_login ? begin_login : respond);
    }
}

static void free_question(struct etcd_call *call)
{
    buf_done(call->state);
}

#define CHANGE(name, auth_operation, function)                                                     \
    {.path = "/etcdserverpb.Auth/" name, .operation = (auth_operation), .on_message = (function)}
#define QUESTION(name, question)                                                                   \
    {.path = "/etcdserverpb.Auth/" name,                                                           \
     .operation = (question),                                                                      \
     .is_login = (question) == ASKS_TOKEN,                                                         \
     .state_size = sizeof(struct buf),                                                             \
     .on_message = on_question,                                                                    \
     .on_free = free_question}

static const struct etcd_method methods[] = {
    QUESTION("Authenticate", ASKS_TOKEN),
    QUESTION("AuthStatus", ASKS_STATUS),
    QUESTION("UserGet", ASKS_USER),
    QUESTION("UserList", ASKS_USERS),
    QUESTION("RoleGet", ASKS_ROLE),
    QUESTION("RoleList", ASKS_ROLES),
    CHANGE("AuthEnable", AUTH_ENABLE, on_change),
    CHANGE("AuthDisable", AUTH_DISABLE, on_change),
    CHANGE("UserAdd", AUTH_USER_ADD, on_user_add),
    CHANGE("UserDelete", AUTH_USER_DELETE, on_change),
    CHANGE("UserChangePassword", AUTH_USER_CHANGE_PASSWORD, on_change_password),
    CHANGE("UserGrantRole", AUTH_USER_GRANT_ROLE, on_change),
    CHANGE("UserRevokeRole", AUTH_USER_REVOKE_ROLE, on_change),
    CHANGE("RoleAdd", AUTH_ROLE_ADD, on_change),
    CHANGE("RoleDelete", AUTH_ROLE_DELETE, on_change),
    CHANGE("RoleGrantPermission", AUTH_ROLE_GRANT_PERMISSION, on_grant_permission),
    CHANGE("RoleRevokePermission", AUTH_ROLE_REVOKE_PERMISSION, on_revoke_permission),
};

const struct etcd_service etcd_auth_service = {methods, sizeof methods / sizeof methods[0]};

#include "front/http/browse/viewer.h"

#include "access/check.h"
#include "base/protobuf.h"
#include "front/front.h"
#include "front/http/http_host.h"
#include "front/http/http_request.h"
#include "front/users/login_etcd.h"
#include "front/users/login_native.h"
#include "io/address.h"
#include "io/tls.h"
#include "redis/command_table.h"

#include <stdio.h>

static bool refuse(int status, const char *sentence, struct viewer_refusal *ret_refusal)
{
    *ret_refusal = (struct viewer_refusal){.status = status, .sentence = sentence};
    return false;
}

/* ---- where a request comes from ---- */

/* Browsers never speak HTTP/1.0, but nginx does by default, and adds no header. */
static bool may_be_proxied(const struct front *front, const struct http_request *request)
{
    return request->is_forwarded || request->is_version_1_0 || front->config->proxy_host[0] != '\0';
}

/* Whether the client is on this machine, or counts as such by --http-browse. */
static bool is_local(const struct client_connection *connection, const struct http_request *request)
{
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(connection->stream, peer);
    return connection->front->options->http_browse == KVAPP_BROWSE_ANYWHERE ||
           (address_is_loopback(peer) && http_host_is_loopback(request->host) &&
            !may_be_proxied(connection->front, request));
}

bool viewer_admits(const struct client_connection *connection, const struct http_request *request,
                   struct viewer_refusal *ret_refusal)
{
    const struct front *front = connection->front;
    if (front->options->http_browse == KVAPP_BROWSE_OFF) {
        return refuse(403, "the key browser is disabled by --http-browse off", ret_refusal);
    }
    /* Another site can make a browser send a request with its login, but not with this header. */
    if (!request->is_by_script) {
        return refuse(403, "this route needs the header X-Requested-With, with any value",
                      ret_refusal);
    }
    if (address_is_loopback(front->config->client_listen) && !is_local(connection, request)) {
        return refuse(403,
                      "the client port listens only on loopback, so keys are shown only on this "
                      "machine, without a proxy. Use ssh -L, or set --http-browse anywhere",
                      ret_refusal);
    }
    return true;
}

/* ---- logins ---- */

struct credentials {
    bool has_password;
    struct slice name;
    struct slice password;
    struct slice certified; /* the name in the client's own certificate; empty: none */
    bool is_local;
};

static const char wrong_sentence[] = "the user name or the password is wrong";

static void set_name(struct viewer *viewer, struct slice name)
{
    (void)snprintf(viewer->name, sizeof viewer->name, "%.*s", (int)name.size,
                   (const char *)name.data);
}

static bool etcd_accepts(struct slice user, struct slice password)
{
    char hash[PASSWORD_HASH_SIZE + 1];
    password_hash(password, hash);
    const struct slice stored = protobuf_bytes(user, AUTH_USER_HASH);
    unsigned difference = stored.size != PASSWORD_HASH_SIZE;
    for (size_t i = 0; i < stored.size && i < PASSWORD_HASH_SIZE; i++) {
        difference |= stored.data[i] ^ (unsigned)hash[i];
    }
    return difference == 0;
}

static bool log_in_to_etcd(struct viewer *viewer, const struct items *auth,
                           const struct credentials *given, struct viewer_refusal *ret_refusal)
{
    struct client_connection *connection = viewer->connection;
    const struct slice name = given->has_password ? given->name : given->certified;
    const uint64_t delay_ms = given->has_password ? login_delay_ms(connection) : 0;
    struct slice user = {0};
    connection->user = NULL; /* The audit log must not name an ACL user. */
    if (delay_ms > 0 && connection->login_due_ms == 0) {
        connection->login_due_ms = front_now_ms(connection->front) + delay_ms;
        return refuse(0, NULL, ret_refusal);
    }
    connection->login_due_ms = 0;
    const bool exists = name.size > 0 && auth_find(auth, AUTH_USER, name, &user);
    if (given->has_password && !etcd_accepts(user, given->password)) {
        login_note_wrong(connection, name);
        return refuse(401, "no etcd user has this name and password", ret_refusal);
    }
    if (!exists) {
        return refuse(401, "etcd authentication is enabled: log in as an etcd user", ret_refusal);
    }
    set_name(viewer, name);
    connection->user = viewer->name;
    return true;
}

static bool log_in_by_acl(struct viewer *viewer, const struct credentials *given,
                          struct viewer_refusal *ret_refusal)
{
    struct client_connection *connection = viewer->connection;
    const struct slice name =
        given->name.size > 0 ? given->name : slice_of_string(user_default_name);
    const bool is_certified = connection->has_logged_in;
    /* A proxy may pass on a login of its own, which must not lock out an open cluster. */
    const bool is_foreign = given->is_local && !login_is_missing(connection) &&
                            accounts_find(login_accounts(connection), name) == NULL;
    bool has_proof = is_certified && given->certified.size > 0;
    if (given->has_password && !is_foreign) {
        const char *accepted;
        if (!login_native(connection, name, given->password, &accepted)) {
            return refuse(0, NULL, ret_refusal);
        }
        if (accepted == NULL) {
            return refuse(401, wrong_sentence, ret_refusal);
        }
        has_proof = !user_is_open(connection->account->user);
    } else if (login_is_missing(connection) || (is_certified && !has_proof)) {
        return refuse(401, "log in to browse keys", ret_refusal);
    }
    if (!has_proof && !given->is_local) {
        return refuse(401,
                      "without a password, keys are shown only on the server's own machine. Log in "
                      "as a user who has one, use ssh -L, or set --http-browse anywhere",
                      ret_refusal);
    }
    set_name(viewer, slice_of_string(connection->account->name));
    return true;
}

static uint64_t users_version(const struct viewer *viewer, const struct map *map)
{
    return login_accounts(viewer->connection)->digest + auth_facts(auth_items(map)).revision;
}

bool viewer_log_in(struct viewer *viewer, const struct map *map, const struct http_request *request,
                   struct viewer_refusal *ret_refusal)
{
    struct client_connection *connection = viewer->connection;
    const struct front *front = connection->front;
    struct buf login = {0};
    struct credentials given = {.is_local = is_local(connection, request)};
    given.has_password = http_request_login(request, &login, &given.name, &given.password);
    /* A proxy's certificate says nothing about the proxy's clients. */
    if (!may_be_proxied(front, request) || front->options->http_browse == KVAPP_BROWSE_ANYWHERE) {
        given.certified = slice_of_string(io_tls_peer(connection->stream));
    }
    login_reset(connection); /* A proxy may send requests of several users on one connection. */
    viewer->has_etcd_login = viewer->is_etcd && auth_facts(auth_items(map)).enabled != 0;
    viewer->users_version = users_version(viewer, map);
    const bool is_in = viewer->has_etcd_login
                           ? log_in_to_etcd(viewer, auth_items(map), &given, ret_refusal)
                           : log_in_by_acl(viewer, &given, ret_refusal);
    buf_done(&login);
    return is_in;
}

bool viewer_refresh(struct viewer *viewer, const struct map *map)
{
    viewer->auth = auth_items(map);
    return viewer->users_version == users_version(viewer, map) &&
           (!viewer->has_etcd_login ||
            auth_find(viewer->auth, AUTH_USER, slice_of_string(viewer->name), &viewer->etcd_user));
}

/* ---- permissions ---- */

static const struct user *acl_user(const struct viewer *viewer)
{
    return viewer->connection->account->user;
}

static bool acl_allows(const struct viewer *viewer, const char *command, struct slice argument,
                       bool is_key)
{
    const struct slice words[] = {slice_of_string(command), argument};
    const struct access_request request = {
        .row = redis_find_name(viewer->connection->front->users->index, words[0]),
        .arguments = words,
        .count = argument.size > 0 || is_key ? 2 : 1,
        .keys = {.ranges = {{.first = 1, .step = 1, .count = is_key ? 1 : 0}}},
    };
    size_t place;
    CHECK(request.row != NULL);
    return user_check(acl_user(viewer), &login_accounts(viewer->connection)->commands, &request,
                      &place) == USER_MAY;
}

bool viewer_may_run(const struct viewer *viewer, const char *command, struct slice key)
{
    if (viewer->has_etcd_login) {
        return key.size == 0 || viewer_may_read(viewer, key);
    }
    if (viewer->is_etcd) {
        return acl_rights_of(viewer->connection->front, slice_of_string(viewer->name)).may_use_etcd;
    }
    const bool has_key = strcmp(command, "scan") != 0;
    return viewer->connection->account->is_unlimited || acl_allows(viewer, command, key, has_key);
}

bool viewer_may_select(const struct viewer *viewer, unsigned database)
{
    char number[12];
    (void)snprintf(number, sizeof number, "%u", database);
    return database == 0 || acl_allows(viewer, "select", slice_of_string(number), false);
}

bool viewer_may_read(const struct viewer *viewer, struct slice key)
{
    if (viewer->has_etcd_login) {
        const struct etcd_use use = {.key = key, .reads = true};
        return auth_permits(viewer->auth, viewer->etcd_user, &use);
    }
    return viewer->is_etcd || user_may_read_key(acl_user(viewer), key);
}

bool prefix_to_end(struct buf *prefix)
{
    while (prefix->size > 0 && prefix->data[prefix->size - 1] == UINT8_MAX) {
        prefix->size--;
    }
    if (prefix->size > 0) {
        prefix->data[prefix->size - 1]++;
    }
    return prefix->size > 0;
}

static bool etcd_permits_prefix(const struct viewer *viewer, struct slice prefix)
{
    const struct slice zero = slice_of("", 1); /* the first key, and the end of all keys */
    struct buf end = {0};
    buf_append_slice(&end, prefix);
    const bool has_end = prefix_to_end(&end);
    const struct etcd_use use = {.key = prefix.size > 0 ? prefix : zero,
                                 .range_end = has_end ? buf_slice(&end) : zero,
                                 .reads = true};
    const bool is_permitted = auth_permits(viewer->auth, viewer->etcd_user, &use);
    buf_done(&end);
    return is_permitted;
}

bool viewer_may_read_all(const struct viewer *viewer, struct slice prefix)
{
    if (viewer->is_etcd) {
        return !viewer->has_etcd_login || etcd_permits_prefix(viewer, prefix);
    }
    const struct slice scan = slice_of_string("scan");
    const struct access_request request = {
        .row = redis_find_name(viewer->connection->front->users->index, scan),
        .arguments = &scan,
        .count = 1,
    };
    return user_check_prefix(acl_user(viewer), &login_accounts(viewer->connection)->commands,
                             &request, prefix, KEY_READ);
}

bool viewer_next_readable(const struct viewer *viewer, struct slice key, struct slice *ret_bound)
{
    return viewer->has_etcd_login
               ? auth_next_readable(viewer->auth, viewer->etcd_user, key, ret_bound)
               : user_next_readable(acl_user(viewer), key, ret_bound);
}

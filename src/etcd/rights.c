#include "etcd/rights.h"

#include "base/protobuf.h"
#include "etcd/auth/token.h"
#include "etcd/etcd_front.h"
#include "io/tls.h"
#include "server/connections/front.h"
#include "server/logins/acl_rights.h"
#include "server/logins/login.h"
#include "store/users/user.h"

#include <stdio.h>

STATIC_CHECK((int)USER_NAME_SIZE_MAX <= (int)AUTH_NAME_SIZE_MAX, "ACL users fit a token");

bool etcd_rights_are_open(struct front *front)
{
    const struct acl_rights rights = acl_rights_of(front, slice_of_string(user_default_name));
    return rights.is_open && rights.may_manage_etcd && rights.may_administer &&
           auth_facts(etcd_users(front)).enabled == 0;
}

void etcd_users_done(struct front *front)
{
    elements_release(front->etcd->users.elements.root);
}

const struct items *etcd_users(struct front *front)
{
    struct items *users = &front->etcd->users;
    const struct map *map = view_map(front->node);
    /* A loaded snapshot may have the same users in another tree. The old tree is then freed. */
    if (map != NULL && auth_items(map)->elements.root != users->elements.root) {
        etcd_users_done(front);
        *users = *auth_items(map);
        elements_share(users->elements.root);
    }
    return users;
}

static bool is_denied(struct front *front, bool is_remote, struct slice name)
{
    return login_denies(front, is_remote, accounts_find(login_present_accounts(front), name));
}

const char *etcd_rights_refuse_metrics(const struct client_connection *connection)
{
    const struct slice name = slice_of_string(user_default_name);
    const struct acl_rights rights = acl_rights_of(connection->front, name);
    if (is_denied(connection->front, connection->is_remote, name)) {
        return PROTECTED_MODE_DENIAL;
    }
    return rights.is_open && rights.may_monitor
               ? NULL
               : "authentication is enabled, so /metrics is only served on --http-port, to users "
                 "who may run INFO";
}

/* ---- the client ---- */

static void set_name(struct etcd_client *client, const char *name)
{
    (void)snprintf(client->room, sizeof client->room, "%s", name);
    client->name = slice_of_string(client->room);
}

/* Returns the user that the connection has proved, or "". Browsers show their certificates by
 * themselves, so these do not count at the gateway. */
static const char *connection_user(const struct etcd_call *call, bool is_of_etcd)
{
    const struct client_connection *connection = call->connection;
    if (!call->is_over && connection->console.is_active) {
        return connection->console.has_etcd_user == is_of_etcd ? client_user(connection) : "";
    }
    const bool counts = !call->is_over && connection->stream != NULL && !call->is_json;
    return counts ? io_tls_peer(connection->stream) : "";
}

/* A call that has begun in time keeps its token, however long it waits for a lock or for events. */
static bool has_valid_token(struct etcd_call *call, struct token_claim *claim)
{
    claim->issued_ms = token_read_time(call->token);
    if (!token_is_valid(call->token, claim)) {
        return false;
    }
    if (token_use(call->front, call->token, claim->issued_ms)) {
        call->has_fresh_token = true;
    }
    return call->has_fresh_token;
}

static enum etcd_error find_etcd_user(struct etcd_call *call, const struct items *auth,
                                      struct token_claim *claim, struct etcd_client *client)
{
    const bool exists = auth_find(auth, AUTH_USER, client->name, &client->user);
    if (call->token.size > 0) {
        client->stamp = claim->stamp = protobuf_number(client->user, AUTH_USER_STAMP);
        if (!exists || !has_valid_token(call, claim)) {
            return ETCD_ERR_AUTH_TOKEN;
        }
    }
    if (!exists) {
        return client->name.size == 0 ? ETCD_ERR_USER_EMPTY : etcd_client_refuse(call, client);
    }
    client->is_root = client->manages_users = auth_has_role(client->user, AUTH_ROOT);
    client->administers = client->is_root && claim->facts.root_administers;
    return ETCD_OK;
}

static enum etcd_error find_acl_user(struct etcd_call *call, struct token_claim *claim,
                                     struct etcd_client *client)
{
    struct acl_rights rights = acl_rights_of(call->front, client->name);
    bool is_connection_user = call->token.size == 0; /* by a certificate, or the console's login */
    claim->stamp = rights.stamp;
    if (client->name.size == 0 || !rights.is_on ||
        (call->token.size > 0 && !has_valid_token(call, claim))) {
        is_connection_user = false;
        set_name(client, user_default_name);
        rights = acl_rights_of(call->front, client->name);
        if (!rights.is_open || !rights.may_use_etcd) {
            return call->token.size > 0 ? ETCD_ERR_AUTH_TOKEN : ETCD_ERR_USER_EMPTY;
        }
    }
    if (!is_connection_user && is_denied(call->front, call->is_remote, client->name)) {
        return login_denial_is_final(call->front) ? ETCD_ERR_PROTECTED_MODE : ETCD_ERR_NO_LEADER;
    }
    client->is_root = true;
    client->manages_users = rights.may_manage_etcd;
    client->administers = rights.may_administer;
    return rights.may_use_etcd ? ETCD_OK : etcd_client_refuse(call, client);
}

enum etcd_error etcd_client_of(struct etcd_call *call, struct etcd_client *ret_client)
{
    const struct items *auth = etcd_users(call->front);
    struct token_claim claim = {.facts = auth_facts(auth)};
    *ret_client = (struct etcd_client){.is_of_etcd = claim.facts.enabled != 0};
    if (call->token.size == 0) {
        set_name(ret_client, connection_user(call, ret_client->is_of_etcd));
    } else if (!token_read_name(call->token, ret_client->room, &ret_client->name)) {
        set_name(ret_client, "");
    }
    claim.name = ret_client->name;
    const enum etcd_error error = ret_client->is_of_etcd
                                      ? find_etcd_user(call, auth, &claim, ret_client)
                                      : find_acl_user(call, &claim, ret_client);
    if (error == ETCD_OK && !call->is_over) {
        client_note_user(call->connection, ret_client->name);
    }
    return error;
}

enum etcd_error etcd_client_refuse(struct etcd_call *call, const struct etcd_client *client)
{
    if (!call->is_over) {
        call->connection->user = client->room;
        audit_refusal(call->connection, "command", slice_of_string(call->method->path));
        call->connection->user = NULL; /* The next call may be that of another user. */
    }
    return ETCD_ERR_PERMISSION_DENIED;
}

void etcd_client_put(const struct etcd_client *client, struct buf *arguments)
{
    buf_put_u32(arguments, client->is_of_etcd ? (uint32_t)(8 + client->name.size) : 0);
    if (client->is_of_etcd) {
        buf_put_u64(arguments, client->stamp);
        buf_append_slice(arguments, client->name);
    }
}

/* ---- rights ---- */

enum etcd_error etcd_rights_for_request(struct etcd_call *call, enum etcd_kind kind,
                                        struct slice request, struct etcd_client *ret_client)
{
    const enum etcd_error error = etcd_client_of(call, ret_client);
    return error != ETCD_OK || ret_client->is_root ||
                   auth_permits_request(etcd_users(call->front), ret_client->user, kind, request)
               ? error
               : etcd_client_refuse(call, ret_client);
}

enum etcd_error etcd_rights_to_read(struct etcd_call *call, struct slice key,
                                    struct slice range_end)
{
    const struct etcd_use use = {.key = key, .range_end = range_end, .reads = true};
    struct etcd_client client;
    const enum etcd_error error = etcd_client_of(call, &client);
    return error != ETCD_OK || client.is_root ||
                   auth_permits(etcd_users(call->front), client.user, &use)
               ? error
               : etcd_client_refuse(call, &client);
}

enum etcd_error etcd_rights_of_user(struct etcd_call *call)
{
    struct etcd_client client;
    return etcd_client_of(call, &client);
}

enum etcd_error etcd_rights_to_list_members(struct etcd_call *call)
{
    const bool is_enabled = auth_facts(etcd_users(call->front)).enabled != 0;
    return is_enabled || call->connection->is_at_etcd_port ? ETCD_OK : etcd_rights_of_user(call);
}

enum etcd_error etcd_rights_of_root(struct etcd_call *call)
{
    if (!login_present_accounts(call->front)->is_certain || rules_are_overdue(call->front)) {
        return ETCD_ERR_NO_LEADER;
    }
    struct etcd_client client;
    const enum etcd_error error = etcd_client_of(call, &client);
    return error != ETCD_OK || client.administers ? error : etcd_client_refuse(call, &client);
}

/* ---- changes of users ---- */

uint64_t etcd_rights_version(struct front *front)
{
    return login_present_accounts(front)->digest + auth_facts(etcd_users(front)).revision +
           front->options->protected_mode;
}

enum etcd_error etcd_rights_since(struct front *front, uint64_t version)
{
    return version == etcd_rights_version(front) || etcd_rights_are_open(front)
               ? ETCD_OK
               : ETCD_ERR_AUTH_OLD_REVISION;
}

bool etcd_rights_allow_stale(struct front *front)
{
    const bool is_certain = login_present_accounts(front)->is_certain;
    return (is_certain || view_leader(front->node) == 0) && rules_are_current(front);
}

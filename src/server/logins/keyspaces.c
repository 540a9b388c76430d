#include "server/logins/keyspaces.h"

#include "server/connections/front.h"
#include "server/feature.h"
#include "server/logins/acl_rights.h"
#include "server/logins/whole_state.h"
#include "store/commands/command_table.h"
#include "store/kv/memory_scan.h"
#include "store/users/check.h"

#include <stdio.h>

bool keyspaces_may_select(const struct client_connection *connection, unsigned database)
{
    char number[12];
    (void)snprintf(number, sizeof number, "%u", database);
    const struct slice words[] = {slice_of_string("select"), slice_of_string(number)};
    const struct access_request request = {
        .row = redis_find_name(connection->front->users->index, words[0]),
        .arguments = words,
        .count = 2,
    };
    size_t place;
    return database == 0 ||
           user_check(connection->account->user, &login_accounts(connection)->commands, &request,
                      &place) == USER_MAY;
}

static bool may_have_etcd_users(const struct kvapp_node *node)
{
    const struct map *map = view_map(node);
    if (map != NULL) {
        return features_check_own_users(map);
    }
    /* A suspended command leaves only the number of records of users and roles, and a snapshot
     * that is being loaded leaves nothing. */
    const struct kv *kv = view_keys(node);
    return kv_map(kv) != NULL || kv_database_counts(kv, ETCD_AUTH_DATABASE).stored > 0;
}

uint32_t keyspaces_of(const struct client_connection *connection)
{
    const struct acl_rights rights =
        acl_rights_of_account(login_accounts(connection), connection->account);
    /* A backup has all etcd keys, but a visitor of the HTTP port may not reach the client port. */
    const bool ignores_roles =
        rights.may_back_up && !connection->port->is_http && !whole_state_needs_login(connection);
    const bool may_use_etcd =
        rights.may_use_etcd && (ignores_roles || !may_have_etcd_users(connection->front->node));
    uint32_t keyspaces = (uint32_t)may_use_etcd << KEYSPACE_ETCD;
    for (unsigned i = 0; i < DATABASES; i++) {
        keyspaces |= (uint32_t)keyspaces_may_select(connection, i) << i;
    }
    return keyspaces;
}

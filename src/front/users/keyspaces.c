#include "front/users/keyspaces.h"

#include "front/front.h"
#include "front/users/login_etcd.h"
#include "state/access/check.h"
#include "state/etcd/auth.h"
#include "state/machine/memory_scan.h"
#include "state/redis/command_table.h"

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

/* While a command is suspended, only the number of records of users and roles is known. */
static bool may_have_etcd_users(const struct kv *kv)
{
    const struct map *map = kv_map(kv);
    return map != NULL ? auth_facts(auth_items(map)).enabled != 0
                       : kv_database_counts(kv, ETCD_AUTH_DATABASE).stored > 0;
}

uint32_t keyspaces_of(const struct client_connection *connection)
{
    struct front *front = connection->front;
    const bool may_use_etcd =
        !may_have_etcd_users(view_keys(front->node)) &&
        acl_rights_of(front, slice_of_string(connection->account->name)).may_use_etcd;
    uint32_t keyspaces = (uint32_t)may_use_etcd << KEYSPACE_ETCD;
    for (unsigned i = 0; i < DATABASES; i++) {
        keyspaces |= (uint32_t)keyspaces_may_select(connection, i) << i;
    }
    return keyspaces;
}

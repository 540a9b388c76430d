#include "server/logins/acl_rights.h"
#include "base/hash.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/logins/login.h"
#include "server/logins/whole_state.h"
#include "store/commands/command_table.h"
#include "store/kv/memory_scan.h"
#include "store/users/check.h"

#include <stdio.h>

static bool may_run(const struct accounts *accounts, const struct account *account,
                    const struct command_row *row)
{
    const struct slice word = slice_of_string(row->name);
    const struct access_request request = {.row = row, .arguments = &word, .count = 1};
    size_t place;
    return account->is_unlimited ||
           user_check(account->user, &accounts->commands, &request, &place) == USER_MAY;
}

static const struct command_row etcd_row = {.name = "kv.etcd"};

static bool may_use_etcd_keys(const struct accounts *accounts, const struct account *account)
{
    const struct slice words[] = {slice_of_string(etcd_row.name), slice_of_string("keys")};
    const struct access_request request = {.row = &etcd_row, .arguments = words, .count = 2};
    size_t place;
    return account->is_unlimited ||
           user_check(account->user, &accounts->commands, &request, &place) == USER_MAY;
}

struct acl_rights acl_rights_of(struct front *front, struct slice name)
{
    const struct accounts *accounts = login_present_accounts(front);
    return acl_rights_of_account(accounts, accounts_find(accounts, name));
}

struct acl_rights acl_rights_of_account(const struct accounts *accounts,
                                        const struct account *account)
{
    static const struct command_row config = {.name = "config|set"};
    static const struct command_row info = {.name = "info"};
    if (account == NULL || (account->user->flags & USER_ON) == 0) {
        return (struct acl_rights){0};
    }
    const struct buf *passwords = &account->user->passwords;
    const bool may_back_up = whole_state_is_permitted(accounts, account);
    return (struct acl_rights){
        .is_on = true,
        .is_open = user_is_open(account->user),
        .may_use_etcd = may_use_etcd_keys(accounts, account),
        .may_manage_etcd = may_run(accounts, account, &etcd_row),
        .may_back_up = may_back_up,
        .may_administer = may_back_up && may_run(accounts, account, &config),
        .may_monitor = may_run(accounts, account, &info),
        .stamp = hash_bytes_seeded(passwords->data, passwords->size,
                                   2 * account->create + user_is_open(account->user)),
    };
}

void acl_explain_takeover(const struct front *front, char *text, size_t size)
{
    enum { NAMES_MAX = 4 };
    const struct accounts *accounts = &front->users->accounts;
    const bool uses_acl = !features_check_own_users(view_map(front->node));
    struct buf names = {0};
    size_t count = 0;
    for (size_t i = 0; i < accounts->count && uses_acl; i++) {
        const struct account *account = accounts->all[i];
        if ((account->user->flags & USER_ON) != 0 && account->admin_kind == ADMIN_KIND_NONE &&
            may_run(accounts, account, &etcd_row) &&
            !acl_rights_of_account(accounts, account).may_administer && count++ < NAMES_MAX) {
            buf_print(&names, "%s%.64s", count == 1 ? "" : ", ", account->name);
        }
    }
    if (count > NAMES_MAX) {
        buf_print(&names, " and %zu more", count - NAMES_MAX);
    }
    text[0] = '\0';
    if (count > 0) {
        (void)snprintf(text, size,
                       "these users are no administrators, but could enable etcd's authentication "
                       "and lock out all others: %.*s. Limit each to etcd's keys: `kvapp client "
                       "acl setuser NAME -kv.etcd '+kv.etcd|keys'`",
                       SLICE_ARGS(buf_slice(&names)));
    }
    buf_done(&names);
}

/* ---- keyspaces ---- */

bool keyspaces_may_select(const struct client_connection *connection, unsigned database)
{
    static const struct command_row select_row = {.name = "select"};
    char number[12];
    (void)snprintf(number, sizeof number, "%u", database);
    const struct slice words[] = {slice_of_string(select_row.name), slice_of_string(number)};
    const struct access_request request = {.row = &select_row, .arguments = words, .count = 2};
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

/* ACL users as etcd's clients have them, until `auth enable`. */
#include "base/hash.h"
#include "front/etcd_logins.h"
#include "front/front.h"
#include "front/redis/login.h"
#include "node/node.h"

static const struct accounts *present_accounts(struct kvapp_node *node)
{
    login_update(node);
    return &node->front->redis->accounts;
}

/* Whether the user may run the command with this row, and with `keys` read all keys by it. */
static bool may_run(const struct accounts *accounts, const struct account *account,
                    const struct command_row *row, bool keys)
{
    const struct slice word = slice_of_string(row->name);
    const struct access_request request = {.row = row, .arguments = &word, .count = 1};
    size_t place;
    return account->is_unlimited ||
           (user_check(account->user, &accounts->commands, &request, &place) == USER_MAY &&
            (!keys || user_check_prefix(account->user, &accounts->commands, &request,
                                        slice_of(NULL, 0), KEY_READ)));
}

static struct acl_rights rights_of(struct kvapp_node *node, struct slice name)
{
    static const struct command_row etcd = {.name = "kv.etcd"};
    static const struct command_row sync = {.name = "sync"};
    static const struct command_row config = {.name = "config|set"};
    static const struct command_row info = {.name = "info"};
    const struct accounts *accounts = present_accounts(node);
    const struct account *account = accounts_find(accounts, name);
    if (account == NULL || (account->user->flags & USER_ON) == 0) {
        return (struct acl_rights){0};
    }
    const struct buf *passwords = &account->user->passwords;
    return (struct acl_rights){
        .is_on = true,
        .is_open = user_is_open(account->user),
        .may_use_etcd = may_run(accounts, account, &etcd, false),
        .may_administer =
            may_run(accounts, account, &sync, true) && may_run(accounts, account, &config, false),
        .may_monitor = may_run(accounts, account, &info, false),
        .stamp = hash_bytes_seeded(passwords->data, passwords->size,
                                   2 * account->create + user_is_open(account->user)),
    };
}

static bool accepts(struct kvapp_node *node, struct slice name, struct slice password)
{
    return accounts_accept(present_accounts(node), name, password);
}

static uint64_t digest(struct kvapp_node *node)
{
    return present_accounts(node)->digest;
}

static bool is_certain(struct kvapp_node *node)
{
    return present_accounts(node)->is_certain;
}

static void note_login(struct client_connection *connection, struct slice name, bool is_right)
{
    if (is_right) {
        login_record(connection, name, true);
    } else {
        login_note_wrong(connection, name);
    }
}

const struct etcd_logins etcd_logins = {
    .rights_of = rights_of,
    .accepts = accepts,
    .digest = digest,
    .is_certain = is_certain,
    .note_login = note_login,
    .delay_ms = login_delay_ms,
};

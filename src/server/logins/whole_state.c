#include "server/logins/whole_state.h"

#include "cluster/interface/migration.h"
#include "io/tls.h"
#include "server/connections/front.h"
#include "store/records/settings.h"

const char whole_state_login_sentence[] =
    "etcd's authentication is on, so this needs a login: `kvapp reset-admin` on a server creates "
    "one";

static bool may_read_all_by(const struct accounts *accounts, const struct account *account,
                            const struct command_row *row)
{
    const struct slice word = slice_of_string(row->name);
    const struct access_request request = {.row = row, .arguments = &word, .count = 1};
    return user_check_prefix(account->user, &accounts->commands, &request, slice_of(NULL, 0),
                             KEY_READ);
}

bool whole_state_is_permitted(const struct accounts *accounts, const struct account *account)
{
    static const struct command_row sync = {.name = "sync"};
    static const struct command_row backup = {.name = "kv.backup"};
    static const struct command_row psync = {.name = "psync"};
    static const struct command_row replconf = {.name = "replconf"};
    return account->is_unlimited || (may_read_all_by(accounts, account, &sync) &&
                                     (may_read_all_by(accounts, account, &backup) ||
                                      (!may_read_all_by(accounts, account, &psync) &&
                                       !may_read_all_by(accounts, account, &replconf))));
}

bool whole_state_needs_login(const struct client_connection *connection)
{
    if (!connection->front->users->has_etcd_auth || !user_is_open(connection->account->user)) {
        return false;
    }
    return connection->stream == NULL ||
           strcmp(io_tls_peer(connection->stream), connection->account->name) != 0;
}

bool whole_state_is_exposed_by(const struct front *front, const struct command_row *row,
                               const struct slice *words, size_t count)
{
    if (strcmp(row->name, "config|set") == 0) {
        bool sets_password = false;
        for (size_t i = 2; i < count; i += 2) {
            sets_password = sets_password || slice_is_word(words[i], setting_password_name);
        }
        return sets_password;
    }
    /* A migration replaces etcd's users. One that has enabled the authentication may go on. */
    if (strcmp(row->name, "kv.follow") == 0) {
        return count > 3 && slice_is_word(words[1], "start") && slice_is_word(words[3], "etcd") &&
               (kv_followed(view_keys(front->node)) & FOLLOWED_ETCD) == 0;
    }
    return (row->flags & ROW_CHANGES_USERS) != 0;
}

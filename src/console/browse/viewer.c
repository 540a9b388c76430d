#include "console/browse/viewer.h"

#include "server/connections/front.h"
#include "server/logins/acl_rights.h"
#include "server/logins/login.h"
#include "store/commands/command_table.h"
#include "store/users/check.h"
#include "store/values/value_kind.h"

static uint64_t users_version(const struct viewer *viewer, const struct map *map)
{
    return login_accounts(viewer->connection)->digest + auth_facts(auth_items(map)).revision;
}

static void add_revealing(struct viewer *viewer, const char *name)
{
    const struct access_commands *commands = &login_accounts(viewer->connection)->commands;
    command_set_change(&viewer->revealing, commands,
                       access_command_named(commands, slice_of_string(name)), true);
}

void viewer_begin(struct viewer *viewer, const struct map *map)
{
    viewer->auth = auth_items(map);
    viewer->has_etcd_login = viewer->is_etcd && auth_facts(viewer->auth).enabled != 0;
    viewer->users_version = users_version(viewer, map);
    add_revealing(viewer, "scan");
    for (size_t type = 0; type < VALUE_TYPES; type++) {
        add_revealing(viewer, value_kinds[type]->read_command);
    }
}

bool viewer_refresh(struct viewer *viewer, const struct map *map)
{
    viewer->auth = auth_items(map);
    return viewer->users_version == users_version(viewer, map) &&
           (!viewer->has_etcd_login ||
            auth_find(viewer->auth, AUTH_USER, slice_of_string(viewer->name), &viewer->etcd_user));
}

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
        return viewer_may_use_etcd(viewer);
    }
    const bool has_key = strcmp(command, "scan") != 0;
    return viewer->connection->account->is_unlimited || acl_allows(viewer, command, key, has_key);
}

bool viewer_may_use(const struct viewer *viewer, struct slice command, struct slice key)
{
    if (viewer->is_etcd) {
        const struct etcd_use use = {
            .key = key, .reads = true, .writes = slice_is_word(command, "put")};
        return viewer->has_etcd_login
                   ? key.size == 0 || auth_permits(viewer->auth, viewer->etcd_user, &use)
                   : viewer_may_use_etcd(viewer);
    }
    const struct command_row *row =
        redis_find_name(viewer->connection->front->users->index, command);
    if (row == NULL) {
        return false;
    }
    const bool has_key = key.size > 0 && command_row_fixed_keys(row).first > 0;
    return acl_allows(viewer, row->name, has_key ? key : slice_of(NULL, 0), has_key);
}

bool viewer_may_use_etcd(const struct viewer *viewer)
{
    return acl_rights_of(viewer->connection->front, slice_of_string(viewer->name)).may_use_etcd;
}

bool viewer_may_select(const struct viewer *viewer, unsigned database)
{
    return keyspaces_may_select(viewer->connection, database);
}

bool viewer_may_read(const struct viewer *viewer, struct slice key)
{
    if (viewer->has_etcd_login) {
        const struct etcd_use use = {.key = key, .reads = true};
        return auth_permits(viewer->auth, viewer->etcd_user, &use);
    }
    return viewer->is_etcd || user_may_read_key_with(acl_user(viewer), &viewer->revealing, key);
}

bool viewer_has_key_rule(const struct viewer *viewer, struct slice key)
{
    return viewer->is_etcd ? viewer_may_read(viewer, key)
                           : user_may_read_key(acl_user(viewer), key);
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
               : user_next_readable(acl_user(viewer), &viewer->revealing, key, ret_bound);
}

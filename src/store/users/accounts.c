#include "store/users/accounts.h"

#include "base/memory.h"
#include "store/encoding/reply_value.h"
#include "store/records/users.h"
#include "store/tree/elements_diff.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- one account ---- */

static struct account *account_new(struct accounts *accounts, const struct stored_user *stored)
{
    const struct access_commands *commands = &accounts->commands;
    struct account *account = memory_new(1, sizeof *account);
    account->references = 1;
    list_init(&account->connections);
    account->name = memory_new(stored->name.size + 1, 1);
    memcpy(account->name, stored->name.data, stored->name.size);
    account->user = user_from_text(stored->rules);
    const char *interim = accounts->disables_default ? "off" : accounts->interim_password;
    if (interim[0] != '\0' && strcmp(account->name, user_default_name) == 0 &&
        user_is_open(account->user)) {
        CHECK(user_apply(account->user, slice_of_string(interim), NULL) == ACCESS_OK);
    }
    user_compile(account->user, commands);
    account->is_unlimited = user_may_do_everything(account->user, commands);
    account->admin_kind = administrator_kind(account->user, commands);
    accounts->admins[account->admin_kind]++;
    account->create = stored->create;
    account->modify = stored->modify;
    return account;
}

struct account *account_ref(struct account *account)
{
    account->references++;
    return account;
}

void account_unref(struct account *account)
{
    if (account != NULL && --account->references == 0) {
        user_free(account->user);
        free(account->name);
        free(account);
    }
}

/* ---- all of them ---- */

/* Returns how many names come before this one. */
static size_t place_of(const struct accounts *accounts, struct slice name)
{
    size_t from = 0;
    size_t to = accounts->count;
    while (from < to) {
        const size_t middle = from + (to - from) / 2;
        if (slice_compare(slice_of_string(accounts->all[middle]->name), name) < 0) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

struct account *accounts_find(const struct accounts *accounts, struct slice name)
{
    const size_t place = place_of(accounts, name);
    const bool is_found =
        place < accounts->count && slice_equal(slice_of_string(accounts->all[place]->name), name);
    return is_found ? accounts->all[place] : NULL;
}

struct account *accounts_default(const struct accounts *accounts)
{
    return accounts_find(accounts, slice_of_string(user_default_name));
}

enum { INITIAL_RULES_SIZE = PASSWORD_HASH_SIZE + 32 };

/* Finds a stored user, or the initial administrator, whose rules are written to `room`. */
static bool find_user(const struct accounts *accounts, struct slice name,
                      char room[INITIAL_RULES_SIZE], struct stored_user *ret_user)
{
    const struct administrator *admin = &accounts->initial_admin;
    if (items_count(&accounts->stored) > 0 || !slice_equal_string(name, admin->name)) {
        return user_find(&accounts->stored, name, ret_user);
    }
    (void)snprintf(room, INITIAL_RULES_SIZE, "on %s ~* &* +@all", admin->password);
    *ret_user = (struct stored_user){.name = name, .rules = slice_of_string(room)};
    return true;
}

/* Adds or replaces the account with this name. Removes it if `stored` is NULL. */
static void put_account(struct accounts *accounts, struct slice name,
                        const struct stored_user *stored)
{
    struct account *before = accounts_find(accounts, name);
    const size_t place = place_of(accounts, name);
    if (before == NULL && stored == NULL) {
        return;
    }
    if (before == NULL) {
        accounts->all =
            memory_grow(accounts->all, (accounts->count + 1) * sizeof(struct account *));
        memmove(accounts->all + place + 1, accounts->all + place,
                (accounts->count++ - place) * sizeof(struct account *));
        accounts->all[place] = account_new(accounts, stored);
        return;
    }
    if (stored == NULL) {
        buf_put_sized(&accounts->deleted, name);
        memmove(accounts->all + place, accounts->all + place + 1,
                (--accounts->count - place) * sizeof(struct account *));
    } else {
        accounts->all[place] = account_new(accounts, stored);
    }
    accounts->admins[before->admin_kind]--;
    list_move(&accounts->outdated, &before->connections);
    account_unref(before);
}

/* Adds, replaces or removes the account with this name, according to accounts->stored. */
static void read_user(struct accounts *accounts, struct slice name)
{
    struct stored_user stored;
    char room[INITIAL_RULES_SIZE];
    const struct account *before = accounts_find(accounts, name);
    const bool exists = find_user(accounts, name, room, &stored);
    /* A loaded snapshot has the same rules at another address. */
    const bool is_same = before != NULL && exists && before->create == stored.create &&
                         before->modify == stored.modify &&
                         !(accounts->is_stale &&
                           (before == accounts_default(accounts) || accounts->has_leader_users));
    if (!is_same) {
        put_account(accounts, name, exists ? &stored : NULL);
    }
}

static void release(const struct items *frozen)
{
    elements_release(frozen->elements.root);
}

static void read_changed_users(struct accounts *accounts, const struct map *map)
{
    const struct items before = accounts->stored;
    struct elements_diff diff;
    accounts->stored = users_freeze(map);
    elements_diff_begin(&diff, &before.elements, &accounts->stored.elements);
    while (elements_diff_next(&diff)) {
        read_user(accounts,
                  diff.after.has_element ? diff.after.element.key : diff.before.element.key);
    }
    release(&before);
}

/* Makes the accounts follow the state again after accounts_use_leader_users. */
static void drop_leader_users(struct accounts *accounts)
{
    for (size_t i = accounts->count; i > 0; i--) {
        struct account *account = account_ref(accounts->all[i - 1]);
        if (account->modify == 0) {
            read_user(accounts, slice_of_string(account->name));
        }
        account_unref(account);
    }
    accounts->has_leader_users = false;
}

void accounts_init(struct accounts *accounts, const struct redis_index *index)
{
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(index, i)) != NULL; i++) {
        access_commands_add(&accounts->commands, row);
    }
    access_commands_add_redis(&accounts->commands);
    accounts->stored = items_new();
    list_init(&accounts->outdated);
    read_user(accounts, slice_of_string(user_default_name));
}

void accounts_done(struct accounts *accounts)
{
    buf_done(&accounts->deleted);
    for (size_t i = 0; i < accounts->count; i++) {
        account_unref(accounts->all[i]);
    }
    free(accounts->all);
    release(&accounts->stored);
}

bool accounts_update(struct accounts *accounts, const struct map *map)
{
    if (accounts->has_leader_users && !accounts->is_known) {
        const bool has_changed = accounts->is_stale;
        accounts->is_stale = false;
        return has_changed;
    }
    const uint64_t digest = users_digest(map);
    const bool disables_default =
        accounts->initial_admin.name[0] != '\0' && (digest == 0 || !accounts->is_known);
    accounts->is_stale |=
        disables_default != accounts->disables_default || accounts->has_leader_users;
    accounts->disables_default = disables_default;
    if (digest == accounts->digest && users_have_moved(map, &accounts->stored)) {
        release(&accounts->stored); /* A loaded snapshot has its own copy of the same users. */
        accounts->stored = users_freeze(map);
    }
    if (digest == accounts->digest && !accounts->is_stale) {
        return false;
    }
    if (digest != accounts->digest) {
        read_changed_users(accounts, map);
    }
    if (accounts->has_leader_users) {
        drop_leader_users(accounts);
    }
    if (accounts->is_stale) {
        read_user(accounts, slice_of_string(user_default_name));
    }
    if (accounts->initial_admin.name[0] != '\0') {
        read_user(accounts, slice_of_string(accounts->initial_admin.name));
    }
    accounts->digest = digest;
    accounts->is_stale = false;
    return true;
}

void accounts_set_interim_password(struct accounts *accounts, const char *rule)
{
    if (strcmp(accounts->interim_password, rule) != 0) {
        CHECK(strlen(rule) < sizeof accounts->interim_password);
        memcpy(accounts->interim_password, rule, strlen(rule) + 1);
        accounts->is_stale = true;
    }
}

void accounts_set_initial_admin(struct accounts *accounts, const struct administrator *admin)
{
    accounts->initial_admin = *admin;
    accounts->disables_default = true;
    accounts->is_stale = true;
    read_user(accounts, slice_of_string(user_default_name));
    read_user(accounts, slice_of_string(admin->name));
}

void accounts_use_leader_users(struct accounts *accounts, struct slice reply)
{
    if (accounts->is_known || accounts->has_leader_users ||
        (accounts->digest != 0 && !user_is_open(accounts_default(accounts)->user))) {
        return;
    }
    struct reader values = reader_of(reply);
    struct reply_value name;
    struct reply_value rules;
    if (!reply_value_next(&values, &name) || name.kind != VALUE_MAP) {
        return;
    }
    if (accounts->digest == 0 && accounts->initial_admin.name[0] != '\0') {
        put_account(accounts, slice_of_string(accounts->initial_admin.name), NULL);
    }
    while (values.left > 0 && reply_value_next(&values, &name) && name.bytes.data != NULL &&
           reply_value_next(&values, &rules)) {
        const struct account *before = accounts_find(accounts, name.bytes);
        const struct stored_user user = {
            .name = name.bytes,
            .rules = rules.bytes,
            .create = before == NULL ? 0 : before->create, /* Its connections stay open. */
        };
        put_account(accounts, user.name, &user);
    }
    accounts->has_leader_users = true;
    accounts->is_stale = true;
}

bool accounts_accept(const struct accounts *accounts, struct slice name, struct slice password)
{
    const struct account *account = accounts_find(accounts, name);
    return account != NULL && user_accepts(account->user, password);
}

/* ---- requests ---- */

struct access_request access_request_of(const struct command_row *row,
                                        const struct resp_request *request)
{
    struct access_request wanted = {
        .row = row,
        .arguments = request->arguments,
        .count = request->count,
        .keys = redis_key_places(row, request),
    };
    /* As in Redis, a command with a wrong number of keys has none. It fails before it uses any. */
    if (row->key_count_at != 0 && wanted.keys.ranges[1].count == 0) {
        wanted.keys.ranges[0].count = 0;
    }
    return wanted;
}

enum access_result accounts_check(const struct accounts *accounts, const struct account *account,
                                  const struct command_row *row, const struct resp_request *request,
                                  size_t *ret_place)
{
    const struct access_request wanted = access_request_of(row, request);
    *ret_place = 0;
    return account->is_unlimited
               ? USER_MAY
               : user_check(account->user, &accounts->commands, &wanted, ret_place);
}

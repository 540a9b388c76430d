#include "store/records/users.h"

#include "store/commands/arguments.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/executor.h"
#include "store/records/trust.h"

enum { USERS_MAX = 10000 };

static struct stored_user user_of(const struct item *item)
{
    return (struct stored_user){
        .name = item->key,
        .rules = item->value,
        .create = item->facts.create,
        .modify = item->facts.modify,
    };
}

bool users_have_moved(const struct map *map, const struct items *frozen)
{
    const struct elements_node *root = map->database_count > USERS_DATABASE
                                           ? map->databases[USERS_DATABASE].items.elements.root
                                           : NULL;
    return root != NULL && root != frozen->elements.root;
}

struct items users_freeze(const struct map *map)
{
    const struct items users =
        map->database_count > USERS_DATABASE ? map->databases[USERS_DATABASE].items : items_new();
    elements_share(users.elements.root);
    return users;
}

bool user_find(const struct items *users, struct slice name, struct stored_user *ret_user)
{
    struct item room;
    const struct item *item = items_get(users, name, &room);
    if (item != NULL) {
        *ret_user = user_of(item);
    } else if (slice_equal(name, slice_of_string(user_default_name))) {
        *ret_user =
            (struct stored_user){.name = name, .rules = slice_of_string(user_default_rules)};
    } else {
        return false;
    }
    return true;
}

bool user_next(const struct map *map, struct slice after, struct stored_user *ret_user)
{
    struct item room;
    const struct item *item = map_next_stored(map, USERS_DATABASE, after, &room);
    if (item != NULL) {
        *ret_user = user_of(item);
    }
    return item != NULL;
}

/* Returns what the user is before a change. `item` is NULL if it is not stored. */
static struct user *present_user(struct slice name, const struct item *item)
{
    if (item != NULL) {
        return user_from_text(item->value);
    }
    const bool is_default = slice_equal(name, slice_of_string(user_default_name));
    return is_default ? user_from_text(slice_of_string(user_default_rules)) : user_new();
}

/* The caller frees the user. */
static struct user *default_user(const struct map *map)
{
    const struct slice name = slice_of_string(user_default_name);
    struct item room;
    return present_user(name, map_find_stored(map, USERS_DATABASE, name, &room));
}

bool users_need_no_password(const struct map *map)
{
    struct user *user = default_user(map);
    const bool is_open = user_is_open(user);
    user_free(user);
    return is_open;
}

bool users_default_has_rule(const struct map *map, const char *rule)
{
    struct user *user = default_user(map);
    bool has_rule = rule[0] != '#' && (user->flags & USER_NO_PASSWORD) != 0;
    for (size_t at = 0; rule[0] == '#' && at < user->passwords.size; at += PASSWORD_HASH_SIZE) {
        has_rule |= slice_equal(slice_of(user->passwords.data + at, PASSWORD_HASH_SIZE),
                                slice_of_string(rule + 1));
    }
    user_free(user);
    return has_rule;
}

uint64_t users_digest(const struct map *map)
{
    return map_items_digest(map, USERS_DATABASE);
}

bool users_are_changed_by(const struct command *command)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one; command_next(&commands, &one);) {
        if (command_has(&one, ROW_CHANGES_USERS)) {
            return true;
        }
    }
    return false;
}

/* ---- ACL SETUSER ---- */

/* Applies the rules, or puts an error. */
static bool apply_rules(struct store *store, struct user *user, struct reader rules)
{
    if (rules.left > USER_RULES_SIZE_MAX) {
        return fail(store, "ERR The user has too many rules");
    }
    while (rules.left > 0) {
        const struct slice rule = reader_sized(&rules); /* never contains a password */
        const enum access_error error = user_apply(user, rule, NULL);
        if (error != ACCESS_OK) {
            return fail_with(store, "ERR Error in ACL SETUSER modifier '%.*s': %s",
                             SLICE_ARGS(rule), access_error_text(error));
        }
    }
    buf_clear(&store->value);
    user_put_rules(user, NULL, &store->value);
    if (store->value.size > USER_RULES_SIZE_MAX) {
        note_limit(store);
        return fail(store, "ERR The user has too many rules");
    }
    return true;
}

/* Creates or changes a user, or puts an error. */
static bool change_user(struct store *store, struct slice name, struct reader rules)
{
    map_select(&store->map, USERS_DATABASE);
    struct item_place place;
    const struct item *item = map_locate(&store->map, name, &place);
    if (item == NULL && items_count(&store->map.database->items) >= USERS_MAX) {
        note_limit(store);
        return fail(store, "ERR There are too many users");
    }
    struct user *user = present_user(name, item);
    const bool is_valid = apply_rules(store, user, rules);
    if (is_valid) {
        map_put(&store->map, &place, name, buf_slice(&store->value), 0);
    }
    user_free(user);
    return is_valid;
}

static void execute_setuser(struct store *store, struct reader *arguments, struct reply *)
{
    (void)reader_sized(arguments); /* the word SETUSER */
    const struct slice name = reader_sized(arguments);
    if (access_has_blanks(name)) {
        (void)fail(store, "ERR Usernames can't contain spaces or null characters");
        return;
    }
    if (name.size == 0 || name.size > USER_NAME_SIZE_MAX) {
        (void)fail(store, "ERR The name of a user must have 1 to 256 bytes");
        return;
    }
    if (change_user(store, name, *arguments)) {
        reply_put_ok(&store->page);
    }
}

bool users_set_default_password(struct store *store, const char *rule)
{
    struct buf rules = {0};
    buf_put_sized(&rules, slice_of_string("resetpass"));
    buf_put_sized(&rules, slice_of_string(rule));
    const bool is_set =
        change_user(store, slice_of_string(user_default_name), reader_of(buf_slice(&rules)));
    buf_done(&rules);
    return is_set;
}

/* ---- administrators ---- */

/* `rule` is "#" and the hash of a password. Returns false after it has put an error. */
static bool parse_administrator(struct store *store, struct slice name, struct slice rule,
                                struct administrator *ret_administrator)
{
    const char *problem =
        rule.size == 0 || rule.data[0] != '#'
            ? "the password must be given as # and its SHA-256"
            : administrator_of(name, slice_of(rule.data + 1, rule.size - 1), ret_administrator);
    return problem == NULL || fail_with(store, "ERR %s", problem);
}

bool users_set_administrator(struct store *store, struct slice name, struct slice rule)
{
    struct administrator administrator;
    struct buf rules = {0};
    if (!parse_administrator(store, name, rule, &administrator)) {
        return false;
    }
    administrator_put_rules(&administrator, &rules);
    const bool is_set = change_user(store, name, reader_of(buf_slice(&rules)));
    buf_done(&rules);
    return is_set;
}

static const char default_is_no_admin[] =
    "the user name must not be `default`, which gets disabled; use requirepass for that user";

const char *initial_admin_parse(struct slice text, struct administrator *ret_administrator)
{
    struct administrator parsed;
    const char *problem = administrator_parse(text, &parsed);
    if (problem == NULL && strcmp(parsed.name, user_default_name) == 0) {
        problem = default_is_no_admin;
    }
    if (problem == NULL) {
        *ret_administrator = parsed;
    }
    return problem;
}

/* The command stores `default`, which cannot be deleted. So it never applies a second time. */
static void execute_initadmin(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice default_name = slice_of_string(user_default_name);
    const struct slice name = reader_sized(arguments);
    const struct slice rule = reader_sized(arguments);
    struct administrator administrator;
    struct stored_user first;
    if (slice_equal(name, default_name)) {
        (void)fail_with(store, "ERR %s", default_is_no_admin);
        return;
    }
    if (!parse_administrator(store, name, rule, &administrator)) {
        return;
    }
    if (user_next(&store->map, slice_of(NULL, 0), &first)) {
        reply_put_integer(&store->page, 0);
        return;
    }
    struct buf rules = {0};
    CHECK(users_set_administrator(store, name, rule));
    buf_put_sized(&rules, slice_of_string("off"));
    buf_put_sized(&rules, slice_of_string("resetpass")); /* `on` alone must not open the cluster. */
    CHECK(change_user(store, default_name, reader_of(buf_slice(&rules))));
    buf_done(&rules);
    reply_put_integer(&store->page, 1);
}

/* ---- ACL DELUSER ---- */

static void execute_deluser(struct store *store, struct reader *arguments, struct reply *)
{
    (void)reader_sized(arguments); /* the word DELUSER */
    struct reader names = *arguments;
    while (names.left > 0) {
        if (slice_equal(reader_sized(&names), slice_of_string(user_default_name))) {
            (void)fail(store, "ERR The 'default' user cannot be removed");
            return;
        }
    }
    int64_t count = 0;
    while (arguments->left > 0) {
        const struct slice name = reader_sized(arguments);
        struct item room;
        map_select(&store->map, USERS_DATABASE);
        const struct item *item = map_find(&store->map, name, &room);
        if (item != NULL) {
            map_delete(&store->map, item);
            trust_forget_user(store, name);
            count++;
        }
    }
    reply_put_integer(&store->page, count);
}

/* ---- KV.USERS ---- */

static void put_user(struct store *store, struct slice name, struct slice rules)
{
    reply_put_bytes(&store->page, name);
    reply_put_bytes(&store->page, rules);
}

/* All users in order. The default user may not be stored. */
static void execute_users(struct store *store, struct reader *, struct reply *)
{
    const struct slice default_name = slice_of_string(user_default_name);
    struct stored_user user = {0};
    bool has_default = false;
    int64_t count = 0;
    for (struct slice after = {0}; user_next(&store->map, after, &user); after = user.name) {
        has_default = has_default || slice_equal(user.name, default_name);
        count++;
    }
    (void)reply_put_many(&store->page, VALUE_MAP, (uint64_t)count + (has_default ? 0 : 1));
    if (!has_default) {
        put_user(store, default_name, slice_of_string(user_default_rules));
    }
    for (struct slice after = {0};
         user_next(&store->map, after, &user) && !reply_is_too_large(store); after = user.name) {
        put_user(store, user.name, user.rules);
    }
}

#define ROW_DEFAULTS .group = "server"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("acl|deluser"),
     .number = 1101,
     .arity = -3,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_LOADING | ROW_STALE | ROW_CHANGES_USERS,
     .since = "6.0.0",
     .complexity = "O(1) for each user",
     .summary = "Deletes users, and closes their connections",
     .syntax = "username...",
     .execute = ON_SERVER(execute_deluser)},
    {.name = WITH_DEFAULTS("acl|setuser"),
     .number = 1102,
     .arity = -3,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_LOADING | ROW_STALE | ROW_CHANGES_USERS |
              ROW_HAS_RULES,
     .since = "6.0.0",
     .complexity = "O(N), N rules",
     .summary = "Changes a user's permissions, or creates the user",
     .syntax = "username [rule...]",
     .execute = ON_SERVER(execute_setuser)},
    {.name = WITH_DEFAULTS("kv.initadmin"),
     .number = INITADMIN_NUMBER,
     .arity = 3,
     .flags = ROW_WRITES | ROW_ADMIN | ROW_NOSCRIPT | ROW_CHANGES_USERS,
     .since = "0.7",
     .complexity = "O(1)",
     .summary = "Creates an administrator and disables the default user, unless users exist",
     .syntax = "username hash",
     .execute = ON_SERVER(execute_initadmin)},
    {.name = WITH_DEFAULTS("kv.users"),
     .number = USERS_NUMBER,
     .arity = 1,
     .flags = ROW_READS | ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.3",
     .complexity = "O(N), N users",
     .summary = "Returns all users with their rules",
     .execute = ON_SERVER(execute_users)},
};

const struct command_rows user_rows = COMMAND_ROWS(rows);

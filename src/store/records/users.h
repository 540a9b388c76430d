/*
 * ACL users. Each is an item in an internal database, with the user's name as its key and the rules
 * as text as its value (store/users/user.h). So snapshots, backups and digests include users
 * automatically. FLUSHALL keeps them, and commands that count or list keys do not see them.
 */
#ifndef STORE_RECORDS_USERS_H
#define STORE_RECORDS_USERS_H

#include "base/bytes.h"
#include "store/tree/items.h"
#include "store/users/user.h"

struct command;
struct map;
struct store;

enum {
    USERS_NUMBER = 1103,     /* of the row of KV.USERS, which returns all users */
    INITADMIN_NUMBER = 1104, /* of KV.INITADMIN, which servers submit for `initial-admin` */
};

/* A user and its rules, both borrowed from the state. */
struct stored_user {
    struct slice name;
    struct slice rules;
    uint64_t create; /* revisions, as those of a key */
    uint64_t modify;
};

/* Returns the first user whose name comes after `after`, or false. The user `default` is stored
 * only if somebody has changed it. */
bool user_next(const struct map *map, struct slice after, struct stored_user *ret_user);

/* Whether the map has users, and their tree's root differs from that of `frozen` (users_freeze). */
bool users_have_moved(const struct map *map, const struct items *frozen);

/* Returns a frozen copy of the users. The caller owns a reference to the root. */
struct items users_freeze(const struct map *map);

/* Finds a user in such a copy. The user `default` always exists. */
bool user_find(const struct items *users, struct slice name, struct stored_user *ret_user);

/* Whether unauthenticated clients are served: the user `default` is on and needs no password. */
bool users_need_no_password(const struct map *map);

/* Whether the user `default` has this password rule: "nopass", or "#" and a hash. */
bool users_default_has_rule(const struct map *map, const char *rule);

/* Replaces the passwords of `default` by such a rule. Returns false after it has put an error. */
bool users_set_default_password(struct store *store, const char *rule);

/* Creates or resets a user with all permissions. `rule` is "#" and the hash of its password.
 * Returns false after it has put an error. */
bool users_set_administrator(struct store *store, struct slice name, struct slice rule);

/* Whether the command, or one in its batch, may change users. */
bool users_are_changed_by(const struct command *command);

/* Parses the option `initial-admin`, as administrator_parse does. */
const char *initial_admin_parse(struct slice text, struct administrator *ret_administrator);

/* Returns a number that changes with every change of a user; 0 without stored users. */
uint64_t users_digest(const struct map *map);

#endif

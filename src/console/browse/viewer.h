/*
 * The user of a request, and what that user may see. Redis databases obey the ACL rules. etcd's
 * keyspace obeys etcd's roles after `auth enable`, and before that needs +kv.etcd.
 */
#ifndef CONSOLE_BROWSE_VIEWER_H
#define CONSOLE_BROWSE_VIEWER_H

#include "etcd/state/auth.h"
#include "store/users/command_set.h"
#include "store/values/map.h"

struct client_connection;

struct viewer {
    struct client_connection *connection;
    bool is_etcd;        /* The request is for etcd's keyspace, */
    unsigned database;   /* or else for this database. */
    bool has_etcd_login; /* `name` is one of etcd's users. */
    char name[AUTH_NAME_SIZE_MAX + 1];
    uint64_t login_age_ms;        /* since the user has typed the password */
    uint64_t users_version;       /* at the login */
    struct command_set revealing; /* SCAN and viewer_read_commands */

    /* With an etcd login, and only during a step: */
    const struct items *auth;
    struct slice etcd_user;
};

/* Prepares for the login: notes which users apply, and their present version. */
void viewer_begin(struct viewer *viewer, const struct map *map);

/* Call it before each step. Returns false if users or roles have changed since the login. */
bool viewer_refresh(struct viewer *viewer, const struct map *map);

/* Whether the user may run a Redis command on a key; SCAN takes an empty one. For etcd's
 * keyspace, the command does not matter. */
bool viewer_may_run(const struct viewer *viewer, const char *command, struct slice key);

/* The same for any command, and for a key that may be empty to leave it open. etcd's keyspace has
 * the commands "get" and "put". */
bool viewer_may_use(const struct viewer *viewer, struct slice command, struct slice key);

/* Whether the user may see etcd's keyspace while etcd's own authentication is disabled. */
bool viewer_may_use_etcd(const struct viewer *viewer);

bool viewer_may_select(const struct viewer *viewer, unsigned database);

/* Whether any key rule of the user covers the key. Only for choosing the text of a refusal. */
bool viewer_has_key_rule(const struct viewer *viewer, struct slice key);

/* Whether the user may know the name of this key, or of all keys with this prefix. An ACL selector
 * counts only if it also allows a revealing command. */
bool viewer_may_read(const struct viewer *viewer, struct slice key);
bool viewer_may_read_all(const struct viewer *viewer, struct slice prefix);

/* Given a hidden key, finds a bound such that all keys between the two are hidden as well. The
 * bound is empty if the next key may be visible. Returns false if no larger key is visible. */
bool viewer_next_readable(const struct viewer *viewer, struct slice key, struct slice *ret_bound);

/* Replaces a prefix with the first key that sorts after all keys with that prefix. Returns false if
 * there is none. */
bool prefix_to_end(struct buf *prefix);

#endif

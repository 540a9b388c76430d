/*
 * This server's view of the ACL users: the users in the state, compiled for its commands. The state
 * stores them as text, and only those that have changed are parsed again.
 *
 * Each connection holds a reference to its account. When the user's rules change, the connection is
 * switched to a new account (server/logins/login.c).
 */
#ifndef STORE_USERS_ACCOUNTS_H
#define STORE_USERS_ACCOUNTS_H

#include "base/list.h"
#include "store/commands/command_table.h"
#include "store/tree/items.h"
#include "store/users/check.h"
#include "store/users/user.h"

struct map;

struct account {
    unsigned references;
    char *name; /* with a zero byte */
    struct user *user;
    bool is_unlimited; /* The user may do everything. */
    enum admin_kind admin_kind;
    uint64_t create; /* revision that created the user; 0 for a `default` that is not stored */
    uint64_t modify;
    struct list connections; /* those that use this account, while it is current */
};

/* An account never changes: new rules make a new one. The last reference frees it. */
struct account *account_ref(struct account *account);
void account_unref(struct account *account); /* may be NULL */

struct accounts {
    struct access_commands commands;
    struct account **all; /* by name; there always is `default` */
    size_t count;
    size_t admins[ADMIN_KINDS]; /* how many accounts have each admin_kind */
    struct items stored;        /* a frozen copy of the users from which they were made */
    struct list outdated;       /* connections whose account was replaced or deleted */
    struct buf deleted;         /* the names of deleted accounts, sized; the caller clears it */
    uint64_t digest;            /* of the users in the state from which they were made */
    bool is_certain;            /* The users are at least as recent as this server's start. */
    bool is_known;              /* `is_certain`, or the server has finished its replay. */
    /* Replaces `nopass` of `default` until the cluster has the password of this server's options:
     * "#" and a hash; empty: nothing does. */
    char interim_password[1 + PASSWORD_HASH_SIZE + 1];
    /* From this server's options; the name is empty if there is none. It has an account while the
     * state has no users. `default` is disabled then, and also until the users are known. */
    struct administrator initial_admin;
    bool disables_default;
    bool has_leader_users; /* see accounts_use_leader_users; their `modify` is 0 */
    bool is_stale;         /* One of the above has changed since the last update. */
    bool is_waiting; /* Clients wait for the cluster-wide settings of this server's options. */
};

void accounts_init(struct accounts *accounts, const struct redis_index *index);
void accounts_done(struct accounts *accounts);

/* Reads the users of the state if they have changed. Returns whether an account has changed. Set
 * `is_known` first. */
bool accounts_update(struct accounts *accounts, const struct map *map);

/* Sets `interim_password`, which takes effect with the next accounts_update. */
void accounts_set_interim_password(struct accounts *accounts, const char *rule);

/* Sets `initial_admin` with immediate effect. Call it before the first accounts_update. */
void accounts_set_initial_admin(struct accounts *accounts, const struct administrator *admin);

/*
 * Takes the leader's reply to KV.USERS, if it differs from the users in the state. A new member's
 * state has no users, or an open `default`, for as long as it catches up. In that case the leader's
 * users decide who may diagnose the server until `is_known`. Otherwise this does nothing.
 */
void accounts_use_leader_users(struct accounts *accounts, struct slice reply);

struct account *accounts_find(const struct accounts *accounts, struct slice name); /* or NULL */
struct account *accounts_default(const struct accounts *accounts);

/* Whether one may log in with this name and password. */
bool accounts_accept(const struct accounts *accounts, struct slice name, struct slice password);

/* Returns what user_check needs to know about a request. */
struct access_request access_request_of(const struct command_row *row,
                                        const struct resp_request *request);

/* Whether the user may make the request. *ret_place: see user_check. */
enum access_result accounts_check(const struct accounts *accounts, const struct account *account,
                                  const struct command_row *row, const struct resp_request *request,
                                  size_t *ret_place);

#endif

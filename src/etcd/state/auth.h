/*
 * etcd's users and roles, and what they may do. They are items of a hidden database, whose values
 * are Protocol Buffers with the fields below:
 *
 *     "f"          the facts
 *     'r' │ name   a role: its permissions, in the order of their keys
 *     'u' │ name   a user: its roles in order, the hash of its password, and its stamp
 *
 * The read functions take the items rather than the map, so that they can use a frozen copy while
 * an entry is paused.
 */
#ifndef ETCD_STATE_AUTH_H
#define ETCD_STATE_AUTH_H

#include "etcd/state/request.h"

struct items;
struct map;

enum { AUTH_NAME_SIZE_MAX = 256, AUTH_SECRET_SIZE = 32 };

enum auth_kind { AUTH_FACTS = 'f', AUTH_ROLE = 'r', AUTH_USER = 'u' };

enum { FACTS_REVISION = 1, FACTS_ENABLED, FACTS_SECRET, FACTS_ROOT_ADMINISTERS };
/* AUTH_LISTED is also the field of the responses that list roles, users or permissions. */
enum { AUTH_LISTED = 2, AUTH_USER_HASH, AUTH_USER_STAMP };
enum { PERMISSION_TYPE = 1, PERMISSION_KEY, PERMISSION_RANGE_END };
enum { PERMITS_READ, PERMITS_WRITE, PERMITS_BOTH };

/* The request of ETCD_CALL_AUTH. A server derives it from the client's request, without
 * passwords. */
enum auth_change_field {
    AUTH_CHANGE_OPERATION = 1,
    AUTH_CHANGE_NAME = 10,
    AUTH_CHANGE_ARGUMENT,    /* the hash of a password, a role, or a Permission */
    AUTH_CHANGE_SECRET,      /* random bytes; the first secret offered is kept */
    AUTH_CHANGE_ADMINISTERS, /* The client may administer the cluster. */
};

enum auth_operation {
    AUTH_SET_SECRET = 1,
    AUTH_ENABLE,
    AUTH_DISABLE,
    AUTH_USER_ADD,
    AUTH_USER_DELETE,
    AUTH_USER_CHANGE_PASSWORD,
    AUTH_USER_GRANT_ROLE,
    AUTH_USER_REVOKE_ROLE,
    AUTH_ROLE_ADD,
    AUTH_ROLE_DELETE,
    AUTH_ROLE_GRANT_PERMISSION,
    AUTH_ROLE_REVOKE_PERMISSION,
    AUTH_OPERATIONS,
};

struct auth_facts {
    uint64_t revision;     /* counts the changes, from 1 on */
    uint64_t enabled;      /* the revision of `auth enable`; 0: auth is disabled */
    struct slice secret;   /* signs tokens; empty before the first change */
    bool root_administers; /* Auth was enabled by a client that may administer the cluster. */
};

/* The name of the user and of the role that may do everything. */
static const struct slice AUTH_ROOT = {(const uint8_t *)"root", 4};

const struct items *auth_items(const struct map *map);
/* Returns a number that changes with the items; 0 without any. */
uint64_t auth_digest(const struct map *map);

struct auth_facts auth_facts(const struct items *auth);

/* Returns the key of an item. The name has at most AUTH_NAME_SIZE_MAX bytes. */
struct slice auth_key(enum auth_kind kind, struct slice name, uint8_t room[1 + AUTH_NAME_SIZE_MAX]);

/* Finds the value of a user or role. It is valid until the next write. */
bool auth_find(const struct items *auth, enum auth_kind kind, struct slice name,
               struct slice *ret_value);

/* Appends the names of all users or roles as fields AUTH_LISTED. */
void auth_put_names(const struct items *auth, enum auth_kind kind, struct buf *out);

/* In the following functions, `user` is a value from auth_find. */

bool auth_has_role(struct slice user, struct slice role);

/* Whether the user's roles together permit this use of a key or range. */
bool auth_permits(const struct items *auth, struct slice user, const struct etcd_use *use);

/* Finds the first key after `key` at which a permission to read begins. Returns false if there is
 * none. */
bool auth_next_readable(const struct items *auth, struct slice user, struct slice key,
                        struct slice *ret_key);

/* As auth_permits, for all keys of a checked request. A Compact needs the role root. */
bool auth_permits_request(const struct items *auth, struct slice user, enum etcd_kind kind,
                          struct slice request);

/*
 * Checks permissions again when a call is executed, because the server that accepted it may have
 * had stale users. The keys of a lease are known only at this point; the user needs write
 * permission for all of them.
 *
 * `caller` is empty if auth was disabled on that server. Otherwise it contains the stamp of the
 * password with which the user logged in (u64; 0 for a certificate), followed by the name.
 */
enum etcd_error auth_check_call(const struct map *map, struct slice caller, enum etcd_kind kind,
                                struct slice request);

/* The `restore_root` of struct etcd_databases. */
void auth_restore_root(struct map *map, struct slice name, struct slice hash, struct buf *scratch);

#endif

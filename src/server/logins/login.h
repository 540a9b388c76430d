/*
 * The user of a connection, for all protocols. A connection starts as the user that its certificate
 * names, if that user exists, and otherwise as `default`. While the user has all permissions and
 * needs no password, connection->limits is NULL, and nothing is checked.
 *
 * In protected mode, a user without a password serves only loopback clients. login_denies decides
 * that for every port and protocol. A denied connection counts as not logged in.
 */
#ifndef SERVER_LOGINS_LOGIN_H
#define SERVER_LOGINS_LOGIN_H

#include "base/protected_mode.h"
#include "server/connections/connections.h"
#include "server/logins/certificates.h"
#include "server/logins/current_rules.h"
#include "store/users/accounts.h"
#include "store/users/acl_log.h"
#include "store/users/login_throttle.h"

struct redis_index;

/* Tracks whether this server's users are up to date. */
struct user_discovery {
    bool is_done;
    bool is_asking;
    struct caller caller;
    uint64_t since_ms;           /* when it first asked; 0: not yet */
    struct caller leader_caller; /* asks the leader for its users while this server is behind */
    uint64_t leader_ms;          /* when to ask the leader again */
    bool has_same_users;         /* The leader's users equalled those in the state here, */
    uint64_t same_digest;        /* which then had this users_digest. */
    uint64_t confirmed_ms;       /* The accounts have every change from before this time. */
};

/* front->users */
struct users {
    struct redis_index *index; /* all commands, which rules name */
    struct accounts accounts;
    struct user_discovery discovery;
    struct current_rules current;
    bool has_etcd_auth; /* `etcdctl auth enable` is in effect. */
    struct acl_log acl_log;
    struct guesses guesses;
    struct client_certificates certificates;
    bool is_upgrade_refused; /* The server stops, and older members serve the denied clients. */
    bool was_protected;      /* the option `protected_mode`, as of the last login_update */
};

/* Resets the connection to its initial user: the one that its certificate names, or `default`. */
void login_reset(struct client_connection *connection);
void login_close(struct client_connection *connection);

/* Returns the users as this server knows them. See login_update. */
struct accounts *login_accounts(const struct client_connection *connection);

/* Returns request.user for a write of the connection. */
uint64_t login_user(const struct client_connection *connection);

/* Reloads the users if they have changed, updates the permissions of all connections, and ends the
 * connections of deleted users. Call it once per turn, and before a command reads the users. */
void login_update(struct front *front);

/* Closes the etcd and HTTP connections of users that were deleted. They log in with each request,
 * so login_update does not end them. Call it between requests. */
void login_close_deleted(struct front *front);

/* Ends the user's connections, of all protocols. */
void login_disconnect(struct front *front, struct slice name);

/* Calls login_update, and returns the users. */
const struct accounts *login_present_accounts(struct front *front);

/* Call these when the server starts and stops. */
void login_init(struct front *front);
void login_done(struct front *front);

/* Whether the users are at least as new as those that this server had before it restarted. Until
 * then, they only decide who may diagnose the server: cluster/state_machine/replay.h. */
bool login_knows_users(const struct client_connection *connection);

/* Whether the connection's permissions are known to be current. A server that has just started may
 * have stale users. */
bool login_is_certain(const struct client_connection *connection);

/* See `admits_clients` in cluster/callbacks.h. */
bool login_has_current_users(const struct kvapp_node *node);

/* Whether the server has waited so long for the current users that clients should stop waiting. The
 * leader may never reply, for example if the cluster refuses a server whose disk was wiped. */
bool login_discovery_is_late(const struct front *front);
/* Whether a request that needs up-to-date users should wait for them, instead of failing. */
bool login_awaits_users(const struct front *front);
/* Returns a static sentence that tells clients why the server does not know the users yet. It does
 * not mention users, because the cluster may have none. */
const char *login_why_not_ready(const struct front *front);

/* Whether the connection has to log in before it can do anything else. */
bool login_is_missing(const struct client_connection *connection);

/* Whether protected mode denies this user to a client that has no certificate for it. */
bool login_denies(const struct front *front, bool is_remote, const struct account *account);

/* Whether protected mode is why the login is missing. Tell the client PROTECTED_MODE_DENIAL. */
bool login_is_denied(const struct client_connection *connection);

/* Whether a denied client should give up. Otherwise it gets an error that makes it try another
 * server, because the user may have a password by now, or an older member may serve it. */
bool login_denial_is_final(const struct front *front);

/* Whether a denied client may see the server's status, health and metrics. Until the users are
 * certain, `default` may only seem to lack a password, so nobody could log in for a diagnosis. */
bool login_may_diagnose(const struct client_connection *connection);

/* Logs the connection in as the user if the password is correct. Returns whether it is. Any
 * password is correct for a user without one, so check login_is_denied afterwards. */
bool login_try(struct client_connection *connection, struct slice name, struct slice password);

/* Logs the connection in as a user whose password was checked earlier. */
void login_as(struct client_connection *connection, struct account *account);

/* A follower may not know a new user yet, so it waits this long before it refuses a password. */
enum { LOGIN_SECOND_LOOK_MS = 200 };

/* Accepts a login provisionally. It is checked again once the current users are known, and the
 * connection ends if it fails then. Until then, the connection has the permissions that the old
 * users give to this login. */
void login_defer(struct client_connection *connection, struct slice name, struct slice password);

/* Records a login in the audit log. */
void login_record(const struct client_connection *connection, struct slice name, bool is_right);

/* Counts, logs and records a login that was refused. */
void login_note_wrong(struct client_connection *connection, struct slice name);

/* Returns how long to delay the reply to a login, because of earlier wrong passwords from the same
 * address. */
uint64_t login_delay_ms(const struct client_connection *connection);

enum { ACL_ERROR_SIZE = 1024 };

/* Applies size-prefixed rules to a copy of the user. Returns false with redis-server's error text
 * if a rule is invalid regardless of the user's existing rules. Other errors are left to the store,
 * because this server may not have the user's latest rules. */
bool acl_check_rules(const struct client_connection *connection, struct slice name,
                     struct slice rules, char ret_text[ACL_ERROR_SIZE]);

#endif

/*
 * Which user a connection has, whichever protocol it speaks. It begins as that of its certificate,
 * if there is such a user, or as `default`. As long as the user may do everything and needs no
 * password, connection->limits is NULL, and nothing is checked.
 */
#ifndef FRONT_USERS_LOGIN_H
#define FRONT_USERS_LOGIN_H

#include "front/connections.h"
#include "state/access/login_throttle.h"
#include "state/redis/accounts.h"
#include "state/redis/acl_log.h"

struct redis_index;

/* Whether this server knows the present users. */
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
    const struct redis_index *index; /* the commands that rules name */
    struct accounts accounts;
    struct user_discovery discovery;
    struct acl_log acl_log;
    struct guesses guesses;
};

/* Makes the connection that of a new client, at first or again. */
void login_reset(struct client_connection *connection);
void login_close(struct client_connection *connection);

/* Returns the users as this server knows them. See login_update. */
struct accounts *login_accounts(const struct client_connection *connection);

/* Reads the users again if they have changed, gives all connections their new rights, and ends
 * those of deleted users. Call it each turn, and before a command looks at the users. */
void login_update(struct front *front);

/* Calls login_update, and returns the users. */
const struct accounts *login_present_accounts(struct front *front);

/* Call these when the server starts and ends. */
void login_init(struct front *front, const struct redis_index *index);
void login_done(struct front *front);

/* Whether the users are at least as new as those that this server had before its start. Until then
 * they decide only who may diagnose the server: node/replay.h. */
bool login_knows_users(const struct client_connection *connection);

/* Whether the rights of the connection are those of the present users. A server that has just
 * started may have old ones. */
bool login_is_certain(const struct client_connection *connection);

/* Whether the server asks for the present users for so long that clients should not wait any more.
 * The leader may never answer, for example if the cluster refuses a server whose disk was wiped. */
bool login_discovery_is_late(const struct front *front);
/* Whether a request that needs up-to-date users should wait for them, instead of failing. */
bool login_awaits_users(const struct front *front);
/* Returns a static sentence that tells clients why the server does not know the users yet. It does
 * not mention users, because the cluster may have none. */
const char *login_why_not_ready(const struct front *front);

/* Whether the connection has to log in before it can do anything else. */
bool login_is_missing(const struct client_connection *connection);

/* Makes the connection that of the user, and returns whether the password is right. */
bool login_try(struct client_connection *connection, struct slice name, struct slice password);

/* Makes the connection that of a user whose password was checked earlier. */
void login_as(struct client_connection *connection, struct account *account);

/* A follower may not know a new user yet, so it waits this long before it refuses a password. */
enum { LOGIN_SECOND_LOOK_MS = 200 };

/* Takes a login that is checked when the users are known; the connection ends if it is wrong then.
 * Meanwhile the connection has the permissions that the old users give to this login. */
void login_defer(struct client_connection *connection, struct slice name, struct slice password);

/* Records a login for the audit. */
void login_record(const struct client_connection *connection, struct slice name, bool is_right);

/* Counts, logs and records a login that was refused. */
void login_note_wrong(struct client_connection *connection, struct slice name);

/* Returns for how long an answer to a login has to wait: after wrong passwords from the same
 * address. */
uint64_t login_delay_ms(const struct client_connection *connection);

enum { ACL_ERROR_SIZE = 1024 };

/* Applies rules, each sized, to a copy of the user. Returns false with redis-server's error if one
 * is wrong whatever the user may do. The store decides about the others, since this server may not
 * know the newest rules of the user. */
bool acl_check_rules(const struct client_connection *connection, struct slice name,
                     struct slice rules, char ret_text[ACL_ERROR_SIZE]);

#endif

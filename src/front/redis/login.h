/*
 * Which user a connection has, whichever protocol it speaks. It begins as that of its certificate,
 * if there is such a user, or as `default`. As long as the user may do everything and needs no
 * password, connection->limits is NULL, and nothing is checked.
 */
#ifndef FRONT_REDIS_LOGIN_H
#define FRONT_REDIS_LOGIN_H

#include "front/redis/execute.h"

/* Makes the connection that of a new client, at first or again. */
void login_reset(struct client_connection *connection);
void login_close(struct client_connection *connection);

/* Returns the users as this server knows them. See login_update. */
struct accounts *login_accounts(const struct client_connection *connection);

/* Reads the users again if they have changed, gives all connections their new rights, and ends
 * those of deleted users. Call it each turn, and before a command looks at the users. */
void login_update(struct kvapp_node *node);

/* Sends the command of a client to the leader, which refuses it if it has newer users than those by
 * which this server has allowed it. See forward_send. */
bool login_forward(const struct request *request, struct slice command);

/* Call these when the server starts and ends. */
void login_init(struct kvapp_node *node);
void login_done(struct kvapp_node *node);

/* Whether the users are at least as new as those that this server had before its start. Until then
 * they decide only who may diagnose the server: node/replay.h. */
bool login_knows_users(const struct client_connection *connection);

/* Whether the rights of the connection are those of the present users. A server that has just
 * started may have old ones. */
bool login_is_certain(const struct client_connection *connection);

/* Whether the server asks for the present users for so long that clients should not wait any more.
 * The leader may never answer, for example if the cluster refuses a server whose disk was wiped. */
bool login_discovery_is_late(const struct kvapp_node *node);
/* Whether a request that needs up-to-date users should wait for them, instead of failing. */
bool login_awaits_users(const struct kvapp_node *node);
extern const char login_unlearned_sentence[]; /* what its clients are told */

/* Whether the connection has to log in before it can do anything else. */
bool login_is_missing(const struct client_connection *connection);

/* Makes the connection that of the user, and returns whether the password is right. */
bool login_try(struct client_connection *connection, struct slice name, struct slice password);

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

/* ---- login_redis.c ---- */

/* AUTH and HELLO. Appends an error and returns false if the password is wrong. */
bool login_with(struct client_connection *connection, const struct resp_request *request,
                struct slice name, struct slice password, const struct resp_writer *writer);

/* Ends the wait of a client that may not make its request any more, such as BLPOP. */
void login_check_waiting(struct client_connection *connection);

/* ---- login_native.c ---- */

extern const struct native_logins native_logins;

/* ---- login_etcd.c ---- */

extern const struct etcd_logins etcd_logins;

#endif

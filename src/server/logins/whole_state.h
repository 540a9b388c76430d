/*
 * Who may read the whole state. A backup and the log contain the Redis keys, the etcd keys and the
 * password hashes, so they need more than a Redis replica's permissions.
 *
 * While etcd's authentication is on, they also need a login. A client without one must not be able
 * to create one either, or to add a server of its own.
 */
#ifndef SERVER_LOGINS_WHOLE_STATE_H
#define SERVER_LOGINS_WHOLE_STATE_H

#include "server/logins/login.h"

/* Whether the user has +sync, +kv.backup and read access to all keys. A user that cannot act as a
 * replica needs no +kv.backup, because its +sync has no other use. */
bool whole_state_is_permitted(const struct accounts *accounts, const struct account *account);

/* Whether etcd's authentication is on, and the client has shown no password or certificate. */
bool whole_state_needs_login(const struct client_connection *connection);

/* Whether such a client could get at the etcd keys with this request. `words` begin with the
 * command's name. */
bool whole_state_is_exposed_by(const struct front *front, const struct command_row *row,
                               const struct slice *words, size_t count);

/* Why such a client is refused, with the remedy. */
extern const char whole_state_login_sentence[];

#endif

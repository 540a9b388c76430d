/* Compares the users of a follower that lags with those of its leader. */
#ifndef SERVER_LOGINS_LEADER_USERS_H
#define SERVER_LOGINS_LEADER_USERS_H

#include "server/connections/connections.h"

/* Reads the leader's users. The result goes to the caller. Returns false if the leader cannot be
 * asked now. */
bool leader_users_ask(struct front *front, struct caller *caller);

/* Whether this server has the users of a successful result. */
bool leader_users_match(struct front *front, const struct result *result);

#endif

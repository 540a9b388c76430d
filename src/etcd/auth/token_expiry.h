/*
 * A token expires when it has not been used for --etcd-token-ttl. As in etcd, each server only
 * knows of the uses that it has seen itself. It remembers a limited number of tokens; for any other
 * token, the login counts as the last use.
 *
 * Some clients never log in again, so using a token must renew it. Logging each use would turn
 * reads into writes.
 */
#ifndef ETCD_AUTH_TOKEN_EXPIRY_H
#define ETCD_AUTH_TOKEN_EXPIRY_H

#include "base/bytes.h"

struct front;
struct token_uses; /* is released with free() */

/* Returns the `issued_ms` for a new token. */
uint64_t token_time_ms(struct front *front);

/* Takes a token with a valid signature. Returns false if it has expired; otherwise renews it. */
bool token_use(struct front *front, struct slice token, uint64_t issued_ms);

#endif

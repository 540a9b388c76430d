/*
 * Auth tokens. A token contains the user's name and is signed with the cluster's secret, so every
 * member accepts it, and the state does not store it. All parts are hex-encoded:
 *
 *     name │ "." │ time of the login, u64 │ "." │ HMAC-SHA-256
 *
 * A token from before feature level 8 has no time, and counts as expired.
 *
 * The signature also covers the other fields of struct token_claim, so a change to any of them
 * invalidates the token.
 */
#ifndef ETCD_AUTH_TOKEN_H
#define ETCD_AUTH_TOKEN_H

#include "etcd/state/auth.h"

struct token_claim {
    struct auth_facts facts; /* the secret, and when auth was enabled */
    struct slice name;
    uint64_t stamp;     /* of the user's password */
    uint64_t issued_ms; /* in cluster time; 0: the token has no time */
};

void token_put(const struct token_claim *claim, struct buf *out);

/* Decodes the user name into `room`, NUL-terminated. Returns false if the token is malformed. */
bool token_read_name(struct slice token, char room[AUTH_NAME_SIZE_MAX + 1], struct slice *ret_name);

/* Returns the time that the token claims, or 0. */
uint64_t token_read_time(struct slice token);

/* Checks the signature. token_use checks the time. */
bool token_is_valid(struct slice token, const struct token_claim *claim);

/* ---- expiry ---- */

/*
 * A token expires when it has not been used for --etcd-token-ttl. As in etcd, each server only
 * knows of the uses that it has seen itself. It remembers a limited number of tokens; for any other
 * token, the login counts as the last use.
 *
 * Some clients never log in again, so using a token must renew it. Logging each use would turn
 * reads into writes.
 */

struct front;
struct token_uses; /* is released with free() */

/* Returns the `issued_ms` for a new token. */
uint64_t token_time_ms(struct front *front);

/* Takes a token with a valid signature. Returns false if it has expired; otherwise renews it. */
bool token_use(struct front *front, struct slice token, uint64_t issued_ms);

#endif

/*
 * Tokens. A token has the user's name and a signature by the cluster's secret, so every member
 * accepts it, and the state does not store it. All parts are in hexadecimal digits:
 *
 *     name │ "." │ time of the login, u64 │ "." │ HMAC-SHA-256
 *
 * Below feature level 8, tokens have no time, since older servers must accept them.
 *
 * The signature also covers what ends the token when it changes: struct token_claim.
 */
#ifndef FRONT_ETCD_AUTH_TOKEN_H
#define FRONT_ETCD_AUTH_TOKEN_H

#include "state/etcd/auth.h"

struct token_claim {
    struct auth_facts facts; /* the secret, and when auth was enabled */
    struct slice name;
    uint64_t stamp;     /* of the user's password */
    uint64_t issued_ms; /* in cluster time; 0: the token has no time */
};

void token_put(const struct token_claim *claim, struct buf *out);

/* Reads the name, with a zero byte behind it. Returns false if the text is no token. */
bool token_read_name(struct slice token, char room[AUTH_NAME_SIZE_MAX + 1], struct slice *ret_name);

/* Returns the time that the token claims, or 0. */
uint64_t token_read_time(struct slice token);

/* Checks the signature. token_expiry.h checks the time. */
bool token_is_valid(struct slice token, const struct token_claim *claim);

#endif

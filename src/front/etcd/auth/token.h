/*
 * Tokens. One has the user's name and a signature by the cluster's secret, so every member accepts
 * it, and no member stores it:
 *
 *     name in hexadecimal digits │ "." │ HMAC-SHA-256 in such digits
 *
 * The signature also covers what ends the token when it changes: struct token_claim.
 */
#ifndef FRONT_ETCD_AUTH_TOKEN_H
#define FRONT_ETCD_AUTH_TOKEN_H

#include "etcd/auth.h"

struct token_claim {
    struct auth_facts facts; /* the secret, and when auth was enabled */
    struct slice name;
    uint64_t stamp; /* of the user's password */
};

void token_put(const struct token_claim *claim, struct buf *out);

/* Reads the name, with a zero byte behind it. Returns false if the text is no token. */
bool token_read_name(struct slice token, char room[AUTH_NAME_SIZE_MAX + 1], struct slice *ret_name);

bool token_is_valid(struct slice token, const struct token_claim *claim);

/* Compares in a time that does not tell where the bytes differ. */
bool token_is_same(struct slice a, struct slice b);

#endif

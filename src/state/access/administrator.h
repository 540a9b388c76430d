/*
 * An administrator that the owner of a server names, as NAME:HASH. HASH is the SHA-256 of the
 * password in hexadecimal digits, so the text can be stored in a file without the password.
 */
#ifndef STATE_ACCESS_ADMINISTRATOR_H
#define STATE_ACCESS_ADMINISTRATOR_H

#include "state/access/user.h"

struct administrator {
    char name[USER_NAME_SIZE_MAX + 1];
    char password[1 + PASSWORD_HASH_SIZE + 1]; /* the rule: "#" and the hash */
};

/* Parses NAME:HASH. Returns NULL, or the problem. The problem never quotes the text, which may
 * contain a password by mistake. */
const char *administrator_parse(struct slice text, struct administrator *ret_administrator);

/* The same for a name and a hash. */
const char *administrator_of(struct slice name, struct slice hash,
                             struct administrator *ret_administrator);

/* Appends the rules of ACL SETUSER, each sized, that turn any user into this administrator. */
void administrator_put_rules(const struct administrator *administrator, struct buf *out);

#endif

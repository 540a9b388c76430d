/*
 * An administrator is a user who can log in and run ACL SETUSER, and so can get every permission.
 *
 * The server's operator specifies an administrator as NAME:HASH. HASH is the SHA-256 of the
 * password in hexadecimal digits, so the text can be stored in a file without the password.
 */
#ifndef STORE_USERS_ADMINISTRATOR_H
#define STORE_USERS_ADMINISTRATOR_H

#include "store/users/user.h"

enum admin_kind {
    ADMIN_KIND_NONE,
    ADMIN_KIND_CERTIFICATE, /* The user has no password, and can only log in with a certificate. */
    ADMIN_KIND_PASSWORD,    /* The user has a password, or needs none. */
    ADMIN_KINDS,
};

/* The user must have been compiled for these commands. */
enum admin_kind administrator_kind(const struct user *user, const struct access_commands *commands);

extern const char
    no_admin_sentence[]; /* the warning if there is no administrator, and the remedy */

struct administrator {
    char name[USER_NAME_SIZE_MAX + 1];
    char password[1 + PASSWORD_HASH_SIZE + 1]; /* the rule: "#" and the hash */
};

/* Parses NAME:HASH. Returns NULL, or an error message. The message never quotes the input, which
 * may contain a password by mistake. */
const char *administrator_parse(struct slice text, struct administrator *ret_administrator);

/* The same for a name and a hash. */
const char *administrator_of(struct slice name, struct slice hash,
                             struct administrator *ret_administrator);

/* Appends the rules of ACL SETUSER, each sized, that turn any user into this administrator. */
void administrator_put_rules(const struct administrator *administrator, struct buf *out);

#endif

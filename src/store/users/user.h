/*
 * An ACL user: its credentials and its permissions.
 *
 * The rules are those of Redis's ACL SETUSER: those of a selector (selector.h), and
 *
 *     on off nopass resetpass reset           sanitize-payload skip-sanitize-payload
 *     #hash !hash                             adds or removes a password, as its SHA-256
 *     (rules) clearselectors                  adds a selector, or removes all that were added
 *
 * Plaintext passwords are not accepted here: user_prepare_rules hashes them before anything is
 * stored.
 */
#ifndef STORE_USERS_USER_H
#define STORE_USERS_USER_H

#include "store/users/selector.h"

enum {
    PASSWORD_HASH_SIZE = 64,         /* SHA-256 in hexadecimal digits */
    USER_RULES_SIZE_MAX = 32 * 1024, /* bytes of a user's rules as text: parsing takes 50 ms then */
    USER_NAME_SIZE_MAX = 256,
    USER_SELECTORS_MAX = 64,
};

enum user_flag {
    USER_ON = 1 << 0,
    USER_NO_PASSWORD = 1 << 1, /* Any password is accepted. */
    /* These two only appear in the user's description. RESTORE ignores them. */
    USER_SKIPS_SANITIZING = 1 << 2,
    USER_SANITIZES = 1 << 3,
};

struct user {
    unsigned flags;             /* bits of enum user_flag */
    struct buf passwords;       /* their hashes, concatenated */
    struct selector *selectors; /* The first one has the rules outside of parentheses. */
    size_t selector_count;
};

/* A new user may not log in, and may do nothing. The caller frees it. */
struct user *user_new(void);
struct user *user_copy(const struct user *user);
void user_free(struct user *user); /* may be NULL */

/* The user of clients that have not logged in. Its initial rules allow everything. */
extern const char user_default_name[];
extern const char user_default_rules[];

/* Changes the user by one rule. See selector_apply. */
enum access_error user_apply(struct user *user, struct slice rule,
                             const struct access_commands *commands);

/* Returns a user with these rules, which user_put_rules has written. */
struct user *user_from_text(struct slice rules);

/* Resolves the rules against this server's commands. Unknown command names, which a later version
 * may have written, are ignored. */
void user_compile(struct user *user, const struct access_commands *commands);

/*
 * Appends rules that recreate the user. If `commands` is NULL, the command rules are those that
 * were given, so they do not depend on the version. Otherwise they are shortened as redis-server
 * 7.0 does for ACL LIST, unless one of them is foreign (access_is_foreign).
 */
void user_put_rules(const struct user *user, const struct access_commands *commands,
                    struct buf *out);

/* Appends the rules about commands as user_put_rules does. */
void selector_put_commands(const struct selector *selector, const struct access_commands *commands,
                           struct buf *out);

/* Returns the name of the Redis flag number `place`, such as "on" or "off", or NULL if the user
 * does not have that flag. `place` is less than USER_FLAG_NAMES. */
enum { USER_FLAG_NAMES = 5 };
const char *user_flag_name(const struct user *user, size_t place);

/* Returns redis-server's text for an error. */
const char *access_error_text(enum access_error error);

/* ---- passwords ---- */

/* Writes the SHA-256 of a password as a NUL-terminated string. */
void password_hash(struct slice password, char ret_hash[PASSWORD_HASH_SIZE + 1]);

/* Whether somebody may log in as the user with this password. */
bool user_accepts(const struct user *user, struct slice password);
/* The same for the result of password_hash. */
bool user_accepts_hash(const struct user *user, const char *hash);

/* Whether the user is enabled and accepts any password. */
bool user_is_open(const struct user *user);

/*
 * Appends the rules of a request, each sized, in the form that is logged: passwords are replaced by
 * hashes, and the arguments of a selector are joined into one rule. Returns false if a parenthesis
 * is not closed; *ret_open is then the index of the rule that opened it.
 */
bool user_prepare_rules(const struct slice *rules, size_t count, struct buf *out, size_t *ret_open);

/* Whether a rule contains a password, which then must not be logged. */
bool user_rule_has_password(struct slice rule);

/* ---- administrators ---- */

/*
 * An administrator is a user who can log in and run ACL SETUSER, and so can get every permission.
 *
 * The server's operator specifies an administrator as NAME:HASH. HASH is the SHA-256 of the
 * password in hexadecimal digits, so the text can be stored in a file without the password.
 */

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

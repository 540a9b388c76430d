/*
 * Console sessions. The page chooses a random id, and sends it as `session` in the header
 * Kvapp-Login. A login (browse/session_routes.c) attaches the verified credentials to that id, so
 * the browser need not keep a password.
 *
 * A session grants nothing by itself: each request checks its logins against the current users.
 * Sessions are in the memory of one server, because a login must work without a quorum.
 */
#ifndef CONSOLE_SESSIONS_H
#define CONSOLE_SESSIONS_H

#include "store/users/user.h"

struct account;
struct front;
struct http_request;

enum { CONSOLE_ID_SIZE_MIN = 32 };

struct console_login {
    char name[USER_NAME_SIZE_MAX + 1]; /* "": none */
    char hash[PASSWORD_HASH_SIZE + 1]; /* of the password that was accepted */
    bool has_password;                 /* That password was not empty. */
    bool is_open;                      /* The user accepted any password. */
    uint64_t time_ms;                  /* when the password was checked */
    uint64_t version; /* the revision that created an ACL user; the stamp of an etcd password */
};

struct console_session {
    char id_hash[PASSWORD_HASH_SIZE + 1];
    uint64_t expires_ms;
    struct console_login acl;
    struct console_login etcd;
    bool has_ticket; /* browse/ticket.h */
    /* The header Authorization was wrong, so it is meant for a proxy, and is not tried again. */
    bool ignores_authorization;
};

/* Returns the request's session, and extends its life. NULL: it has none, or it has ended. */
struct console_session *console_session_find(struct front *front,
                                             const struct http_request *request);

/* The same, but creates a missing session. If there are too many, it replaces the least recently
 * used one, preferably a session of `user`. Returns NULL if the id is too short. */
struct console_session *console_session_open(struct front *front,
                                             const struct http_request *request, struct slice user);

void console_session_end(struct console_session *session);

/* Ends one of the session's two logins, and drops the ticket that may have come with it. */
void console_session_revoke(struct console_session *session, struct console_login *login);

/* Returns the session's ACL user. Returns NULL, and ends that login, if the user was deleted or
 * disabled, or no longer has the password. `session` may be NULL. */
struct account *console_session_account(const struct front *front, struct console_session *session);

#endif

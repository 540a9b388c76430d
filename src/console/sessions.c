#include "console/sessions.h"

#include "base/memory.h"
#include "console/site.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "wire/http/http_request.h"

enum {
    CONSOLE_SESSIONS_MAX = 256,
    CONSOLE_IDLE_MS = 8 * 60 * 60 * 1000,
};

/* Ids are compared by their hashes, so the time of a lookup reveals nothing about them. */
static bool hash_id(const struct http_request *request, char ret_hash[PASSWORD_HASH_SIZE + 1])
{
    struct buf id = {0};
    (void)http_query_find(request->browse_login, "session", &id);
    const bool is_valid = id.size >= CONSOLE_ID_SIZE_MIN;
    if (is_valid) {
        password_hash(buf_slice(&id), ret_hash);
    }
    buf_done(&id);
    return is_valid;
}

struct console_session *console_session_find(struct front *front,
                                             const struct http_request *request)
{
    const uint64_t now_ms = front_now_ms(front);
    char hash[PASSWORD_HASH_SIZE + 1];
    if (front->console->sessions == NULL || !hash_id(request, hash)) {
        return NULL;
    }
    for (size_t i = 0; i < CONSOLE_SESSIONS_MAX; i++) {
        struct console_session *session = &front->console->sessions[i];
        if (now_ms < session->expires_ms && strcmp(session->id_hash, hash) == 0) {
            session->expires_ms = now_ms + CONSOLE_IDLE_MS;
            return session;
        }
    }
    return NULL;
}

/* Prefers the user's own sessions, so that one user cannot log the others out. */
static struct console_session *choose_slot(const struct front *front, struct slice user)
{
    const uint64_t now_ms = front_now_ms(front);
    struct console_session *oldest = &front->console->sessions[0];
    struct console_session *own = NULL;
    for (size_t i = 0; i < CONSOLE_SESSIONS_MAX; i++) {
        struct console_session *session = &front->console->sessions[i];
        const char *name = session->acl.name[0] != '\0' ? session->acl.name : session->etcd.name;
        if (session->expires_ms <= now_ms) {
            return session;
        }
        if (session->expires_ms < oldest->expires_ms) {
            oldest = session;
        }
        if (slice_equal(slice_of_string(name), user) &&
            (own == NULL || session->expires_ms < own->expires_ms)) {
            own = session;
        }
    }
    return own != NULL ? own : oldest;
}

struct console_session *console_session_open(struct front *front,
                                             const struct http_request *request, struct slice user)
{
    struct console_session *session = console_session_find(front, request);
    struct console_session fresh = {.expires_ms = front_now_ms(front) + CONSOLE_IDLE_MS};
    if (session != NULL || !hash_id(request, fresh.id_hash)) {
        return session;
    }
    if (front->console->sessions == NULL) {
        front->console->sessions = memory_new(CONSOLE_SESSIONS_MAX, sizeof fresh);
    }
    session = choose_slot(front, user);
    *session = fresh;
    return session;
}

void console_session_end(struct console_session *session)
{
    *session = (struct console_session){0};
}

void console_session_revoke(struct console_session *session, struct console_login *login)
{
    *login = (struct console_login){0};
    session->has_ticket = false;
}

struct account *console_session_account(const struct front *front, struct console_session *session)
{
    if (session == NULL || session->acl.name[0] == '\0') {
        return NULL;
    }
    const struct console_login *login = &session->acl;
    struct account *account = accounts_find(&front->users->accounts, slice_of_string(login->name));
    /* `default` cannot be deleted, but is stored only from its first change on. */
    if (account != NULL && (account->create == login->version || login->version == 0) &&
        (!login->is_open || user_is_open(account->user)) &&
        user_accepts_hash(account->user, login->hash)) {
        return account;
    }
    console_session_revoke(session, &session->acl);
    return NULL;
}

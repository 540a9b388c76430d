#include "server/logins/certificates.h"

#include "base/fixed_text.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "server/route.h"
#include "store/commands/call.h"
#include "store/records/trust.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    HOUR_MS = 3600 * 1000,
    DAY_MS = 24 * HOUR_MS,
    RETRY_MS = 1000,
    REVIEW_MS = 10 * 1000,
    NAMES_MAX = 4, /* in a finding */
};

static struct client_certificates *certificates_of(const struct front *front)
{
    return &front->users->certificates;
}

static bool is_enabled_user(const struct front *front, struct slice name)
{
    const struct account *account = accounts_find(&front->users->accounts, name);
    return account != NULL && (account->user->flags & USER_ON) != 0;
}

/* ---- lists ---- */

static void remove_at(struct seen_certificates *list, size_t at)
{
    memmove(&list->at[at], &list->at[at + 1], (--list->count - at) * sizeof list->at[0]);
}

/* A full list takes no more. The next review offers the certificate again. */
static void add(struct seen_certificates *list, const struct seen_certificate *seen)
{
    size_t at = 0;
    while (at < list->count &&
           (strcmp(list->at[at].user, seen->user) != 0 ||
            memcmp(&list->at[at].identity, &seen->identity, sizeof seen->identity) != 0)) {
        at++;
    }
    if (at < SEEN_CERTIFICATES_MAX) {
        list->at[at] = *seen;
        list->count = larger(list->count, at + 1);
    }
}

/* ---- connections ---- */

static bool is_logged(const struct map *map, const struct seen_certificate *seen)
{
    struct user_certificate logged;
    return trust_find_certificate(map, slice_of_string(seen->user),
                                  key_hash_slice(&seen->identity.key), &logged) &&
           logged.expires_ms >= seen->identity.expires_ms;
}

static void note(const struct client_connection *connection, bool is_new)
{
    struct front *front = connection->front;
    struct client_certificates *certificates = certificates_of(front);
    const struct io_tls_identity *identity = io_tls_peer_identity(connection->stream);
    const char *user = io_tls_peer(connection->stream);
    if (identity == NULL || !is_enabled_user(front, slice_of_string(user))) {
        return;
    }
    struct seen_certificate seen = {.identity = *identity, .seen_ms = io_wall_ms(front->io)};
    (void)snprintf(seen.user, sizeof seen.user, "%s", user);
    const struct map *map = view_map(front->node);
    /* Monitoring must not write to the log. */
    if (!connection->port->is_http && (map == NULL || !is_logged(map, &seen))) {
        add(&certificates->unlogged, &seen);
    }
    if (seen.seen_ms >= identity->renew_ms) {
        add(&certificates->due, &seen);
        return;
    }
    /* The application has switched. If an instance has not, the next review finds that. */
    for (size_t at = certificates->due.count; is_new && at > 0; at--) {
        if (strcmp(certificates->due.at[at - 1].user, user) == 0) {
            remove_at(&certificates->due, at - 1);
        }
    }
}

const char *certificates_admit(struct client_connection *connection)
{
    const char *refusal = node_tls_distrust(connection->front->tls, connection->stream);
    if (refusal == NULL) {
        note(connection, true);
    }
    return refusal;
}

static void review(struct front *front, bool rechecks)
{
    for (struct client_connection *connection = NULL;
         (connection = client_index_next(&front->client_index, NULL, connection)) != NULL;) {
        if (!connection->has_begun) {
            continue;
        }
        const char *refusal = rechecks ? node_tls_distrust(front->tls, connection->stream) : NULL;
        if (refusal != NULL) {
            TRACE(front->trace, TRACE_WARN, "closing the connection of client %s: %s",
                  connection_peer(connection).text, refusal);
            connection_abort(connection);
        } else if (!rechecks) {
            note(connection, false);
        }
    }
}

void certificates_recheck(struct front *front)
{
    review(front, true);
}

/* ---- logging ---- */

static void on_logged(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    struct front *front = front_of(caller->node);
    struct client_certificates *certificates = certificates_of(front);
    (void)request;
    certificates->is_logging = false;
    if (result->reply.status == 0) {
        remove_at(&certificates->unlogged, 0);
    } else {
        certificates->log_ms = front_now_ms(front) + RETRY_MS;
    }
}

static void log_first(struct client_certificates *certificates)
{
    const struct seen_certificate *seen = &certificates->unlogged.at[0];
    struct buf arguments = {0};
    trust_put_certify(seen->user, key_hash_slice(&seen->identity.key), seen->identity.expires_ms,
                      seen->identity.renew_ms, &arguments);
    const struct command call = command_call(call_row(TRUST_NUMBER), 0, buf_slice(&arguments));
    certificates->is_logging = true;
    route_submit_own(front_of(certificates->caller.node)->shards,
                     (struct request){.caller = &certificates->caller}, &call);
    buf_done(&arguments);
}

void certificates_step(struct front *front)
{
    struct client_certificates *certificates = certificates_of(front);
    const uint64_t now_ms = front_now_ms(front);
    if (front->tls->clients != IO_TLS_CLIENTS_IGNORED && now_ms >= certificates->review_ms) {
        certificates->review_ms = now_ms + REVIEW_MS;
        review(front, false);
    }
    if (certificates->is_logging || now_ms < certificates->log_ms) {
        return;
    }
    while (certificates->unlogged.count > 0 &&
           is_logged(view_map(front->node), &certificates->unlogged.at[0])) {
        remove_at(&certificates->unlogged, 0);
    }
    if (certificates->unlogged.count > 0 && view_leader(front->node) != 0) {
        log_first(certificates);
    }
}

void certificates_init(struct front *front)
{
    caller_init(&certificates_of(front)->caller, front->node, on_logged);
    certificates_of(front)->caller.has_many_clients = true;
}

void certificates_done(struct front *front)
{
    caller_done(&certificates_of(front)->caller);
}

/* ---- renewals ---- */

struct due_users {
    const struct front *front;
    struct buf text;
    size_t count;
};

static void put_due(struct due_users *due, struct slice user, uint64_t expires_ms)
{
    const uint64_t left_ms = minus(expires_ms, io_wall_ms(due->front->io));
    if (due->count++ >= NAMES_MAX) {
        return;
    }
    buf_print(&due->text, "%s%.*s", due->count == 1 ? "" : ", ", (int)least(user.size, 64),
              (const char *)user.data);
    if (left_ms == 0) {
        buf_print(&due->text, " (expired)");
    } else if (left_ms < 2 * DAY_MS) {
        buf_print(&due->text, " (%" PRIu64 " hours left)", left_ms / HOUR_MS);
    } else {
        buf_print(&due->text, " (%" PRIu64 " days left)", left_ms / DAY_MS);
    }
}

static bool is_in_use(const struct seen_certificates *list, struct slice user)
{
    for (size_t at = 0; at < list->count; at++) {
        if (slice_equal(slice_of_string(list->at[at].user), user)) {
            return true;
        }
    }
    return false;
}

static void put_if_due(struct due_users *due, const struct user_certificate *newest)
{
    const uint64_t now_ms = io_wall_ms(due->front->io);
    if (newest->user.size > 0 && now_ms >= newest->renew_ms &&
        minus(now_ms, newest->expires_ms) < TRUST_EXPIRED_MS &&
        is_enabled_user(due->front, newest->user) &&
        !is_in_use(&certificates_of(due->front)->due, newest->user)) {
        put_due(due, newest->user, newest->expires_ms);
    }
}

static void put_logged(struct due_users *due, const struct map *map)
{
    struct user_certificate newest = {0};
    for (struct user_certificate at = {0}; trust_next_certificate(map, &at);) {
        if (trust_is_revoked(map, at.key)) {
            continue;
        }
        if (!slice_equal(at.user, newest.user)) {
            put_if_due(due, &newest);
            newest = at;
        } else if (at.expires_ms > newest.expires_ms) {
            newest = at;
        }
    }
    put_if_due(due, &newest);
}

void certificates_explain_due(struct front *front, char *text, size_t size)
{
    struct seen_certificates *in_use = &certificates_of(front)->due;
    const struct map *map = view_map(front->node);
    struct due_users due = {.front = front};
    text[0] = '\0';
    if (front->tls->clients == IO_TLS_CLIENTS_IGNORED) {
        return;
    }
    for (size_t at = in_use->count; at > 0; at--) {
        const struct seen_certificate *seen = &in_use->at[at - 1];
        if (io_wall_ms(front->io) > seen->seen_ms + DAY_MS ||
            trust_is_revoked(map, key_hash_slice(&seen->identity.key)) ||
            !is_enabled_user(front, slice_of_string(seen->user))) {
            remove_at(in_use, at - 1);
        } else {
            put_due(&due, slice_of_string(seen->user), seen->identity.expires_ms);
        }
    }
    if (view_is_leader(front->node)) {
        put_logged(&due, map);
    }
    if (due.count > NAMES_MAX) {
        buf_print(&due.text, " and %zu more", due.count - NAMES_MAX);
    }
    if (due.count > 0) {
        (void)snprintf(text, size,
                       "client certificates expire soon: %.*s. Renew them with `kvapp cert "
                       "--renew` or your own CA, and make the applications connect with them",
                       SLICE_ARGS(buf_slice(&due.text)));
    }
    buf_done(&due.text);
}

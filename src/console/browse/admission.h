/*
 * Who may browse, and as which user. The rule is that a viewer reads nothing here that it could not
 * read at the client port.
 *
 * A proxy may forward anybody's request from loopback, and add its own password or certificate. So
 * by default only the header Kvapp-Login counts, which no proxy adds: it has a password that the
 * viewer knows, the ticket (ticket.h), or the id of a session that was opened with them
 * (console/sessions.h). A request that came through the client port needs no such proof
 * (console/tunnel.c).
 */
#ifndef CONSOLE_BROWSE_ADMISSION_H
#define CONSOLE_BROWSE_ADMISSION_H

#include "console/browse/viewer.h"

struct console_session;
struct http_refusal;
struct http_request;

/* Whether the request comes from loopback, and was addressed to loopback. */
bool admission_looks_local(const struct client_connection *connection,
                           const struct http_request *request);

/* Whether the connection may carry the console's writes: it has TLS, comes from loopback, or has
 * come through the client port, where its user could write anyway. */
bool admission_is_confidential(const struct client_connection *connection);

/* Whether the request, or its session, has a valid ticket. */
bool admission_has_ticket(const struct client_connection *connection,
                          const struct http_request *request);

/* Whether an etcd user, as auth_find returns it, has the password with this hash. */
bool admission_etcd_accepts(struct slice user, const char *hash);

/* Whether the session has an etcd user who still has the password of the login. If not, ends that
 * login. `session` may be NULL. */
bool admission_has_etcd_user(const struct items *auth, struct console_session *session);

/* Whether the request may use the key browser at all, whoever its user is. */
bool admission_check(const struct client_connection *connection, const struct http_request *request,
                     struct http_refusal *ret_refusal);

/* Checks the login, and sets the viewer's user. The map and the server's accounts must be up to
 * date; only the write route passes no map, for an ACL user. A refusal with status 0 means: call it
 * again at connection->login_due_ms. */
bool admission_log_in(struct viewer *viewer, const struct map *map,
                      const struct http_request *request, struct http_refusal *ret_refusal);

/* Replaces admission_log_in for a guest, whose ACL user another server has logged in. */
void admission_adopt_guest(struct viewer *viewer, const struct map *map);

/* The error for an etcd login or write at a server outside shard 0. */
extern const char admission_etcd_shard_sentence[];

#endif

/*
 * Who may browse, and as which user. The rule is that a viewer reads nothing here that it could not
 * read at the client port.
 *
 * A proxy may forward anybody's request from loopback, and add its own password or certificate. So
 * by default only the header Kvapp-Login counts, which no proxy adds: it has a password that the
 * viewer knows, or the ticket (ticket.h), or both.
 */
#ifndef FRONT_WEB_BROWSE_ADMISSION_H
#define FRONT_WEB_BROWSE_ADMISSION_H

#include "front/web/browse/viewer.h"

struct http_refusal;
struct http_request;

/* Whether the request comes from loopback, and was addressed to loopback. */
bool admission_looks_local(const struct client_connection *connection,
                           const struct http_request *request);

/* Whether the request may use the key browser at all, whoever its user is. */
bool admission_check(const struct client_connection *connection, const struct http_request *request,
                     struct http_refusal *ret_refusal);

/* Checks the login, and tells the viewer its user. The map and the server's accounts must be up to
 * date. A refusal with status 0 means: call it again at connection->login_due_ms. */
bool admission_log_in(struct viewer *viewer, const struct map *map,
                      const struct http_request *request, struct http_refusal *ret_refusal);

#endif

/*
 * POST /command, the console's only way to write (docs/reference/http.md).
 *
 *     head ─► checks, login ─► body ─► checks, login ─► handover
 *
 * The route executes nothing. It turns the connection into an ordinary Redis or etcd connection of
 * the client port, logged in as the viewer, and passes it the request. So permissions, limits,
 * forwarding and the audit log apply as for any client. The connection closes after the last reply.
 */
#ifndef CONSOLE_COMMAND_ROUTE_H
#define CONSOLE_COMMAND_ROUTE_H

#include "base/bytes.h"
#include "etcd/state/auth.h"
#include "server/connections/connections.h"
#include "wire/http/http_request.h"

struct command_handover {
    struct console_request console;
    char user[AUTH_NAME_SIZE_MAX + 1];
    struct buf bytes; /* for the new protocol */
};

bool command_route_has_path(struct slice path);

/* Checks everything but the body, and the login. A refusal with
 * status 0 means: call it again at connection->login_due_ms. */
bool command_route_admits(struct client_connection *connection, const struct http_request *request,
                          struct command_handover *ret_handover, struct http_refusal *ret_refusal);

/* Whether the server has the memory to execute a body of this size, beyond receiving it. */
bool command_route_has_room(struct front *front, uint64_t body_size,
                            struct http_refusal *ret_refusal);

/* Translates the body of an admitted request. */
bool command_route_translate(const struct http_request *request, struct slice body,
                             struct command_handover *handover, struct http_refusal *ret_refusal);

/* Frees the connection's HTTP state, and `handover`. Returns as a protocol's `take` does. */
int command_route_hand_over(struct client_connection *connection,
                            struct command_handover *handover);

/* ---- command_list.c ---- */

/* Appends the commands as RESP requests, which take at most COMMAND_LIST_GROWTH times the size of
 * the body. Returns NULL, or why the body is refused; `out` is then undefined. Commands that change
 * the connection's user or protocol are refused. */
const char *command_list_decode(struct slice body, struct buf *out);

enum { COMMAND_LIST_GROWTH = 2 };

#endif

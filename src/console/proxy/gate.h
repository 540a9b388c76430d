/*
 * Decides which requests may use the proxy's login. Other users of this machine and other web sites
 * can reach the port, too.
 *
 * The printed link has a token, which the page exchanges once for a session id of its choice. The
 * token then has no value, so it may remain in the browser's history. There are no cookies, because
 * a browser would send them to every port of this machine.
 */
#ifndef CONSOLE_PROXY_GATE_H
#define CONSOLE_PROXY_GATE_H

#include "io/io.h"
#include "wire/http/http_request.h"

enum { GATE_SESSIONS_MAX = 32, GATE_SECRET_SIZE = 128 };

/* A zeroed struct admits nobody. */
struct gate {
    uint16_t port;
    char token[GATE_SECRET_SIZE]; /* "": it has been used */
    /* Other users can see the token in the process list, so only this user may redeem it. */
    bool is_token_exposed;
    char sessions[GATE_SESSIONS_MAX][GATE_SECRET_SIZE]; /* A new one replaces the oldest. */
    size_t session_count;                               /* includes those that were replaced */
};

/* Replaces the token, and returns the link. Sessions continue. */
void gate_new_link(struct gate *gate, struct io *io, char *ret_link, size_t size);

/* Checks Host and Origin, as every request needs. */
bool gate_is_own_site(const struct gate *gate, const struct http_request *request,
                      struct http_refusal *ret_refusal);

/* Opens the request's session if the request has the token. */
void gate_redeem(struct gate *gate, const struct http_request *request,
                 const struct io_address *sender);

/* Checks that the request comes from the script of a page with a session. */
bool gate_admits(const struct gate *gate, const struct http_request *request,
                 struct http_refusal *ret_refusal);

#endif

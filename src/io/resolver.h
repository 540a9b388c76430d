/*
 * The system's resolver, which uses /etc/hosts, nsswitch.conf and search domains as other programs
 * do.
 *
 * getaddrinfo blocks for up to half a minute if no name server replies, and it cannot be cancelled.
 * So each request has its own thread, which owns all its data and sends the result through a pair
 * of sockets. If the request was cancelled, the thread finds the socket closed and exits. The io
 * can be freed, and the process can exit, without waiting for the thread.
 */
#ifndef IO_RESOLVER_H
#define IO_RESOLVER_H

#include "io/backend.h"

/* Functions of io_calls. */
int resolver_resolve(struct io *io, const char *host_port, struct io_addresses *ret_addresses);
int64_t resolver_start(struct io *io, struct io_query *query, const char *host_port);
void resolver_cancel(struct io *io, struct io_query *query);

#endif

/*
 * How a client proves its identity, and which servers it trusts: TLS, and the user and password for
 * the login. A client for a single server shares this with the client that made it.
 */
#ifndef CLIENT_ACCESS_H
#define CLIENT_ACCESS_H

#include "kvapp/client.h"

#include <stddef.h>

struct io;
struct io_tls;

struct access {
    unsigned references;
    struct io_tls *tls; /* NULL: plain connections */
    char *user;         /* "": the user that the server chooses */
    char *password;
};

/* Whether there are options for TLS or the login. */
bool access_is_wanted(const struct kvapp_client_options *options);

/* Reads the TLS files. Returns 0, or KV_ERR_IO with a message in `reason`. `io` must outlive the
 * result. */
int access_new(struct io *io, const struct kvapp_client_options *options, char *reason,
               size_t reason_size, struct access **ret_access);
struct access *access_ref(struct access *access);
void access_unref(struct access *access); /* may be NULL */

#endif

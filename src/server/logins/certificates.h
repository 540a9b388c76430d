/*
 * The certificates that clients show. This server refuses those that are no longer trusted, and
 * notes the others:
 *
 *   - The first use of a user's certificate is logged, so that `revoke user` knows all its keys.
 *   - A certificate that is due for renewal is reported while it is in use, even if its user
 *     already has a newer one.
 */
#ifndef SERVER_LOGINS_CERTIFICATES_H
#define SERVER_LOGINS_CERTIFICATES_H

#include "base/key_hash.h"
#include "cluster/requests/request.h"
#include "io/tls.h"

struct client_connection;
struct front;

enum { SEEN_CERTIFICATES_MAX = 16 };

struct seen_certificate {
    char user[IO_TLS_PEER_SIZE];
    struct io_tls_identity identity;
    uint64_t seen_ms; /* wall clock */
};

struct seen_certificates {
    struct seen_certificate at[SEEN_CERTIFICATES_MAX];
    size_t count;
};

struct client_certificates {
    struct seen_certificates unlogged;
    struct seen_certificates due;
    struct caller caller;
    bool is_logging;    /* the first of `unlogged` */
    uint64_t log_ms;    /* when to log the next one */
    uint64_t review_ms; /* when to note the certificates of all connections again */
};

void certificates_init(struct front *front);
void certificates_done(struct front *front);

/* For a new connection. Returns why its certificate is refused, or NULL. */
const char *certificates_admit(struct client_connection *connection);

/* Closes the connections whose certificates are no longer trusted. */
void certificates_recheck(struct front *front);

/* Call it several times a second, while the server has a state. */
void certificates_step(struct front *front);

/* Writes which users must renew their certificates, or "". Only the leader reports those that are
 * not in use here. */
void certificates_explain_due(struct front *front, char *text, size_t size);

#endif

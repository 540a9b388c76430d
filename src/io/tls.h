/*
 * TLS 1.2 and 1.3 for streams. TLS is transparent to the owner of a stream, which continues to use
 * io_receive_start, io_send_start and io_stream_close, and sees only plaintext.
 *
 * If TLS fails, sends and receives of the stream fail with IO_ERR_TLS, and io_tls_error returns the
 * cause. The owner then closes the stream as after any other error.
 */
#ifndef IO_TLS_H
#define IO_TLS_H

#include "base/key_hash.h"
#include "io/io.h"

/* A certificate with its key, and the CAs that this side trusts. Shared by many streams. */
struct io_tls;

/* The files are in PEM or DER format. */
struct io_tls_options {
    const char *certificate; /* with its CA chain; NULL: this side has none */
    const char *key;         /* without a password; NULL: it is in the file of the certificate */
    const char *authorities; /* the trusted CAs, whose root may be missing; NULL: the system's */
    const char *host; /* the host name of a server, for which its certificate must be valid; NULL: a
                         client */
};

/*
 * Reads the files. Returns 0, or KV_ERR_IO with a line in `reason` that names the file and the
 * cause. `io` provides the time for all validity checks and must outlive the result.
 */
int io_tls_new(struct io *io, const struct io_tls_options *options, char *reason,
               size_t reason_size, struct io_tls **ret_tls);

/* Reasons why peers would reject a certificate. */
enum io_tls_flaw {
    IO_TLS_OTHER_NAME = 1 << 0, /* It is not valid for options.host. */
    IO_TLS_UNTRUSTED = 1 << 1,  /* No CA that this side trusts has signed it for this purpose. */
    IO_TLS_NOT_NOW = 1 << 2,    /* It, or a CA in its chain, has expired or is not valid yet. */
};

/* Returns the flaws that this side's certificate has now, as a set of bits. `text` receives a
 * description of the worst flaw and its fix, or "". */
unsigned io_tls_flaws(const struct io_tls *tls, char *text, size_t size);

/* Whether this side's certificate is valid for this host name or IP address. */
bool io_tls_has_name(const struct io_tls *tls, const char *name);
/* Appends the host names and IP addresses in this side's certificate, which must exist, in lower
 * case. Each is terminated by a NUL. */
void io_tls_list_names(const struct io_tls *tls, struct buf *out);
/* Appends the name and key fingerprint of each CA in options.authorities, which must be set. Each
 * is terminated by a NUL. A CA is omitted if the file also has its issuer. */
void io_tls_list_authorities(const struct io_tls *tls, struct buf *out);

/* The other servers of a cluster, which keep using their own TLS files. */
struct io_tls_members {
    const struct io_stream *streams[MEMBERS_MAX]; /* this server's outgoing TLS connections */
    size_t count;
    size_t refused; /* Output: the stream whose peer the new CAs would lock out; `count`: none. */
    bool lack_authority; /* Output: the members may not trust the new certificate's CA yet. */
};

/*
 * Checks whether `next` may replace `present`. It is rejected if its certificate has a flaw that
 * the present one does not have. `members` is NULL for a standalone server. Otherwise the members
 * are assumed to trust the same CAs as `present`, so one of these CAs must have signed the new
 * certificate, and `next` must trust the members' certificates. Returns 0, or KV_ERR_IO with a line
 * in `reason`.
 */
int io_tls_check_next(const struct io_tls *present, const struct io_tls *next,
                      struct io_tls_members *members, char *reason, size_t reason_size);

/* Reloads the files, for streams that start from now on. If io_tls_new or io_tls_check_next fails,
 * the old contents stay in use. The exception is `members->lack_authority`: then the new CAs are
 * trusted immediately, because another server's certificate may need them. */
int io_tls_reload(struct io_tls *tls, struct io_tls_members *members, char *reason,
                  size_t reason_size);
/* Returns true if the files have changed since they were last read, but not since the previous call
 * of this function. So a certificate and a key that are replaced one after the other are read
 * together. Call it every few seconds. */
bool io_tls_has_changed(struct io_tls *tls);

/* Returns the time, in milliseconds since 1970, at which the certificate or a CA in its chain
 * expires; UINT64_MAX: there is no certificate. */
uint64_t io_tls_expires_ms(const struct io_tls *tls);
/* Whether the certificate, or a CA in its chain, is in both the last quarter and the last 30 days
 * of its lifetime. If so, also returns its expiry time, and the name of that CA or "". The name is
 * valid until the next reload. */
bool io_tls_is_old(const struct io_tls *tls, uint64_t *ret_expires_ms, const char **ret_authority);
/* Makes io_tls_connect offer "h2" by ALPN, as gRPC servers require, until io_tls_reload. */
void io_tls_offer_http2(struct io_tls *tls);
/* Makes io_tls_connect accept any certificate, until io_tls_reload. Only for a connection to this
 * machine that carries no secrets. */
void io_tls_skip_verification(struct io_tls *tls);
/* Existing streams remain usable. `tls` may be NULL. */
void io_tls_free(struct io_tls *tls);

/* Which certificate the connecting side must present. */
enum io_tls_clients {
    IO_TLS_CLIENTS_IGNORED,  /* none; a certificate is ignored */
    IO_TLS_CLIENTS_OPTIONAL, /* none, or a valid one */
    IO_TLS_CLIENTS_REQUIRED, /* a valid one */
    IO_TLS_CLIENTS_SERVERS,  /* a valid server certificate; client ones are refused */
};

enum { IO_TLS_FIRST_BYTE = 0x16 }; /* A TLS client begins with this byte. */

/*
 * The two functions below start TLS on a connected stream without a send in flight. Sends can start
 * immediately; they wait for the handshake. After the call the owner calls io_receive_start, even
 * if the stream was receiving before. The handshake has no time limit: the owner sets one
 * (io_timer).
 */

/* Starts TLS as the server. `received` is what the client has sent so far. ALPN selects the first
 * of `protocols` that the other side offers, or none. That list ends with NULL, must outlive the
 * stream, and may be NULL. */
void io_tls_accept(struct io *io, struct io_stream *stream, const struct io_tls *tls,
                   enum io_tls_clients clients, const char *const *protocols,
                   struct slice received);
/* Starts TLS as the client. `name` is the host name or IP address for which the other side's
 * certificate must be valid; NULL: any. */
void io_tls_connect(struct io *io, struct io_stream *stream, const struct io_tls *tls,
                    const char *name);

/*
 * Key pinning, for a machine whose certificate or CAs are outdated. If the server passes these
 * `protocols` and the client uses this function, the handshake also succeeds with a certificate
 * that cannot be verified. Both owners must then recognize the other side by io_tls_peer_key.
 */
extern const char *const io_tls_pinning[];
void io_tls_connect_pinning(struct io *io, struct io_stream *stream, const struct io_tls *tls,
                            const char *name);

/* Returns true if io_tls_accept or io_tls_connect was called. */
bool io_tls_is_on(const struct io_stream *stream);
/* Returns true when the handshake has succeeded. For a stream of a network thread, the results of
 * this function and those below are updated with its next `on_done`. */
bool io_tls_is_ready(const struct io_stream *stream);
/* Returns why TLS failed, as a sentence that names the cause; "" if it did not fail. Valid until
 * the stream is closed. */
const char *io_tls_error(const struct io_stream *stream);
enum { IO_TLS_PEER_SIZE = 128 };
/* Returns the common name in the other side's certificate if that was verified; otherwise "". */
const char *io_tls_peer(const struct io_stream *stream);
/* Returns true if the other side's certificate was verified and is valid for this host name or IP
 * address. */
bool io_tls_peer_has_name(const struct io_stream *stream, const char *name);

struct io_tls_identity {
    struct key_hash key;
    uint64_t expires_ms; /* since 1970 */
    uint64_t renew_ms;   /* from when on io_tls_is_old would report the certificate */
};

/* Describes the other side's certificate if that was verified; otherwise returns NULL. */
const struct io_tls_identity *io_tls_peer_identity(const struct io_stream *stream);
/* Returns the key that the other side has proved to have, even if its certificate is not verified.
 */
struct key_hash io_tls_peer_key(const struct io_stream *stream);
/* Returns the key of this side's certificate, which must exist. */
struct key_hash io_tls_own_key(const struct io_tls *tls);
/* Whether `tls` still has a CA of the chain with which the other side was verified. */
bool io_tls_still_trusts(const struct io_tls *tls, const struct io_stream *stream);

#endif

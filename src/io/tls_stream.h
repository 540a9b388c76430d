/*
 * TLS between the owner of a stream and the backend. tls_stream_start replaces the functions of the
 * stream with those of TLS, which wrap the original ones.
 */
#ifndef IO_TLS_STREAM_H
#define IO_TLS_STREAM_H

#include "io/tls.h"

#include <openssl/types.h>
#include <openssl/x509.h>

struct tls_stream;

enum { TLS_ERROR_SIZE = 400 };

enum { TLS_CHAIN_KEYS_MAX = 3 };

/* The TLS state that the owner of a stream can query (tls_facts.c). */
struct tls_facts {
    bool is_ready;     /* the handshake has succeeded */
    bool is_verified;  /* the other side has shown a valid certificate */
    X509 *certificate; /* of the other side; NULL: none. It and `chain` belong to the session. */
    STACK_OF(X509) * chain;
    char error[TLS_ERROR_SIZE];
    char peer[IO_TLS_PEER_SIZE]; /* the common name in `certificate` */
    struct io_tls_identity identity;
    /* The last keys of the verified chain, which ends with a trusted CA. */
    struct key_hash chain_keys[TLS_CHAIN_KEYS_MAX];
    size_t chain_key_count;
};

/* Starts TLS on a backend stream. io_tls_accept or io_tls_connect has prepared `tls`. */
void tls_stream_start(struct tls_stream *tls, struct io *io, struct io_stream *stream,
                      struct slice received);
/* Reports that the underlying stream ended with this result before tls_stream_start. */
void tls_stream_end_below(struct tls_stream *tls, int64_t result);
/* Frees a tls_stream that was never started. */
void tls_stream_free(struct tls_stream *tls);

/* For io_send_before_crash: encrypts the bytes, and returns everything that the backend has not
 * been given yet. */
struct slice tls_encrypt_now(struct tls_stream *tls, struct slice bytes);
/* The caller has sent the first `size` of those bytes itself. */
void tls_note_sent(struct tls_stream *tls, size_t size);

/* ---- internal to tls*.c ---- */

/* After the handshake: fills in what the other side's certificate says. */
void tls_facts_read_peer(struct tls_facts *facts, const SSL *session);

/* Writes the cause of a failed handshake to `text`, unless the check of the certificate has already
 * written a better one. Empties OpenSSL's queue of errors. */
void tls_explain_failure(const SSL *session, uint64_t now_ms, char text[TLS_ERROR_SIZE]);

/* Empties the error queue, as SSL_get_error requires. Unlike ERR_clear_error, it is cheap if the
 * queue is already empty. */
void tls_clear_errors(void);
/* Writes why the other side's certificate was refused. `name` is the expected host name, or "". */
void tls_explain_refusal(X509_STORE_CTX *check, const char *name, char text[TLS_ERROR_SIZE]);

/* Returns the other side's certificate, and in *ret_chain the chain that came with it; NULL: none.
 * Both belong to the stream. */
X509 *tls_stream_certificate(const struct io_stream *stream, STACK_OF(X509) * *ret_chain);

/* Returns the `protocols` of io_tls_accept. */
const char *const *tls_stream_protocols(const SSL *session);

/* Returns a new SSL with the settings of `tls`. */
SSL *tls_session_new(const struct io_tls *tls);
/* Returns the context of new streams, which is valid until the files are read again. */
SSL_CTX *tls_context(const struct io_tls *tls);

#endif

/*
 * Checks this side's certificate as other servers will check it, so that a mistake in it is found
 * before they refuse it.
 */
#ifndef IO_TLS_CHECK_H
#define IO_TLS_CHECK_H

#include "io/tls.h"

#include <openssl/types.h>
#include <openssl/x509.h>

enum { TLS_NAME_SIZE = 80, TLS_MOMENT_SIZE = 32 };

/* The start or the end of the period in which a whole chain is valid. */
struct tls_limit {
    uint64_t ms;                   /* since 1970 */
    char authority[TLS_NAME_SIZE]; /* the CA that sets the limit; "": the certificate itself */
};

struct tls_verdict {
    unsigned flaws; /* enum io_tls_flaw, without IO_TLS_NOT_NOW: tls_verdict_flaws */
    int err;        /* OpenSSL's number for IO_TLS_UNTRUSTED */
    char subject[TLS_NAME_SIZE];
    char issuer[TLS_NAME_SIZE]; /* the untrusted issuer */
    struct tls_limit begins;    /* the latest notBefore in the chain, including the trusted CA */
    struct tls_limit ends;      /* the earliest notAfter in that chain */
    uint64_t old_ms;            /* when the first of these certificates is due for renewal */
    struct tls_limit old;       /* the expiry of that certificate */
};

/* Verifies a certificate against the CAs of `trusting`. `chain` has intermediate CAs, and may be
 * NULL. `host` is the name that the certificate must be valid for; "": any name; NULL: it is a
 * client certificate. */
void tls_judge(SSL_CTX *trusting, OSSL_LIB_CTX *library, X509 *certificate, STACK_OF(X509) * chain,
               const char *host, uint64_t now_ms, struct tls_verdict *ret_verdict);

/* Returns all flaws that the certificate has at a time. */
unsigned tls_verdict_flaws(const struct tls_verdict *verdict, uint64_t now_ms);

/* Describes the worst of `flaws` and its fix. */
void tls_verdict_explain(const struct tls_verdict *verdict, unsigned flaws,
                         const struct io_tls_options *options, uint64_t now_ms, char *text,
                         size_t size);

/* Whether the certificate is valid for this host name or IP address. */
bool tls_has_name(X509 *certificate, const char *name);
/* Whether one certificate is valid for a name of the other. Loopback names are ignored, since
 * `kvapp cert` writes them into every certificate. */
bool tls_share_name(X509 *one, X509 *other);

struct key_hash tls_key_of(const X509 *certificate);
struct io_tls_identity tls_identity_of(const X509 *certificate);

/* Writes "2026-03-01 08:30:00 UTC". */
void tls_write_moment(uint64_t ms, char text[TLS_MOMENT_SIZE]);
uint64_t tls_time_ms(const ASN1_TIME *time);
/* Writes the common name, without characters that could control a terminal. */
void tls_write_name(const X509_NAME *name, char text[TLS_NAME_SIZE]);

#endif

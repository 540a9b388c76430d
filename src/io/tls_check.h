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

/* One end of the time in which a whole chain is valid. */
struct tls_limit {
    uint64_t ms;                   /* since 1970 */
    char authority[TLS_NAME_SIZE]; /* the authority whose certificate sets the limit; "": the judged
                                      certificate does */
};

struct tls_verdict {
    unsigned flaws; /* enum io_tls_flaw, without IO_TLS_NOT_NOW: tls_verdict_flaws */
    int err;        /* OpenSSL's number for IO_TLS_UNTRUSTED */
    char subject[TLS_NAME_SIZE];
    char issuer[TLS_NAME_SIZE]; /* that is not trusted */
    struct tls_limit begins;    /* The latest beginning and the earliest end in the chain: the */
    struct tls_limit ends;      /* certificate, intermediate authorities, and the trusted one. */
    uint64_t old_ms;            /* when the first of these certificates is due for renewal */
    struct tls_limit old;       /* the end of that certificate */
};

/* Judges a certificate by the authorities of `trusting`. `chain` may have more authorities, and may
 * be NULL. `host` is what it must be valid for; "": any; NULL: it is not that of a server. */
void tls_judge(SSL_CTX *trusting, OSSL_LIB_CTX *library, X509 *certificate, STACK_OF(X509) * chain,
               const char *host, uint64_t now_ms, struct tls_verdict *ret_verdict);

/* Returns all flaws that the certificate has at a time. */
unsigned tls_verdict_flaws(const struct tls_verdict *verdict, uint64_t now_ms);

/* Writes the worst of `flaws`, with its cure. */
void tls_verdict_explain(const struct tls_verdict *verdict, unsigned flaws,
                         const struct io_tls_options *options, uint64_t now_ms, char *text,
                         size_t size);

/* Whether the certificate is valid for this host name or IP address. */
bool tls_has_name(X509 *certificate, const char *name);
/* Whether one certificate is valid for a name of the other. Names of the own machine do not count,
 * since `kvapp cert` writes them into each certificate. */
bool tls_share_name(X509 *one, X509 *other);

/* Writes "2026-03-01 08:30:00 UTC". */
void tls_write_moment(uint64_t ms, char text[TLS_MOMENT_SIZE]);
uint64_t tls_time_ms(const ASN1_TIME *time);
/* Writes the common name, without characters that could control a terminal. */
void tls_write_name(const X509_NAME *name, char text[TLS_NAME_SIZE]);

#endif

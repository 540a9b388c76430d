/*
 * Loads the certificate, the key and the trusted CAs into an OpenSSL SSL_CTX. A reload creates a
 * new SSL_CTX. Each stream keeps a reference to the SSL_CTX that it started with, so its
 * certificates do not change.
 *
 * There are no session tickets, for two reasons. Without them every handshake checks the
 * certificates, so an expired certificate cannot be used for a new connection. And a client that
 * only sends would never read a ticket; when it closes the connection, its kernel would send a
 * reset because of the unread bytes, and the last data that it sent could be lost.
 */
#include "io/tls.h"

#include "base/assert.h"
#include "base/memory.h"
#include "io/backend.h"
#include "io/tls_check.h"
#include "io/tls_files.h"
#include "io/tls_stream.h"
#include "kvapp/err.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { CERTIFICATE, KEY, AUTHORITIES, FILES };

/* What tells one version of a file from the next. */
struct stamp {
    ino_t inode;
    off_t size;
    struct timespec changed; /* also by chown and chmod, which may let the server read it */
};

struct io_tls {
    struct io *io;
    OSSL_LIB_CTX *library;
    SSL_CTX *context;
    struct tls_verdict verdict; /* on the certificate in `context` */
    char *files[FILES];         /* NULL: not set */
    char *host;                 /* of this server; NULL: a client */
    struct stamp read[FILES];
    struct stamp seen[FILES]; /* by the last io_tls_has_changed */
};

static void take_stamps(const struct io_tls *tls, struct stamp ret_stamps[FILES])
{
    memset(ret_stamps, 0, FILES * sizeof *ret_stamps);
    for (size_t i = 0; i < FILES; i++) {
        struct stat status;
        if (tls->files[i] != NULL && stat(tls->files[i], &status) == 0) {
            ret_stamps[i].inode = status.st_ino;
            ret_stamps[i].size = status.st_size;
            ret_stamps[i].changed = status.st_ctim;
        }
    }
}

/* ---- reading the files ---- */

/* ALPN. Clients of gRPC insist that the server selects h2. */
static int on_protocols_offered(SSL *session, const unsigned char **ret_name,
                                unsigned char *ret_size, const unsigned char *offer, unsigned size,
                                void *)
{
    for (const char *const *name = tls_stream_protocols(session); name != NULL && *name != NULL;
         name++) {
        for (struct reader names = reader_of(slice_of(offer, size));
             names.left > 0 && !names.failed;) {
            const struct slice offered = reader_bytes(&names, reader_u8(&names));
            if (slice_equal_string(offered, *name)) {
                *ret_name = offered.data;
                *ret_size = (unsigned char)offered.size;
                return SSL_TLSEXT_ERR_OK;
            }
        }
    }
    return SSL_TLSEXT_ERR_NOACK;
}

/* AES-128 comes first, as in browsers: both its records and its handshakes are faster. */
#define TLS_13_SUITES "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"

static bool use_rules(SSL_CTX *context)
{
    SSL_CTX_set_alpn_select_cb(context, on_protocols_offered, NULL);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET |
                                           SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE |
                                           SSL_OP_IGNORE_UNEXPECTED_EOF);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    return SSL_CTX_set_num_tickets(context, 0) == 1 &&
           SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
           SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1 &&
           SSL_CTX_set_ciphersuites(context, TLS_13_SUITES) == 1;
}

static bool refuse(const char *what, const char *path, const char *cause, char *reason, size_t size)
{
    (void)snprintf(reason, size, "cannot use the %s in %s: %s", what, tls_shown_path(path), cause);
    return false;
}

/* Puts a certificate, its key and the authorities above it into the context. */
static bool use_pair(const struct io_tls *tls, SSL_CTX *context, struct tls_file *file,
                     EVP_PKEY *key, char *reason, size_t size)
{
    const char *path = tls->files[CERTIFICATE];
    if (!tls_file_sort(file->certificates, key)) {
        char cause[256];
        (void)snprintf(cause, sizeof cause,
                       "it does not match the certificate in %s: use the key that was created with "
                       "that certificate",
                       tls_shown_path(path));
        return refuse("key", tls->files[KEY] != NULL ? tls->files[KEY] : path, cause, reason, size);
    }
    X509 *certificate = sk_X509_shift(file->certificates);
    const bool is_used =
        SSL_CTX_use_cert_and_key(context, certificate, key, file->certificates, 1) == 1;
    X509_free(certificate);
    const char *cause = ERR_reason_error_string(ERR_peek_error());
    return is_used ||
           refuse("certificate", path, cause == NULL ? "OpenSSL rejects it" : cause, reason, size);
}

static bool use_certificate(const struct io_tls *tls, SSL_CTX *context, char *reason, size_t size)
{
    const char *path = tls->files[CERTIFICATE];
    const char *key_path = tls->files[KEY];
    struct tls_file file = {0};
    struct tls_file key_file = {0};
    bool is_used = false;
    if (path == NULL) {
        return key_path == NULL ||
               refuse("key", key_path, "no certificate is configured for it", reason, size);
    }
    if (!tls_file_read(path, tls->library, &file) || sk_X509_num(file.certificates) == 0) {
        (void)refuse(
            "certificate", path,
            file.key != NULL
                ? "it contains only a key; check whether the certificate and key files are swapped"
                : file.cause,
            reason, size);
    } else if (key_path != NULL &&
               (!tls_file_read(key_path, tls->library, &key_file) || key_file.key == NULL)) {
        (void)refuse("key", key_path, key_file.cause, reason, size);
    } else if (key_path == NULL && file.key == NULL) {
        (void)snprintf(reason, size, "no key file is configured, and %s contains no key", path);
    } else {
        is_used =
            use_pair(tls, context, &file, key_path != NULL ? key_file.key : file.key, reason, size);
    }
    tls_file_done(&file);
    tls_file_done(&key_file);
    return is_used;
}

/* Whether the certificate is this side's own, in a file that also contains its key and its CA. */
static bool is_own_beside_issuer(const struct tls_file *file, X509 *certificate)
{
    bool has_issuer = false;
    for (int i = 0; i < sk_X509_num(file->certificates); i++) {
        X509 *other = sk_X509_value(file->certificates, i);
        has_issuer |= other != certificate && X509_check_issued(other, certificate) == X509_V_OK;
    }
    return has_issuer && file->key != NULL && X509_check_private_key(certificate, file->key) == 1;
}

static bool use_authorities(const struct io_tls *tls, SSL_CTX *context, char *reason, size_t size)
{
    const char *path = tls->files[AUTHORITIES];
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    /* Trust an authority in the file even if the file lacks the authority above it. */
    (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    if (path == NULL) {
        return SSL_CTX_set_default_verify_paths(context) == 1;
    }
    struct tls_file file;
    const bool is_read =
        tls_file_read(path, tls->library, &file) && sk_X509_num(file.certificates) > 0;
    for (int i = 0; i < sk_X509_num(file.certificates) && is_read; i++) {
        X509 *authority = sk_X509_value(file.certificates, i);
        if (is_own_beside_issuer(&file, authority)) {
            continue;
        }
        (void)X509_STORE_add_cert(store, authority);
        /* Tells clients which of their certificates fits. */
        (void)SSL_CTX_add_client_CA(context, authority);
    }
    if (!is_read) {
        (void)refuse("CA certificates", path,
                     file.key != NULL ? "it contains only a key; use the CA's certificate file"
                                      : file.cause,
                     reason, size);
    }
    tls_file_done(&file);
    return is_read;
}

/* ---- life ---- */

static struct io_tls_options options_of(const struct io_tls *tls)
{
    return (struct io_tls_options){.certificate = tls->files[CERTIFICATE],
                                   .key = tls->files[KEY],
                                   .authorities = tls->files[AUTHORITIES],
                                   .host = tls->host};
}

static void judge(const struct io_tls *tls, SSL_CTX *trusting, struct tls_verdict *ret_verdict)
{
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(tls->context, &chain);
    tls_judge(trusting, tls->library, SSL_CTX_get0_certificate(tls->context), chain, tls->host,
              io_wall_ms(tls->io), ret_verdict);
}

static int read_files(struct io_tls *tls, char *reason, size_t reason_size)
{
    ERR_clear_error();
    (void)snprintf(reason, reason_size, "OpenSSL cannot be initialized");
    tls->context = SSL_CTX_new_ex(tls->library, NULL, TLS_method());
    const bool is_read = tls->context != NULL && use_rules(tls->context) &&
                         use_certificate(tls, tls->context, reason, reason_size) &&
                         use_authorities(tls, tls->context, reason, reason_size);
    ERR_clear_error();
    if (!is_read) {
        return KV_ERR_IO;
    }
    if (tls->files[CERTIFICATE] != NULL) {
        judge(tls, tls->context, &tls->verdict);
    }
    if (reason_size > 0) { /* The client library's buffer is optional. */
        reason[0] = '\0';
    }
    return 0;
}

int io_tls_new(struct io *io, const struct io_tls_options *options, char *reason,
               size_t reason_size, struct io_tls **ret_tls)
{
    struct io_tls *tls = memory_new(1, sizeof *tls);
    const char *files[FILES] = {options->certificate, options->key, options->authorities};
    tls->io = io;
    tls->library = io->calls->tls_library == NULL ? NULL : io->calls->tls_library(io);
    tls->host = options->host == NULL ? NULL : memory_copy_string(options->host);
    for (size_t i = 0; i < FILES; i++) {
        tls->files[i] = files[i] == NULL ? NULL : memory_copy_string(files[i]);
    }
    take_stamps(tls, tls->read);
    memcpy(tls->seen, tls->read, sizeof tls->seen);
    const int err = read_files(tls, reason, reason_size);
    if (err != 0) {
        io_tls_free(tls);
        return err;
    }
    *ret_tls = tls;
    return 0;
}

void io_tls_free(struct io_tls *tls)
{
    if (tls != NULL) {
        SSL_CTX_free(tls->context);
        for (size_t i = 0; i < FILES; i++) {
            free(tls->files[i]);
        }
        free(tls->host);
        free(tls);
    }
}

/* ---- new files ---- */

unsigned io_tls_flaws(const struct io_tls *tls, char *text, size_t size)
{
    const struct io_tls_options options = options_of(tls);
    const uint64_t now_ms = io_wall_ms(tls->io);
    const unsigned flaws =
        tls->files[CERTIFICATE] == NULL ? 0 : tls_verdict_flaws(&tls->verdict, now_ms);
    tls_verdict_explain(&tls->verdict, flaws, &options, now_ms, text, size);
    return flaws;
}

bool io_tls_has_name(const struct io_tls *tls, const char *name)
{
    X509 *certificate = SSL_CTX_get0_certificate(tls->context);
    return certificate != NULL && tls_has_name(certificate, name);
}

/* Finds a member that `present` accepts and `next` does not. */
static int check_members(const struct io_tls *present, const struct io_tls *next,
                         struct io_tls_members *members, char *reason, size_t reason_size)
{
    const uint64_t now_ms = io_wall_ms(next->io);
    for (size_t i = 0; i < members->count; i++) {
        STACK_OF(X509) * chain;
        struct tls_verdict before;
        struct tls_verdict after;
        X509 *certificate = tls_stream_certificate(members->streams[i], &chain);
        if (certificate == NULL) {
            continue;
        }
        tls_judge(present->context, next->library, certificate, chain, "", now_ms, &before);
        tls_judge(next->context, next->library, certificate, chain, "", now_ms, &after);
        if ((after.flaws & ~before.flaws & IO_TLS_UNTRUSTED) != 0) {
            members->refused = i;
            (void)snprintf(reason, reason_size,
                           "another server has a certificate (%s) from a CA (%s) that is no longer "
                           "in %s, and would be locked out: give it a new certificate first",
                           after.subject, after.issuer,
                           next->files[AUTHORITIES] == NULL ? "the system's trust store"
                                                            : next->files[AUTHORITIES]);
            return KV_ERR_IO;
        }
    }
    return 0;
}

int io_tls_check_next(const struct io_tls *present, const struct io_tls *next,
                      struct io_tls_members *members, char *reason, size_t reason_size)
{
    if (members != NULL) {
        members->refused = members->count;
        members->lack_authority = false;
    }
    const struct io_tls_options options = options_of(next);
    const uint64_t now_ms = io_wall_ms(next->io);
    const unsigned old_flaws = tls_verdict_flaws(&present->verdict, now_ms);
    const unsigned flaws = tls_verdict_flaws(&next->verdict, now_ms);
    unsigned new_flaws = flaws & ~old_flaws;
    reason[0] = '\0';
    if ((old_flaws & ~flaws & IO_TLS_NOT_NOW) != 0) {
        return 0; /* No peer accepts the present certificate, so any other one is better. */
    }
    if (new_flaws == 0 && (flaws & IO_TLS_OTHER_NAME) != 0 &&
        !tls_share_name(SSL_CTX_get0_certificate(present->context),
                        SSL_CTX_get0_certificate(next->context))) {
        new_flaws = IO_TLS_OTHER_NAME;
    }
    if (new_flaws != 0) {
        tls_verdict_explain(&next->verdict, new_flaws, &options, now_ms, reason, reason_size);
        return KV_ERR_IO;
    }
    if (members == NULL) {
        return 0;
    }
    struct tls_verdict of_members;
    judge(next, present->context, &of_members);
    members->lack_authority = (of_members.flaws & ~old_flaws & IO_TLS_UNTRUSTED) != 0;
    if (members->lack_authority) {
        (void)snprintf(reason, reason_size,
                       "the certificate in %s (%s) is signed by a CA (%s) that the other servers "
                       "may not trust yet: on all servers, put both the old and the new CA in the "
                       "--tls-ca file, and then send each server SIGHUP",
                       options.certificate, of_members.subject, of_members.issuer);
        return KV_ERR_IO;
    }
    return check_members(present, next, members, reason, reason_size);
}

/* Makes a context with the present certificate and the authorities of `next`. */
static SSL_CTX *combine(const struct io_tls *present, const struct io_tls *next)
{
    SSL_CTX *context = SSL_CTX_new_ex(present->library, NULL, TLS_method());
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(present->context, &chain);
    if (context == NULL || !use_rules(context) ||
        SSL_CTX_use_cert_and_key(context, SSL_CTX_get0_certificate(present->context),
                                 SSL_CTX_get0_privatekey(present->context), chain, 1) != 1) {
        SSL_CTX_free(context);
        return NULL;
    }
    SSL_CTX_set1_cert_store(context, SSL_CTX_get_cert_store(next->context));
    SSL_CTX_set_client_CA_list(context, SSL_dup_CA_list(SSL_CTX_get_client_CA_list(next->context)));
    return context;
}

/* Uses the authorities of `next` with the present certificate, unless a member or client could then
 * no longer connect. */
static void take_authorities(struct io_tls *tls, const struct io_tls *next,
                             struct io_tls_members *members)
{
    char reason[TLS_ERROR_SIZE];
    struct io_tls both = *tls;
    both.context = combine(tls, next);
    if (both.context == NULL) {
        return;
    }
    judge(&both, both.context, &both.verdict);
    const bool is_good = (both.verdict.flaws & ~tls->verdict.flaws) == 0 &&
                         check_members(tls, &both, members, reason, sizeof reason) == 0;
    SSL_CTX_free(is_good ? tls->context : both.context);
    if (is_good) {
        tls->context = both.context;
        tls->verdict = both.verdict;
    }
}

/* A pipe cannot be read again, and would block the server. */
static const char *find_pipe(const struct io_tls *tls)
{
    for (size_t i = 0; i < FILES; i++) {
        struct stat status;
        if (tls->files[i] != NULL && stat(tls->files[i], &status) == 0 &&
            S_ISFIFO(status.st_mode)) {
            return tls->files[i];
        }
    }
    return NULL;
}

int io_tls_reload(struct io_tls *tls, struct io_tls_members *members, char *reason,
                  size_t reason_size)
{
    if (members != NULL) {
        members->refused = members->count;
        members->lack_authority = false;
    }
    const struct io_tls_options options = options_of(tls);
    const char *pipe = find_pipe(tls);
    struct io_tls *next = NULL;
    take_stamps(tls, tls->read);
    memcpy(tls->seen, tls->read, sizeof tls->seen);
    if (pipe != NULL) {
        (void)snprintf(reason, reason_size, "%s is a pipe and cannot be read again", pipe);
        return KV_ERR_IO;
    }
    int err = io_tls_new(tls->io, &options, reason, reason_size, &next);
    if (err == 0) {
        err = io_tls_check_next(tls, next, members, reason, reason_size);
    }
    if (err == 0) {
        SSL_CTX *former = tls->context;
        tls->context = next->context;
        tls->verdict = next->verdict;
        next->context = former;
    } else if (members != NULL && members->lack_authority) {
        take_authorities(tls, next, members);
    }
    io_tls_free(next);
    return err;
}

bool io_tls_has_changed(struct io_tls *tls)
{
    struct stamp now[FILES];
    take_stamps(tls, now);
    const bool is_quiet = memcmp(now, tls->seen, sizeof now) == 0;
    memcpy(tls->seen, now, sizeof now);
    return is_quiet && memcmp(now, tls->read, sizeof now) != 0;
}

uint64_t io_tls_expires_ms(const struct io_tls *tls)
{
    return tls->files[CERTIFICATE] == NULL ? UINT64_MAX : tls->verdict.ends.ms;
}

bool io_tls_is_old(const struct io_tls *tls, uint64_t *ret_expires_ms, const char **ret_authority)
{
    if (tls->files[CERTIFICATE] == NULL || io_wall_ms(tls->io) < tls->verdict.old_ms) {
        return false;
    }
    *ret_expires_ms = tls->verdict.old.ms;
    *ret_authority = tls->verdict.old.authority;
    return true;
}

SSL_CTX *tls_context(const struct io_tls *tls)
{
    return tls->context;
}

SSL *tls_session_new(const struct io_tls *tls)
{
    SSL *session = SSL_new(tls->context);
    CHECK(session != NULL);
    X509_VERIFY_PARAM_set_time(SSL_get0_param(session), (time_t)(io_wall_ms(tls->io) / 1000));
    return session;
}

void io_tls_offer_http2(struct io_tls *tls)
{
    const int err = SSL_CTX_set_alpn_protos(tls->context, (const uint8_t *)"\2h2", 3);
    CHECK(err == 0);
}

static int accept_any_certificate(X509_STORE_CTX *, void *)
{
    return 1;
}

void io_tls_skip_verification(struct io_tls *tls)
{
    SSL_CTX_set_cert_verify_callback(tls->context, accept_any_certificate, NULL);
}

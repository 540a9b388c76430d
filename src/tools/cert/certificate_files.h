/*
 * A directory with a CA and the certificates that it has signed. Each certificate is in NAME.pem,
 * and its key in NAME-key.pem, which only the owner can read. Files are replaced by renaming, and a
 * renewed certificate keeps its key, so a server always reads a matching pair.
 */
#ifndef TOOLS_CERT_CERTIFICATE_FILES_H
#define TOOLS_CERT_CERTIFICATE_FILES_H

#include "base/bytes.h"
#include "tools/cert/certificate.h"

#include <stddef.h>

enum {
    CERTIFICATE_PATH_SIZE = 512,
    CERTIFICATE_DATE_SIZE = 16,
    CERTIFICATE_RENEW_DAYS = 60, /* Certificates that expire within this time are renewed. */
};

enum certificate_change { CERTIFICATE_KEPT, CERTIFICATE_MADE, CERTIFICATE_RENEWED };

struct certificate_directory {
    const char *path;
    struct certificate_issuer authority;
    char error[1024];  /* for the user, after a call that failed */
    struct buf issued; /* the NAME of each certificate that this run has signed, with a zero byte */
};

/* One certificate with its key, as it is in the directory now. */
struct certificate_pair {
    enum certificate_change change; /* of the certificate */
    enum certificate_change key_change;
    char certificate[CERTIFICATE_PATH_SIZE];
    char key[CERTIFICATE_PATH_SIZE];
    char end[CERTIFICATE_DATE_SIZE]; /* such as 2027-12-31 */
};

/* Creates the directory and its CA, unless they exist. Returns 0 or a KV_ERR_*. Call
 * certificate_directory_done in both cases. */
int certificate_directory_open(struct certificate_directory *directory, const char *path,
                               struct certificate_pair *ret_authority);
void certificate_directory_done(struct certificate_directory *directory);

/* Whether a certificate needs renewal: it expires soon, or lacks one of the names. */
bool certificate_is_due(const X509 *certificate, const GENERAL_NAMES *names);

/* Creates the pair with this name unless it exists, and renews a certificate that expires soon or
 * lacks a name. Fails if the existing files do not match. Returns 0 or a KV_ERR_*. */
int certificate_directory_add(struct certificate_directory *directory, const char *name,
                              const struct certificate_request *request,
                              struct certificate_pair *ret_pair);

/* Deletes the pair with this name, if it exists. Returns 0 or a KV_ERR_*. */
int certificate_directory_remove(struct certificate_directory *directory, const char *name);

/* Rewrites ca.pem with the directory's own CA, followed by `others` in PEM format. Returns 0 or a
 * KV_ERR_*. */
int certificate_directory_trust(struct certificate_directory *directory, struct slice others);

/* Reads the certificate NAME.pem. *ret_certificate is NULL if the file does not exist; otherwise
 * the caller frees it. Returns 0 or a KV_ERR_*. */
int certificate_directory_read(struct certificate_directory *directory, const char *name,
                               X509 **ret_certificate);

typedef void (*certificate_name_fn)(void *context, const char *name);

/* Calls `each` with the NAME of every server-*.pem and client-*.pem, in alphabetical order. */
void certificate_directory_each(const struct certificate_directory *directory,
                                certificate_name_fn each, void *context);

/* Appends the certificates of ca.pem, in PEM format. Returns 0 or a KV_ERR_*. */
int certificate_directory_put_authorities(struct certificate_directory *directory, struct buf *out);

/* Appends the certificates of ca.pem, then the pair's certificate and key, in PEM format. Returns 0
 * or a KV_ERR_*. */
int certificate_directory_bundle(struct certificate_directory *directory,
                                 const struct certificate_pair *pair, struct buf *out);

#endif

/* Finds the certificates in a PEM text, which may be a configuration file that embeds them. */
#ifndef TOOLS_CERT_PEM_KEYS_H
#define TOOLS_CERT_PEM_KEYS_H

#include "base/bytes.h"
#include "io/tls.h"
#include <openssl/x509v3.h>

enum pem_kind { PEM_AUTHORITIES, PEM_HOLDERS /* servers and users */ };

/* Appends a file to `out`. Returns false, with errno set, if it cannot be read or is too large. */
bool pem_read_file(const char *path, struct buf *out);

/* Adds the keys of the certificates of that kind to a set (base/key_hash.h). Also accepts one
 * certificate in DER format. */
void pem_add_keys(struct slice text, enum pem_kind kind, struct buf *set);

/* Describes the first certificate that is no CA's. Returns false if there is none. */
bool pem_find_identity(struct slice text, struct io_tls_identity *ret_identity);

/* Appends the certificates of that kind, in PEM format. */
void pem_put_certificates(struct slice text, enum pem_kind kind, struct buf *out);

/* Appends the first private key, in PEM format. */
void pem_put_key(struct slice text, struct buf *out);

/* Returns the first certificate that is no CA's, if one of the `authorities` has signed it, even if
 * it has expired. CAs with a key in the set `revoked` do not count. The caller frees the result. */
X509 *pem_find_signed(struct slice text, struct slice authorities, struct slice revoked);

/* Appends the contents of a memory BIO, and frees it. */
void pem_take_output(BIO *output, struct buf *out);

/* Returns the names that --names has added to a server's certificate. The caller frees them. */
GENERAL_NAMES *pem_more_names(struct slice text);
/* Appends the same names, separated by commas. */
void pem_put_more_names(struct slice text, struct buf *out);

#endif

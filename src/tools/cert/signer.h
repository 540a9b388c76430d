/*
 * Issues and renews the certificates of servers and users in a directory (certificate_files.h).
 * Functions return 0, or a KV_ERR_* with a message in directory.error.
 */
#ifndef TOOLS_CERT_SIGNER_H
#define TOOLS_CERT_SIGNER_H

#include "base/limits.h"
#include "tools/cert/certificate_files.h"

struct signer {
    struct certificate_directory directory;
    struct certificate_pair authority;
    uint32_t days;
    GENERAL_NAMES *more_names;   /* from --names, for every server */
    GENERAL_NAMES *shared_names; /* names that most servers have, such as a load balancer's */
};

/* Parses --names, which may be NULL. Call signer_done also after an error. */
int signer_init(struct signer *signer, uint32_t days, const char *names);

/* Creates the directory and the CA, unless they exist. The path is borrowed. */
int signer_open(struct signer *signer, const char *path);

void signer_done(struct signer *signer);

/* Whether the host or user name is valid in a certificate. It also becomes part of a file name. */
bool signer_accepts_host(const char *host);
bool signer_accepts_user(struct slice user);

enum { SIGNER_NAME_SIZE = ADDRESS_SIZE_MAX + 16 };

/* Write the NAME of a host's or a user's files, NAME.pem and NAME-key.pem. */
void signer_name_server(const char *host, char ret_name[SIGNER_NAME_SIZE]);
void signer_name_client(const char *user, char ret_name[SIGNER_NAME_SIZE]);

/* Issues a host's certificate, or renews it if necessary. A new one also gets the shared names. */
int signer_add_server(struct signer *signer, const char *host, struct certificate_pair *ret_pair);

/* Appends the CAs, and a certificate and a new key for a machine. The directory keeps neither. The
 * certificate also gets the additional names of the one in the PEM text `model`. */
int signer_put_machine(struct signer *signer, const char *host, struct slice model,
                       struct buf *out);

/* Appends a new certificate for the key and the names of a machine's, if that expires soon, lacks
 * one of --names, or is from another CA. */
int signer_renew_machine(struct signer *signer, const char *host, X509 *old, struct buf *out);

/* Issues a user's certificate, or renews it if necessary. */
int signer_add_client(struct signer *signer, const char *user, struct certificate_pair *ret_pair);

/* Whether ca.pem contains one of the certificates in this PEM text. */
bool signer_shares_authority(const struct signer *signer, struct slice text);

/* Appends the shared names as a comma-separated list, for messages. */
void signer_write_shared_names(const struct signer *signer, struct buf *out);

/* Receives a renewed certificate with its host or user. `pair` is NULL after an error. */
typedef void (*signer_renewed_fn)(void *context, const struct certificate_pair *pair,
                                  const char *subject);

/* Renews every certificate in the directory that expires soon. With `adds_names`, also every server
 * certificate that lacks one of --names. Continues after errors, and returns their number. */
size_t signer_renew_all(struct signer *signer, bool adds_names, signer_renewed_fn renewed,
                        void *context);

#endif

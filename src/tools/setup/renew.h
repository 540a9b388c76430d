/*
 * `kvapp cert --renew`: renews the certificates of a directory, and says what remains to be done.
 *
 * In the directory of `kvapp init`, it also updates the administrator's file, and gives the cluster
 * the CAs and new certificates for its machines' recorded keys. It signs only what one of those CAs
 * has signed before, so nobody can get a certificate by changing the description.
 */
#ifndef TOOLS_SETUP_RENEW_H
#define TOOLS_SETUP_RENEW_H

#include "config/options.h"
#include "tools/cert/signer.h"

/* Returns the program's exit status. */
int renew_main(const struct options *options);

struct renewed {
    size_t count;
    size_t error_count;
};

/* Runs signer_renew_all, and prints each renewal and each error. */
struct renewed renew_certificates(struct signer *signer, bool adds_names);

/* Print the closing message: the first if certificates were renewed, the second if none were. */
void renew_print_copy_step(void);
void renew_print_nothing(void);

#endif

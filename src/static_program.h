/* Setup for the statically linked binary that `./dev static` builds. It runs on any Linux, so it
 * must not depend on the host's NSS modules or OpenSSL configuration. */
#ifndef STATIC_PROGRAM_H
#define STATIC_PROGRAM_H

/* Call this first. It configures the C library's name lookup, disables openssl.cnf, and locates the
 * system's CA bundle. */
void static_program_begin(void);

#endif

/*
 * The programs that `user add --example` prints. For a cluster from `kvapp init`, they are those of
 * docs/REDIS-CLIENTS.md, which test/e2e/test_examples.py checks.
 */
#ifndef TOOLS_SHELL_EXAMPLE_PROGRAM_H
#define TOOLS_SHELL_EXAMPLE_PROGRAM_H

#include "base/address_list.h"
#include "base/bytes.h"

/* In the order of the choices of --example. */
enum example_language { EXAMPLE_PYTHON, EXAMPLE_NODE, EXAMPLE_GO, EXAMPLE_JAVA };

/* The password is not here, because a program reads it from REDIS_PASSWORD. */
struct example_login {
    const char *user;
    const struct address_list *servers; /* with their client ports */
    bool has_shards;
    bool has_tls;
    const char *authority;   /* a path; "": the system's CAs */
    const char *certificate; /* a path; "": none */
    const char *key;
};

void example_program_put(enum example_language language, const struct example_login *login,
                         struct buf *out);

/* Returns a sentence on how to install the library and run the program. */
const char *example_program_usage(enum example_language language);

#endif

/* The subcommand `kvapp cert`: makes the certificates of a cluster and its clients. */
#ifndef TOOLS_CERT_CERT_H
#define TOOLS_CERT_CERT_H

#include "config/options.h"

/* Returns the program's exit status. */
int cert_main(const struct options *options);

#endif

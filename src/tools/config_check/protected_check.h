/* The part of `kvapp config check` that predicts whether protected mode will deny clients. */
#ifndef TOOLS_CONFIG_CHECK_PROTECTED_CHECK_H
#define TOOLS_CONFIG_CHECK_PROTECTED_CHECK_H

#include <stddef.h>

struct io;
struct kvapp_node_options;
struct options;

/* Prints its findings on standard error, and returns the number of errors. */
size_t protected_check(struct io *io, const struct options *options,
                       const struct kvapp_node_options *node);

#endif

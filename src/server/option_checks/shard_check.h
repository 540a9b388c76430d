/* Validates a configuration file with [shard N] sections. In `options`, no section is selected. */
#ifndef SERVER_OPTION_CHECKS_SHARD_CHECK_H
#define SERVER_OPTION_CHECKS_SHARD_CHECK_H

#include "config/options.h"

/* Returns false with a message if two of the servers would use the same port or data directory. */
bool shard_check_conflicts(const struct options *options, char *error, size_t error_size);

/* Runs server_check_first for each section, and then shard_check_conflicts. */
bool shard_check_all(const struct options *options, char *error, size_t error_size);

#endif

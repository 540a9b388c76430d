/* Writes changed options into the configuration file. */
#ifndef TOOLS_CONFIG_CONFIG_SAVE_H
#define TOOLS_CONFIG_CONFIG_SAVE_H

#include "config/config_file.h"

/*
 * Changes the values of some options in a configuration file and leaves the rest of it. The new
 * file replaces the old one in one step, and keeps its owner and permissions. A symbolic link
 * stays, and the file to which it leads is replaced. Returns 0, or KV_ERR_INVALID or KV_ERR_IO with
 * a sentence in `error`.
 */
int config_save(const char *path, const struct config_change *changes, size_t count, char *error,
                size_t error_size);

/* Replaces the whole file in the same way, or creates it for its owner only. */
int config_save_text(const char *path, struct slice text, char *error, size_t error_size);

#endif

/* Writes changed options into the configuration file. */
#ifndef CONFIG_PROGRAM_CONFIG_SAVE_H
#define CONFIG_PROGRAM_CONFIG_SAVE_H

#include "config/config_file.h"

/*
 * Changes the values of some options in a configuration file, and preserves the rest. The file is
 * replaced atomically, and keeps its owner and permissions. If `path` is a symbolic link, its
 * target is replaced. Returns 0, or KV_ERR_INVALID or KV_ERR_IO with a message in `error`.
 */
int config_save(const char *path, const struct config_change *changes, size_t count, char *error,
                size_t error_size);

/* The same for the section of a shard, or CONFIG_COMMON. The servers that share a file take turns,
 * so that none overwrites another's changes. */
int config_save_section(const char *path, unsigned shard, const struct config_change *changes,
                        size_t count, char *error, size_t error_size);

/* Replaces the whole file in the same way, or creates it, readable only by its owner. */
int config_save_text(const char *path, struct slice text, char *error, size_t error_size);

#endif

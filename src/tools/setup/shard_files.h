/*
 * The files that `kvapp init --shards` writes: one for each machine, with a section for each of its
 * members. `options` are those for all servers. Ports among them apply to a machine's first member.
 */
#ifndef TOOLS_SETUP_SHARD_FILES_H
#define TOOLS_SETUP_SHARD_FILES_H

#include "tools/setup/cluster_directory.h"
#include "tools/setup/shard_plan.h"

/* Checks each machine's file as its servers will. Returns false with the first mistake. */
bool shard_files_check(const struct shard_plan *plan, const struct option_set *options, char *error,
                       size_t error_size);

/* Returns 0, or a KV_ERR_* with a message in cluster_directory_error. */
int shard_files_write(const struct shard_plan *plan, const struct option_set *options,
                      struct cluster_directory *directory);

/* Adds to `options` the ports that were given for an existing file's first member. */
void shard_files_inherit_ports(struct option_set *options, const struct config_file *file);

/* Prints each shard's members and their roles. */
void shard_files_print_plan(const struct shard_plan *plan);

#endif

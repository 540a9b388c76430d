/* `kvapp client shard assemble --like URL`: prepares a migration from a Redis Cluster. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_LIKE_H
#define TOOLS_SHELL_SHARD_ADMIN_LIKE_H

#include "tools/shell/commands.h"

/* As shards_assemble, but shard N gets the slots of the source's Nth primary, in the order of their
 * first slots. `options` has --like, --force, and the source's login and TLS files. */
enum exit_status shards_assemble_like(struct cli *cli, const struct options *options);

#endif

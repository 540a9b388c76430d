/* `kvapp client shard assemble`: store/encoding/shard_assembly.h explains why it is needed. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_ASSEMBLE_H
#define TOOLS_SHELL_SHARD_ADMIN_ASSEMBLE_H

#include "store/encoding/shard_assembly.h"
#include "tools/shell/commands.h"

/* Gives each new or restored shard its slots, and waits until it serves them. `owners` has the
 * shard of each slot, or is NULL for equal ranges. */
enum exit_status shards_assemble(struct cli *cli, const uint8_t *owners, bool is_forced);

/* Asks a cluster for its report, cluster id and members. The caller frees the directory. */
int shards_describe(struct kvapp_client *client, struct shard_candidate *candidate);

#endif

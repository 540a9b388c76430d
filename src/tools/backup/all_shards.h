/* `kvapp client backup` for a sharded cluster: writes sets (set.h). */
#ifndef TOOLS_BACKUP_ALL_SHARDS_H
#define TOOLS_BACKUP_ALL_SHARDS_H

#include "tools/backup/schedule.h"

struct shard_directory;

/* Takes one set, or follows the plan's schedule. Prints the results, and returns the exit status.
 */
enum exit_status backup_all_shards(struct cli *cli, const struct backup_plan *plan,
                                   const struct shard_directory *directory);

#endif

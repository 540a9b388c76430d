/* `kvapp client backup --every`: when this program takes a backup. */
#ifndef TOOLS_BACKUP_SCHEDULE_H
#define TOOLS_BACKUP_SCHEDULE_H

#include "tools/shell/commands.h"

/* Takes backups for the place that the user's word names, until SIGINT or SIGTERM. No failure ends
 * it. `keep` is 0 if all backups stay. */
void backup_schedule_run(struct cli *cli, const char *word, uint64_t every_ms, uint64_t keep);

#endif

/* `kvapp client backup --every --log-every`: scheduled backups with log archiving. */
#ifndef TOOLS_ARCHIVE_ARCHIVE_H
#define TOOLS_ARCHIVE_ARCHIVE_H

#include "tools/backup/schedule.h"

/* Runs as long as backup_schedule_run. Returns an exit status. */
int archive_run(struct cli *cli, const struct backup_plan *plan);

/* Implements backup_functions.find_archived. */
bool archive_find_position(struct cli *cli, struct backup_place *place, uint64_t *ret_index);

#endif

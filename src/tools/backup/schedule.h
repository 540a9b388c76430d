/* `kvapp client backup --every`: when this program takes a backup. */
#ifndef TOOLS_BACKUP_SCHEDULE_H
#define TOOLS_BACKUP_SCHEDULE_H

#include "tools/backup/rotation.h"
#include "tools/shell/commands.h"

struct backup_plan {
    const char *place; /* as the user has written it */
    uint64_t every_ms;
    uint64_t keep;         /* 0: all backups stay */
    uint64_t log_every_ms; /* 0: the log is not archived */
    uint64_t every_bytes;  /* of archived log between two backups */
};

/* Lets the log archive (tools/archive) take part in the schedule. */
struct backup_companion {
    /* Is asked several times a second whether an extra backup is needed now. */
    bool (*wants_backup)(struct backup_companion *companion);
    /* A backup was stored. Returns whether old ones may be deleted, with the rotation's spares. */
    bool (*on_stored)(struct backup_companion *companion, struct backup_place *place,
                      const struct backup_facts *stored, uint64_t *ret_spare_count);
    /* A backup was attempted, or left to another program. */
    void (*on_round)(struct backup_companion *companion, struct backup_retention retention);
};

/* Takes backups until SIGINT or SIGTERM. No failure ends it. `companion` may be NULL. */
void backup_schedule_run(struct cli *cli, const struct backup_plan *plan,
                         struct backup_companion *companion);

#endif

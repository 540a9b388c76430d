/* `kvapp client backup --every`: the backup schedule. */
#ifndef TOOLS_BACKUP_SCHEDULE_H
#define TOOLS_BACKUP_SCHEDULE_H

#include "tools/backup/rotation.h"
#include "tools/shell/commands.h"

struct set_publisher;

struct backup_plan {
    const char *place; /* as the user has written it */
    uint64_t every_ms;
    uint64_t keep;                   /* 0: all backups stay */
    uint64_t log_every_ms;           /* 0: the log is not archived */
    uint64_t every_bytes;            /* of archived log between two backups */
    struct set_publisher *publisher; /* NULL unless the place is a shard's part of a set */
};

/* Lets the log archive (tools/archive) take part in the schedule. */
struct backup_companion {
    /* Called several times per second. Returns whether an extra backup is needed now. */
    bool (*wants_backup)(struct backup_companion *companion);
    /* Called after a backup was stored. Returns whether old backups may be deleted, and sets the
     * rotation's spare_count. */
    bool (*on_stored)(struct backup_companion *companion, struct backup_place *place,
                      const struct backup_facts *stored, uint64_t *ret_spare_count);
    /* Called after each round, whether it attempted a backup or left that to another process. */
    void (*on_round)(struct backup_companion *companion, struct backup_retention retention);
    bool needs_set; /* The cluster has been split for the first time, so the schedule must end. */
};

/* As backup_place_init, for the plan's place. */
bool backup_plan_init_place(const struct backup_plan *plan, struct backup_place *place);

/* Returns the pause after a failure. */
uint64_t backup_plan_retry_ms(const struct backup_plan *plan);

/* Takes backups until SIGINT or SIGTERM, or until a cluster without shards is split. Continues
 * after any failure. `companion` may be NULL. */
void backup_schedule_run(struct cli *cli, const struct backup_plan *plan,
                         struct backup_companion *companion);

#endif

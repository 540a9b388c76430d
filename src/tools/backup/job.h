/* Takes one backup: fetches it, verifies it, stores it, tells the cluster, and deletes old ones. */
#ifndef TOOLS_BACKUP_JOB_H
#define TOOLS_BACKUP_JOB_H

#include "tools/backup/notes.h"
#include "tools/common/destination.h"
#include "tools/shell/commands.h"

struct backup_job {
    struct cli *cli;
    /* The backup gets a name of its own in `place`. Without one it goes to `destination`, which the
     * user calls `name`. */
    struct backup_place *place;
    const struct destination *destination;
    const char *name;
    uint64_t keep;                    /* 0: all */
    struct backup_claim_state *claim; /* is needed with `keep` */
    uint64_t every_ms;                /* 0: this is a single backup */
    bool may_make_room; /* If the place is full, fewer than `keep` backups may stay. */
    struct backup_companion *companion; /* may be NULL */

    /* What has happened: */
    bool is_stored; /* even if old backups could not be deleted then */
    bool has_made_room;
};

/* Prints the result, and returns the exit status. */
enum exit_status backup_job_run(struct backup_job *job);

#endif

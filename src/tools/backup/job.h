/* Takes one backup: fetches it, verifies it, stores it, tells the cluster, and deletes old ones. */
#ifndef TOOLS_BACKUP_JOB_H
#define TOOLS_BACKUP_JOB_H

#include "program/destination.h"
#include "tools/backup/notes.h"
#include "tools/shell/commands.h"

struct backup_job {
    struct cli *cli;
    /* The backup is stored in `place` under a generated name. If `place` is NULL, it goes to
     * `destination`, and `name` is that destination as the user typed it. */
    struct backup_place *place;
    const struct destination *destination;
    const char *name;
    uint64_t keep;                    /* 0: all */
    struct backup_claim_state *claim; /* required if `keep` is set */
    uint64_t every_ms;                /* 0: this is a single backup */
    bool may_make_room; /* If the place is full, may keep fewer than `keep` backups. */
    struct backup_companion *companion; /* may be NULL */

    /* Results: */
    bool is_stored; /* even if deleting old backups failed afterwards */
    bool has_made_room;
};

/* Prints the result, and returns the exit status. */
enum exit_status backup_job_run(struct backup_job *job);

#endif

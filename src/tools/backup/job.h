/* Takes one backup: fetches it, verifies it, stores it, tells the cluster, and deletes old ones. */
#ifndef TOOLS_BACKUP_JOB_H
#define TOOLS_BACKUP_JOB_H

#include "config/program/destination.h"
#include "tools/backup/schedule.h"
#include "tools/common/shard_facts.h"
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
    struct set_publisher *publisher;    /* may be NULL */
    const char *set_place; /* has the manifests, if `place` is a shard's part of it; or NULL */
    bool defers_trim;      /* Old backups stay until the caller calls backup_job_trim. */

    /* Results: */
    bool is_stored; /* even if deleting old backups failed afterwards */
    bool has_made_room;
    struct placed_backup stored; /* only in a place */
    struct backup_origin origin; /* the same */
    struct shard_facts shard;    /* of the stored file */
    /* The cluster has several shards, and the client is for none. Nothing was stored or printed. */
    bool needs_set;
};

/* Prints the result, and returns the exit status. */
enum exit_status backup_job_run(struct backup_job *job);

/* For a stored backup with `defers_trim`. Prints any failure, and returns the exit status. */
enum exit_status backup_job_trim(struct backup_job *job);

/* Sets the client's directory if a backup must cover several shards, and NULL otherwise. A cluster
 * counts as one without shards until its first split moves slots. */
int backup_find_shards(struct cli *cli, const struct shard_directory **ret_directory);

/* Prints a failure, with the number of the shard if the client has one. Returns the exit status. */
enum exit_status backup_show_failure(struct cli *cli, int err, const char *detail);

#endif

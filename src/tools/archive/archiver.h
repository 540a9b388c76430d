/*
 * Archives the log at an interval. It has a thread and a connection of its own, so it continues
 * while a backup is fetched and uploaded.
 */
#ifndef TOOLS_ARCHIVE_ARCHIVER_H
#define TOOLS_ARCHIVE_ARCHIVER_H

#include "tools/backup/schedule.h"
#include "tools/history/history.h"

struct archiver;

struct archiver_progress {
    uint64_t chain;      /* 0: there is no chain, or it has no object yet */
    uint64_t last_index; /* of the chain's newest object */
    uint64_t bytes;      /* of all objects that were stored since the archiver started */
    uint64_t rounds;     /* completed rounds, successful or not */
    bool needs_set;      /* The cluster has been split for the first time. */
};

/* Starts the thread, which runs until the command is interrupted. Borrows the plan. Returns NULL
 * with errno set if the thread cannot be created. */
struct archiver *archiver_new(const struct cli *cli, const struct backup_plan *plan);
/* Ends the thread after its present round, and waits for that. */
void archiver_free(struct archiver *archiver);

void archiver_get_progress(struct archiver *archiver, struct archiver_progress *ret_progress);

/* Begins the next round without waiting for the interval. */
void archiver_hurry(struct archiver *archiver);

/* Sets where the restorable range of a chain begins, which the archiver reports to the cluster.
 * Index 0: the chain has no base. */
void archiver_set_range_start(struct archiver *archiver, uint64_t chain,
                              struct history_point start);

#endif

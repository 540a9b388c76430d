/*
 * What the cluster remembers of its backups: when the newest good one was taken, by whom, and whose
 * turn it is to take the next one. The programs that take backups tell it by KV.BACKUP.
 *
 * A database behind those that clients can select has this as one item, so snapshots and digests
 * need to do nothing for it, and FLUSHALL keeps it. All times are cluster times: the clocks of the
 * programs do not matter.
 */
#ifndef STATE_COMMANDS_ADMIN_BACKUPS_H
#define STATE_COMMANDS_ADMIN_BACKUPS_H

#include "base/bytes.h"

struct map;

enum {
    BACKUP_NUMBER = 2701, /* of the row of KV.BACKUP */
    BACKUP_BY_SIZE = 128, /* with the zero byte */
};

struct backup_summary {
    uint64_t taken_ms;       /* when the newest good backup began */
    char by[BACKUP_BY_SIZE]; /* who took it, in printable ASCII; empty: there is none */
    uint64_t every_ms;       /* the interval of regular backups; 0: there are none */
    uint64_t expected_ms;    /* since when there should be regular backups */
};

void backups_summarize(const struct map *map, struct backup_summary *ret_summary);

/* Returns a number that changes with the item; 0 without it. */
uint64_t backups_digest(const struct map *map);

/* Whether an encoded write is KV.BACKUP. */
bool backups_is_note(struct slice command);

#endif

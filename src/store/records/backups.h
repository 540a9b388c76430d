/*
 * The cluster's record of its backups: when the newest good one was taken, by whom, and whose turn
 * it is to take the next one. Backup jobs update it with KV.BACKUP.
 *
 * The record is one item in an internal database, so snapshots and digests include it
 * automatically, and FLUSHALL keeps it. All times are cluster times, so the clocks of the jobs do
 * not matter.
 */
#ifndef STORE_RECORDS_BACKUPS_H
#define STORE_RECORDS_BACKUPS_H

#include "store/records/archives.h"

struct map;

enum {
    BACKUP_NUMBER = 2701,  /* of the row of KV.BACKUP */
    ARCHIVE_NUMBER = 2702, /* its second number, which has the subcommand ARCHIVE */
    CLAIMS_NUMBER = 2703,  /* its third number, which also has KEEP and DAMAGE */
    BACKUP_BY_SIZE = 128,  /* with the zero byte */
};

#define BACKUP_TIME_MS_MAX (10LL * 366 * 24 * 3600 * 1000) /* the longest interval or duration */

struct backup_summary {
    uint64_t taken_ms;       /* when the newest good backup began */
    char by[BACKUP_BY_SIZE]; /* who took it, in printable ASCII; empty: there is none */
    uint64_t every_ms;       /* the interval of regular backups; 0: there are none */
    uint64_t expected_ms;    /* since when there should be regular backups */
    struct archives archives;
};

void backups_summarize(const struct map *map, struct backup_summary *ret_summary);

/* Returns a number that changes with the item; 0 without it. */
uint64_t backups_digest(const struct map *map);

/* Stores store->value as an item of the database. An empty value deletes the item. */
void backups_store_item(struct store *store, struct slice key);
void backups_delete_item(struct map *map, struct slice key);

static inline bool backups_is_number(int64_t call_number)
{
    return call_number == BACKUP_NUMBER || call_number == ARCHIVE_NUMBER ||
           call_number == CLAIMS_NUMBER;
}

/* Whether an encoded write is KV.BACKUP. */
bool backups_is_note(struct slice command);

#endif

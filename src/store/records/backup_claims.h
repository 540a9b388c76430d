/*
 * What each backup job wants to keep, so that jobs with the same destination do not delete each
 * other's backups. A job renews its claim with KV.BACKUP KEEP, and learns those of the others.
 *
 * A claim expires, because a job may be killed, or restarted with other options. One-off jobs do
 * not see each other's claims: a lower --keep in the next run must take effect.
 */
#ifndef STORE_RECORDS_BACKUP_CLAIMS_H
#define STORE_RECORDS_BACKUP_CLAIMS_H

#include <stdint.h>

struct map;
struct store;

/* Destinations and programs are hashes of their names. */
struct backup_claim {
    uint64_t destination;
    uint64_t program;
    uint64_t every_ms; /* 0: a one-off job */
    uint64_t count;    /* The newest backups stay; 0 withdraws the claim. */
    uint64_t span_ms;  /* So do all backups that are younger than this. */
};

/* Stores the claim. Replies with the highest count and span that are claimed for its destination.
 */
void backup_claims_execute(struct store *store, const struct backup_claim *claim);

void backup_claims_forget(struct map *map);

#endif

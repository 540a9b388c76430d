/*
 * What an archive contains: its chains of log objects, and the backups that are their bases. It is
 * built from two listings and a few headers, so the cost in requests does not grow with the log.
 *
 * A base is an ordinary backup, whoever took it. It belongs to a chain that reaches its revision,
 * has its cluster id, and whose object at that revision has its members' incarnations (see
 * tools/backup/rotation.h). No separate record could therefore be lost in a crash.
 *
 * After a failure, calls return false, and place->error has the message.
 */
#ifndef TOOLS_ARCHIVE_CATALOG_H
#define TOOLS_ARCHIVE_CATALOG_H

#include "tools/archive/objects.h"

struct archive_chain {
    const struct log_object *objects; /* in the catalog's list, up to that of `tail` */
    size_t count;
    struct archive_header tail; /* of the newest object whose header can be read */
    /* The lowest revision of its bases, and of backups that might be its bases but cannot be
     * checked now; UINT64_MAX: none. */
    uint64_t needed_index;
};

struct archive_base {
    struct placed_backup backup;
    const struct archive_chain *chain;
    uint64_t time_ms; /* exact for a chain's oldest base; otherwise possibly later */
};

struct catalog {
    struct log_objects objects;
    struct archive_chain *chains; /* in the order in which they began */
    size_t chain_count;
    struct placed_backups backups; /* ordered by revision */
    uint64_t *cluster_ids;         /* of each backup; 0: unknown, or there is no chain */
    struct archive_base *bases;    /* ordered by revision */
    size_t base_count;
    char damage[BACKUP_ERROR_SIZE]; /* the last object or backup that was unusable, or empty */
};

/* Finds the chains. Call catalog_done in any case. */
bool catalog_init(struct catalog *catalog, struct backup_place *place);
void catalog_done(struct catalog *catalog);

/* Finds the backups and bases, and sets `needed_index` of the chains. */
bool catalog_find_bases(struct catalog *catalog, struct backup_place *place);

/* Returns the position of the last object that does not begin after the entry, or else 0. */
size_t archive_chain_find(const struct archive_chain *chain, uint64_t index);

struct backup_origin;

void archive_header_origin(const struct archive_header *header, struct backup_origin *ret_origin);

#endif

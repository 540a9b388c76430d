/*
 * What is known about an archive: its log objects, its backups, which of them are damaged, and the
 * ranges that the others can restore. Every command and the archiver take the ranges from here.
 *
 *     catalog.c   listings and a few headers ─► chains, and the backups that are their bases
 *     checks.c    reading a file ─► whether it is intact, and how much of it is usable
 *     ranges.c    all of that ─► the restorable ranges, and the problems
 *
 * A file that has not been read is presumed to be intact, so reading can only shorten the ranges.
 *
 * A base is an ordinary backup, whoever took it. It belongs to a chain that reaches its revision,
 * has its cluster id, and whose object at that revision has its members' incarnations (see
 * tools/backup/rotation.h). No separate record could therefore be lost in a crash.
 *
 * Damage is no failure. If the place fails, calls return false, and place->error has the message.
 */
#ifndef TOOLS_ARCHIVE_CATALOG_H
#define TOOLS_ARCHIVE_CATALOG_H

#include "tools/archive/objects.h"
#include "tools/common/cli.h"

struct catalog_object {
    struct log_object id;
    char *problem;   /* why it cannot be read to its end, or NULL */
    bool is_checked; /* It has been read as far as it can be. */
    bool has_header; /* The next three fields are set. */
    uint64_t last_index;
    uint64_t after_checksum;
    uint64_t last_checksum;
    struct history_point readable; /* the last usable entry, if there is a header or a problem */
};

struct catalog_backup {
    struct placed_backup file;
    char *problem; /* why it cannot be restored, or NULL */
    bool is_checked;
    bool has_changed; /* Its size differs from that in an earlier listing. */
    bool has_facts;
    struct backup_facts facts;
    uint64_t chain;  /* of which it is a base, or may be one if it has no facts; 0: none */
    bool is_matched; /* It agrees with that chain's object at its revision. */
};

struct archive_chain {
    struct catalog_object *objects; /* in the catalog's list */
    size_t count;
    struct archive_header tail; /* of the newest object whose header can be read */
    uint64_t needed_index;      /* of its oldest backup that is not after the tail, or UINT64_MAX */
};

/* The caller zeroes it, and may set the first two fields. */
struct catalog {
    uint64_t own_chain;     /* if not 0, the problems of other clusters are left out */
    bool wants_all_backups; /* Backups that belong to no chain count, too. */

    struct catalog_object *objects; /* ordered by chain, then by index */
    size_t object_count;
    struct archive_chain *chains; /* in the order in which they began */
    size_t chain_count;
    struct catalog_backup *backups; /* ordered by revision */
    size_t backup_count;

    /* As in struct history. Both lists have room for all backups, and only a listing moves them. */
    struct history_range *ranges;
    size_t range_count;
    struct history_base *bases;
    size_t base_count;
    struct buf problems; /* one line for each, up to a limit */
    size_t problem_count;
    uint64_t confirmed_problems; /* their hash after the last catalog_confirm */
};

/* Lists the place, keeps what is known about its unchanged files, and finds the ranges. */
bool catalog_refresh(struct catalog *catalog, struct backup_place *place);

/* Finds only the objects and the chains. */
bool catalog_find_chains(struct catalog *catalog, struct backup_place *place);

/* Finds the ranges again after files were read. It does so after a failure, too. */
bool catalog_update(struct catalog *catalog, struct backup_place *place);

/* The same, but lists the place again if there are new problems. A file that --keep has just
 * deleted looks like a lost one, and so does one that was added during a listing. */
bool catalog_confirm(struct catalog *catalog, struct backup_place *place);

void catalog_done(struct catalog *catalog);

/* Returns NULL if the chain has no readable object. */
struct archive_chain *catalog_find_chain(const struct catalog *catalog, uint64_t chain);

/* Returns the position of the last object that does not begin after the entry, or else 0. */
size_t archive_chain_find(const struct archive_chain *chain, uint64_t index);

void archive_header_origin(const struct archive_header *header, struct backup_origin *ret_origin);

#endif

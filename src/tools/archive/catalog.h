/*
 * The catalog of an archive: its log objects and backups, which of them are damaged, and the ranges
 * that the intact files can restore. All commands and the archiver get the ranges from here.
 *
 *     catalog.c   listings and a few headers ─► chains, and the backups that are their bases
 *     checks.c    reading a file ─► whether it is intact, and how much of it is usable
 *     ranges.c    all of that ─► the restorable ranges, and the problems
 *
 * A file that has not been read is presumed to be intact, so reading can only shorten the ranges.
 *
 * A base is an ordinary backup, taken by any process. It belongs to a chain if the chain reaches
 * the backup's revision, has the same cluster id, and has the same member incarnations at that
 * revision (see tools/backup/rotation.h). This is derived from the files themselves, so there is no
 * separate record that a crash could lose.
 *
 * A damaged file does not make a call fail. If the place cannot be accessed, calls return false
 * with a message in place->error.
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
    /* The chain that this backup is a base of (or may be, if it has no facts); 0: none. */
    uint64_t chain;
    bool is_matched; /* It agrees with that chain's object at its revision. */
};

struct archive_chain {
    struct catalog_object *objects; /* in the catalog's list */
    size_t count;
    struct archive_header tail; /* of the newest object whose header can be read */
    /* Revision of the chain's oldest backup that is not after the tail, or UINT64_MAX. */
    uint64_t needed_index;
};

/* The caller zeroes it, and may set the first two fields. */
struct catalog {
    uint64_t own_chain;     /* if not 0, the problems of other clusters are left out */
    bool wants_all_backups; /* Also report damage to backups that belong to no chain. */

    struct catalog_object *objects; /* ordered by chain, then by index */
    size_t object_count;
    struct archive_chain *chains; /* in the order in which they began */
    size_t chain_count;
    struct catalog_backup *backups; /* ordered by revision */
    size_t backup_count;

    /* As in struct history. Both arrays have room for all backups, and are reallocated only when
     * the place is listed. */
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

/* Recomputes the ranges after files have been read, even if the call fails. */
bool catalog_update(struct catalog *catalog, struct backup_place *place);

/* Like catalog_update, but lists the place again if there are new problems, because a file that
 * --keep has just deleted, or that was added during the listing, looks like a lost file. */
bool catalog_confirm(struct catalog *catalog, struct backup_place *place);

void catalog_done(struct catalog *catalog);

/* Returns NULL if the chain has no readable object. */
struct archive_chain *catalog_find_chain(const struct catalog *catalog, uint64_t chain);

/* Returns the position of the last object that starts at or before `index`, or 0 if none does. */
size_t archive_chain_find(const struct archive_chain *chain, uint64_t index);

void archive_header_origin(const struct archive_header *header, struct backup_origin *ret_origin);

/* ---- checks.c: log objects ---- */

/* Reads only the header. */
enum object_result check_header(struct catalog_object *object, struct backup_place *place,
                                struct archive_header *ret_header);

/* Records the result of object_input_open. */
void check_opened(struct catalog_object *object, const struct backup_place *place,
                  enum object_result result, const struct object_input *input);

/* Reads an open object and visits its entries, starting at index `from` and stopping at the first
 * damage. `visitor` may be NULL. Returns false if the visitor stopped early. */
bool check_entries(struct catalog_object *object, struct backup_place *place,
                   struct object_input *input, uint64_t from, struct history_visitor *visitor);

/* Reads every byte, and replaces all earlier findings. */
bool check_object(struct catalog_object *object, struct backup_place *place);

/* ---- checks.c: backups ---- */

/* Reads only the beginning. */
bool check_facts(struct catalog_backup *backup, struct backup_place *place);

/* Reads every byte of a backup with facts, and replaces all earlier findings. `use` reads the file
 * at a path, and returns false with a message that begins with the path; if `use` is NULL,
 * backup_verify is called. */
typedef bool (*backup_use_fn)(void *context, const char *path, char *error, size_t error_size);
bool check_backup(struct catalog_backup *backup, struct backup_place *place, backup_use_fn use,
                  void *context);

/* ---- ranges.c ---- */

/* Decides what an archive can restore, from what its catalog knows about the files. Pure. */

/* Sets the catalog's ranges, bases and problems. `place` is the name for messages. */
void ranges_find(struct catalog *catalog, const char *place);

/* Returns the range that a chain's log would give a base at this point. */
struct history_range ranges_follow_log(const struct archive_chain *chain,
                                       struct history_point base);

/* Whether checksums show that the object at `position` does not continue the previous object,
 * although their indexes are consecutive. */
bool ranges_is_foreign(const struct archive_chain *chain, size_t position);

/* Whether the catalog would report damage to this backup as a problem. */
bool ranges_cover_backup(const struct catalog *catalog, const struct catalog_backup *backup);

#endif

/*
 * Which old backups `kvapp client backup --keep N` deletes. A file counts as one of them only if it
 * has the name of a backup (place.h), and if its header has the same revision and the same cluster:
 * other files are never touched.
 *
 * The cluster id does not suffice: servers that restart with empty disks and the same member list
 * form a new cluster with the old id. So the members' incarnations must match too. Each backup is
 * compared with the next newer one of the cluster, so all members may be replaced over time.
 *
 * Jobs may share a place. Each then keeps as much as any of them has claimed (notes.h), and only an
 * archiver deletes the backups that its log has reached.
 */
#ifndef TOOLS_BACKUP_ROTATION_H
#define TOOLS_BACKUP_ROTATION_H

#include "tools/backup/place.h"
#include "tools/common/cli.h"

#define BACKUPS_ALL ((uint64_t)INT64_MAX)

/* Which backups stay: the newest `count`, and all that are younger than `span_ms`. */
struct backup_retention {
    uint64_t count; /* at least 1, or BACKUPS_ALL */
    uint64_t span_ms;
};

struct backup_rotation {
    struct backup_place *place;
    const struct backup_functions *functions;
    struct backup_origin origin;
    struct cli *cli;      /* to ask whether an archiver uses the place; NULL: the caller is one */
    uint64_t span_ms;     /* of the retention */
    uint64_t spare_count; /* So many more backups stay. */
};

/*
 * Returns a positive number if most of the members that both have in common have the same
 * incarnation, a negative one if most have another, and 0 if that cannot be told. One match is not
 * enough, since a majority with empty disks may record a survivor of the old cluster. Nor is one
 * mismatch, since a new member may have the id of a removed one.
 */
int backup_origins_compare(const struct backup_origin *left, const struct backup_origin *right);

/* Deletes the oldest backups until `keep` (at least 1) are left. `newest` is the name of the one
 * that was just verified, and always stays. So does the cluster's newest backup, if that is another
 * one. Returns how many it has deleted, or -1 with a message in the place. */
int backup_rotation_trim(const struct backup_rotation *rotation, const char *newest, uint64_t keep);

/*
 * The place had no room for a backup of `size` bytes; 0: its size is not known. Deletes the oldest
 * backups until it fits, but never the last one, and none if it would not fit even then. Returns as
 * backup_rotation_trim does.
 */
int backup_rotation_make_room(const struct backup_rotation *rotation, uint64_t size);

#endif

/*
 * Decides which old backups `kvapp client backup --keep N` deletes. A file is a candidate only if
 * it is named like a backup (place.h), its header has the revision in that name, and it comes from
 * the same cluster. Other files are never touched.
 *
 * The cluster id does not suffice: up to 0.8, servers that restarted with empty disks formed a new
 * cluster with the old id. So the members' incarnations must match too. Each backup is
 * compared with the next newer one of the cluster, so all members may be replaced over time.
 *
 * Several jobs may share a place. Each job then applies the largest retention that any of them has
 * claimed (schedule.h), and only an archiver deletes backups that the archived log has reached.
 *
 * In a set (set.h), the files that the newest manifests list are never deleted. The backups from
 * before the first split count as the oldest sets, and the rotation of shard 0 deletes them.
 */
#ifndef TOOLS_BACKUP_ROTATION_H
#define TOOLS_BACKUP_ROTATION_H

#include "tools/backup/place.h"
#include "tools/common/cli.h"

#define BACKUPS_ALL ((uint64_t)INT64_MAX)

/* Which backups are kept: the newest `count`, and all that are younger than `span_ms`. */
struct backup_retention {
    uint64_t count; /* at least 1, or BACKUPS_ALL */
    uint64_t span_ms;
};

struct backup_rotation {
    struct backup_place *place;
    const struct backup_functions *functions;
    struct backup_origin origin;
    struct cli *cli;       /* to look for an archived log; NULL if the caller is the archiver */
    uint64_t span_ms;      /* of the retention */
    uint64_t spare_count;  /* backups to keep in addition to the retention */
    const char *set_place; /* has the manifests, if `place` is a shard's part of it; or NULL */
    size_t shard;
};

/*
 * Compares the members that both origins have in common. Returns a positive number if most have the
 * same incarnation, a negative number if most do not, and 0 if undecided. One match is not enough,
 * since a majority with empty disks may record a survivor of the old cluster. Nor is one mismatch,
 * since a new member may have the id of a removed one.
 */
int backup_origins_compare(const struct backup_origin *left, const struct backup_origin *right);

/* Deletes the oldest backups until `keep` (at least 1) are left. Always keeps `newest`, the backup
 * that was just verified, and the cluster's newest backup, if that is a different one. Returns the
 * number deleted, or -1 with a message in place->error. */
int backup_rotation_trim(const struct backup_rotation *rotation, const char *newest, uint64_t keep);

/*
 * Frees space for a backup of `size` bytes (0: unknown) in a full place. Deletes the oldest backups
 * until the new one fits, but keeps at least one, and deletes nothing if that would not free
 * enough. Returns the same as backup_rotation_trim.
 */
int backup_rotation_make_room(const struct backup_rotation *rotation, uint64_t size);

#endif

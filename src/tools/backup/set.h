/*
 * A *set* is the backup of a sharded cluster: a file for each shard, and a manifest that lists
 * them. The files are not from one moment.
 *
 *     PLACE/kvapp-20261222T130000Z-9011.manifest
 *     PLACE/shard-0/kvapp-20261222T130000Z-4711.backup
 *     PLACE/shard-1/kvapp-20261222T130000Z-4300.backup
 *
 * Each PLACE/shard-N is an ordinary place (place.h), with its own rotation and its own archived
 * log. A manifest is written after its files, and is never changed. Its name has the time of its
 * newest file and the sum of the revisions, so processes that list the same files write the same
 * manifest. docs/reference/archive-format.md has the format.
 *
 * No file knows of more shards than its manifest lists, so every slot is in the file of its owner.
 * A file may be from before a split, and then also has keys that the assembly drops.
 *
 * The shards know their places by the identity of PLACE. So the notes about backups and archives
 * stay valid when a cluster becomes shard 0, and when a child inherits them.
 */
#ifndef TOOLS_BACKUP_SET_H
#define TOOLS_BACKUP_SET_H

#include "base/limits.h"
#include "tools/backup/place.h"

struct manifest_file {
    struct placed_backup backup; /* in the place of its shard */
    uint64_t cluster_id;
};

struct manifest {
    uint64_t origin; /* store/encoding/shard_directory.h */
    size_t count;
    struct manifest_file files[SHARDS_MAX];
};

/* Whether `manifest` lists the same file for a shard as `other`. */
bool manifest_has_file(const struct manifest *manifest, size_t shard, const struct manifest *other);

/* Returns "PLACE/shard-N", which the caller frees. */
char *backup_set_shard_place(const char *place, size_t shard);

/* Returns PLACE for "PLACE/shard-N", which the caller frees; or NULL for any other word. */
char *backup_set_parse_shard_place(const char *word, uint64_t *ret_shard);

/* As backup_place_init, for the place of a shard. */
bool backup_set_init_place(struct backup_place *own, const struct backup_place *place,
                           size_t shard);

/* ---- reading ---- */

struct backup_set {
    char *place;
    char *path; /* of the manifest */
    struct manifest manifest;
    bool is_outdated; /* why it has failed to open: a backup without shards is newer */
};

enum set_result { SET_NONE, SET_FOUND, SET_FAILED };

/* Opens the manifest that the word names, or the newest one in a place, which fails if a backup
 * without shards is newer. SET_FAILED has a message in `error`. A bucket that cannot be listed is
 * SET_NONE with a message, because the word may still name an object. Call backup_set_close only
 * after SET_FOUND. */
enum set_result backup_set_open(struct backup_set *set, const char *word, char *error,
                                size_t error_size);
void backup_set_close(struct backup_set *set);

/* Returns a manifest without files if there is none, or the newest one cannot be read. */
void backup_set_read_newest(struct backup_place *place, struct manifest *ret_manifest);

/* Returns the path or URL of a shard's file, which the caller frees. */
char *backup_set_file_path(const struct backup_set *set, size_t shard);

/* Creates the directory that the user has named for a set, unless it exists. Returns false with a
 * message in `error`, also for the name of a file or a stream. */
bool backup_set_make_directory(const char *word, char *error, size_t error_size);

/* ---- writing: after a failure, these return false with a message in place->error ---- */

/* Creates the directories of the shards, unless the place is a bucket. */
bool backup_set_prepare(struct backup_place *place, size_t count);

/* Stores the manifest, unless it is there already. */
bool backup_set_write(struct backup_place *place, const struct manifest *manifest,
                      char ret_name[BACKUP_NAME_SIZE]);

/* Adds to `files` the `count` newest files of a shard's Raft cluster that manifests list. Ignores
 * damaged manifests. The caller frees files->at, also after a failure. */
bool backup_set_find_listed(struct backup_place *place, size_t shard, uint64_t cluster_id,
                            uint64_t count, struct placed_backups *files);

/* Lowers *count to the number of files that any shard of the newest manifest has. */
bool backup_set_limit_count(struct backup_place *place, uint64_t *count);

/* Deletes the manifests of this cluster, with at most `count` shards, that list a file which no
 * longer exists. */
bool backup_set_drop_incomplete(struct backup_place *place, uint64_t origin, size_t count);

/* Deletes the second newest manifest if its two neighbors list all its files. A schedule writes a
 * manifest after each shard's backup, and this leaves one for each round. */
bool backup_set_drop_superseded(struct backup_place *place);

#endif

/*
 * A *place* holds several backups: it is a directory, or s3://BUCKET/PREFIX. Each backup is named
 * after its time (UTC) and the last revision that it contains:
 *
 *     kvapp-20261222T130000Z-4711.backup
 *
 * If two clusters choose the same name, the later one adds a second to the time in its name.
 *
 * After a failure, calls return false, and `error` has the message.
 *
 * Names have no cluster id, because released versions look for these names. The rename and the
 * upload are therefore conditional, so that no backup replaces another.
 */
#ifndef TOOLS_BACKUP_PLACE_H
#define TOOLS_BACKUP_PLACE_H

#include "config/program/destination.h"
#include "tools/backup/s3/s3.h"

#include <time.h>

#define BACKUP_SUFFIX ".backup"
#define MANIFEST_SUFFIX ".manifest" /* set.h */

enum { BACKUP_NAME_SIZE = 64, BACKUP_ERROR_SIZE = 1024 };

struct backup_place {
    char *name;     /* as the user typed it, without a trailing slash */
    char *identity; /* identifies the place to the cluster; independent of the working directory */
    bool is_bucket;
    struct s3 s3;
    size_t archived_count;              /* objects that backup_place_read found in cold storage */
    size_t unrelated_count;             /* backups of other clusters with the same id: rotation.h */
    size_t base_count;                  /* old backups that were left to an archiver: rotation.h */
    bool has_newer_set;                 /* why backup_place_find_newest has failed */
    char unreadable[BACKUP_ERROR_SIZE]; /* the last error in reading an object, or empty */
    char error[BACKUP_ERROR_SIZE];
};

struct placed_backup {
    char name[BACKUP_NAME_SIZE];
    time_t time;
    uint64_t index;
    uint64_t size; /* bytes */
};

/* The caller frees `at`. */
struct placed_backups {
    struct placed_backup *at;
    size_t count;
    size_t capacity;
    /* The newest manifest in a list of backups, and vice versa. Without one, its name is empty. */
    struct placed_backup other_kind;
};

/* Checks that the directory exists, or reads the settings of the bucket. There is nothing to
 * release after a failure. */
bool backup_place_init(struct backup_place *place, const char *word);
void backup_place_done(struct backup_place *place);

void backup_place_write_name(char name[BACKUP_NAME_SIZE], time_t time, uint64_t index);
void backup_place_write_name_with(char name[BACKUP_NAME_SIZE], time_t time, uint64_t index,
                                  const char *suffix);

/* Parses what backup_place_write_name has written. Returns false for any other name. */
bool backup_place_read_name(const char *name, struct placed_backup *ret_backup);

/* Makes the cluster know the place by another place's identity. */
void backup_place_set_identity(struct backup_place *place, const char *identity);

/* Returns the path or URL of a file there; the caller frees it. */
char *backup_place_path(const struct backup_place *place, const char *name);

/* Stores "PLACE/NAME WHAT: CAUSE", with the cause from the bucket or errno. Returns false. */
bool backup_place_fail(struct backup_place *place, const char *name, const char *what);

typedef void (*backup_file_fn)(void *context, const char *name, uint64_t size);

/* Calls `each` for the regular files or objects whose names begin with `start`. `directory` is "",
 * or a subdirectory with its slash, which need not exist and is not part of the names. */
bool backup_place_each(struct backup_place *place, const char *directory, const char *start,
                       backup_file_fn each, void *context);

/* Lists the regular files or objects that have the name of a backup, in any order. */
bool backup_place_list(struct backup_place *place, struct placed_backups *ret_list);
/* The same for names with another suffix. */
bool backup_place_list_with(struct backup_place *place, const char *suffix,
                            struct placed_backups *ret_list);

void placed_backups_add(struct placed_backups *list, const struct placed_backup *backup);
bool placed_backups_contain(const struct placed_backups *list, const char *name);

/* Returns the backup with the latest time that is not after `until`, or NULL. */
const struct placed_backup *placed_backups_newest(const struct placed_backups *list, time_t until);

/* Removes the newest backup from a list that is not empty, and returns it. */
struct placed_backup placed_backups_take_newest(struct placed_backups *list);

/* Checks that `newest`, from this list, is newer than all files of the other kind. A name from the
 * same second may be newer too. The message names both files, and gives no advice. */
bool backup_place_check_kind(struct backup_place *place, const struct placed_backups *list,
                             const struct placed_backup *newest);

/* Returns the path or URL of the newest backup, which the caller frees; or NULL. Fails with
 * `has_newer_set` if the newest backup there is that of a sharded cluster. */
char *backup_place_find_newest(struct backup_place *place);

/* Appends the first `size` bytes of a backup. A file that is short, missing or unreadable is not an
 * error: fewer bytes, or none, are appended. */
bool backup_place_read(struct backup_place *place, const char *name, size_t size, struct buf *out);

bool backup_place_delete(struct backup_place *place, const char *name);

/* Returns the free bytes; UINT64_MAX: not known. */
uint64_t backup_place_room(const struct backup_place *place);

/* ---- directories ---- */

/* Creates kvapp.unfinished; or kvapp-2.unfinished, and so on, if another process or user has that
 * file. The names are reused, so killed processes do not pile up files. `directory` is as in
 * backup_place_each. After a failure, errno is set and there is nothing to release. */
bool backup_place_create(struct backup_place *place, const char *directory,
                         struct destination *destination, struct unfinished_file *unfinished);

/* ---- buckets ---- */

/* Stores the first `size` bytes of the file under this name. */
bool backup_place_upload(struct backup_place *place, const char *name, int file, uint64_t size);

/* Downloads the object that the place's URL names into `file`. If the URL is a prefix, downloads
 * the newest backup under it. Returns the backup's URL, which the caller frees; or NULL. */
char *backup_place_download(struct backup_place *place, int file);

/* Shows a backup's progress on standard error; backup_progress_end clears that line. */
void backup_progress_show(uint64_t done, uint64_t size);
void backup_progress_end(void);

#endif

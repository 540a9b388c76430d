#include "tools/backup/place.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define NAME_START "kvapp-"

enum { WRITERS_MAX = 64 };         /* programs that write into one folder at the same time */
enum { UPLOAD_S_MAX = 24 * 3600 }; /* An older upload that is not complete was given up. */

/* ---- names ---- */

void backup_place_write_name_with(char name[BACKUP_NAME_SIZE], time_t time, uint64_t index,
                                  const char *suffix)
{
    struct tm parts;
    char text[32];
    (void)gmtime_r(&time, &parts);
    (void)strftime(text, sizeof text, "%Y%m%dT%H%M%SZ", &parts);
    (void)snprintf(name, BACKUP_NAME_SIZE, NAME_START "%s-%" PRIu64 "%s", text, index, suffix);
}

void backup_place_write_name(char name[BACKUP_NAME_SIZE], time_t time, uint64_t index)
{
    backup_place_write_name_with(name, time, index, BACKUP_SUFFIX);
}

static bool read_name(const char *name, const char *suffix, struct placed_backup *ret_backup)
{
    struct tm parts = {0};
    const char *at = strptime(name, NAME_START "%Y%m%dT%H%M%SZ-", &parts);
    if (at == NULL) {
        return false;
    }
    struct placed_backup found = {.time = timegm(&parts), .index = strtoull(at, NULL, 10)};
    backup_place_write_name_with(found.name, found.time, found.index, suffix);
    if (strcmp(found.name, name) != 0) {
        return false;
    }
    *ret_backup = found;
    return true;
}

bool backup_place_read_name(const char *name, struct placed_backup *ret_backup)
{
    return read_name(name, BACKUP_SUFFIX, ret_backup);
}

char *backup_place_path(const struct backup_place *place, const char *name)
{
    return memory_format("%s/%s", place->name, name);
}

/* ---- life ---- */

bool backup_place_fail(struct backup_place *place, const char *name, const char *what)
{
    return EXPLAINED(false, place->error, sizeof place->error, "%.200s%s%s %s: %s", place->name,
                     name[0] == '\0' ? "" : "/", name, what,
                     place->is_bucket ? place->s3.error : strerror(errno));
}

static bool init_bucket(struct backup_place *place, const char *url)
{
    if (!s3_init(&place->s3, url)) {
        /* The URL may have keys by mistake, so the message does not repeat it. */
        return EXPLAINED(false, place->error, sizeof place->error, "%s", place->s3.error);
    }
    place->identity = memory_format("%s%s/%s", place->s3.settings.address, place->s3.settings.root,
                                    place->s3.prefix);
    return true;
}

static bool init_folder(struct backup_place *place, const char *path)
{
    struct stat found;
    const bool exists = stat(path, &found) == 0;
    if (!exists || !S_ISDIR(found.st_mode)) {
        const bool has_cause = !exists && errno != ENOENT;
        return EXPLAINED(false, place->error, sizeof place->error,
                         "%s is not a directory%s%s; --every and --keep need an existing directory "
                         "or s3://BUCKET/PREFIX",
                         path, has_cause ? ": " : "", has_cause ? strerror(errno) : "");
    }
    char *whole = realpath(path, NULL);
    place->identity = whole != NULL ? whole : memory_copy_string(path);
    return true;
}

bool backup_place_init(struct backup_place *place, const char *word)
{
    *place = (struct backup_place){.is_bucket = s3_is_url(word)};
    if (!(place->is_bucket ? init_bucket(place, word) : init_folder(place, word))) {
        return false;
    }
    place->name = memory_copy_string(word);
    for (size_t size = strlen(word); size > 1 && word[size - 1] == '/'; size--) {
        place->name[size - 1] = '\0';
    }
    return true;
}

void backup_place_set_identity(struct backup_place *place, const char *identity)
{
    free(place->identity);
    place->identity = memory_copy_string(identity);
}

void backup_place_done(struct backup_place *place)
{
    if (place->is_bucket) {
        s3_done(&place->s3);
    }
    free(place->identity);
    free(place->name);
}

/* ---- the backups that are there ---- */

struct listing {
    const char *suffix;
    struct placed_backups list;
};

static bool is_newer(const struct placed_backup *one, const struct placed_backup *other)
{
    return one->time > other->time || (one->time == other->time && one->index > other->index);
}

static void add_to_list(void *context, const char *name, uint64_t size)
{
    struct listing *listing = context;
    struct placed_backups *list = &listing->list;
    struct placed_backup found;
    if (read_name(name, listing->suffix, &found)) {
        found.size = size;
        placed_backups_add(list, &found);
    } else if ((read_name(name, BACKUP_SUFFIX, &found) ||
                read_name(name, MANIFEST_SUFFIX, &found)) &&
               (list->other_kind.name[0] == '\0' || is_newer(&found, &list->other_kind))) {
        list->other_kind = found;
    }
}

static bool list_folder(const char *path, const char *start, backup_file_fn each, void *context)
{
    DIR *folder = opendir(path);
    if (folder == NULL) {
        return false;
    }
    const int directory = dirfd(folder);
    CHECK(directory >= 0);
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        struct stat found;
        if (strncmp(entry->d_name, start, strlen(start)) == 0 &&
            fstatat(directory, entry->d_name, &found, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISREG(found.st_mode)) {
            each(context, entry->d_name, (uint64_t)found.st_size);
        }
    }
    (void)closedir(folder);
    return true;
}

bool backup_place_each(struct backup_place *place, const char *directory, const char *start,
                       backup_file_fn each, void *context)
{
    char prefix[BACKUP_NAME_SIZE];
    (void)snprintf(prefix, sizeof prefix, "%s%s", directory, start);
    char *path = backup_place_path(place, directory);
    const bool is_listed = (place->is_bucket ? s3_list(&place->s3, prefix, each, context)
                                             : list_folder(path, start, each, context) ||
                                                   (errno == ENOENT && directory[0] != '\0')) ||
                           backup_place_fail(place, directory, "cannot be listed");
    free(path);
    return is_listed;
}

bool backup_place_list_with(struct backup_place *place, const char *suffix,
                            struct placed_backups *ret_list)
{
    struct listing listing = {.suffix = suffix};
    if (!backup_place_each(place, "", NAME_START, add_to_list, &listing)) {
        free(listing.list.at);
        return false;
    }
    *ret_list = listing.list;
    return true;
}

bool backup_place_list(struct backup_place *place, struct placed_backups *ret_list)
{
    return backup_place_list_with(place, BACKUP_SUFFIX, ret_list);
}

void placed_backups_add(struct placed_backups *list, const struct placed_backup *backup)
{
    list->at = memory_make_room(list->at, list->count, &list->capacity, sizeof *list->at);
    list->at[list->count++] = *backup;
}

bool placed_backups_contain(const struct placed_backups *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->at[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

const struct placed_backup *placed_backups_newest(const struct placed_backups *list, time_t until)
{
    const struct placed_backup *newest = NULL;
    for (size_t i = 0; i < list->count; i++) {
        const struct placed_backup *one = &list->at[i];
        newest = (newest == NULL || is_newer(one, newest)) && one->time <= until ? one : newest;
    }
    return newest;
}

struct placed_backup placed_backups_take_newest(struct placed_backups *list)
{
    const struct placed_backup *newest = placed_backups_newest(list, INT64_MAX);
    CHECK(newest != NULL);
    const struct placed_backup taken = *newest;
    list->at[newest - list->at] = list->at[--list->count];
    return taken;
}

bool backup_place_check_kind(struct backup_place *place, const struct placed_backups *list,
                             const struct placed_backup *newest)
{
    const struct placed_backup *other = &list->other_kind;
    return other->name[0] == '\0' || other->time < newest->time ||
           EXPLAINED(false, place->error, sizeof place->error,
                     "%.200s has backups both with and without shards: %s is %s %s", place->name,
                     other->name,
                     other->time > newest->time ? "newer than" : "from the same second as",
                     newest->name);
}

char *backup_place_find_newest(struct backup_place *place)
{
    struct placed_backups list;
    if (!backup_place_list(place, &list)) {
        return NULL;
    }
    /* The clock of this machine may be a little behind that of the one which took the backup. */
    const struct placed_backup *newest = placed_backups_newest(&list, INT64_MAX);
    place->has_newer_set = newest == NULL ? list.other_kind.name[0] != '\0'
                                          : !backup_place_check_kind(place, &list, newest);
    if (place->has_newer_set && newest != NULL) {
        const size_t size = strlen(place->error);
        (void)snprintf(place->error + size, sizeof place->error - size,
                       ". To use the backup without shards, specify its file");
        newest = NULL;
    } else if (place->has_newer_set) {
        (void)snprintf(place->error, sizeof place->error,
                       "%.200s has the backups of a sharded cluster", place->name);
    } else if (newest == NULL) {
        (void)snprintf(place->error, sizeof place->error, "%s: %s", place->name,
                       place->is_bucket ? "no such object, and no backups under this prefix"
                                        : "the directory contains no scheduled backups; specify a "
                                          "file written by `kvapp client backup`");
    }
    char *path = newest == NULL ? NULL : backup_place_path(place, newest->name);
    free(list.at);
    return path;
}

bool backup_place_read(struct backup_place *place, const char *name, size_t size, struct buf *out)
{
    if (place->is_bucket) {
        if (s3_get_first(&place->s3, name, size, out)) {
            return true;
        }
        /* An object that is gone, archived or unreadable is no reason to keep all others. */
        const enum s3_failure failure = place->s3.failure;
        place->archived_count += failure == S3_ARCHIVED;
        (void)backup_place_fail(place, name, "cannot be read");
        if (failure == S3_REFUSED) {
            memcpy(place->unreadable, place->error, sizeof place->unreadable);
        }
        return failure == S3_MISSING || failure == S3_REFUSED || failure == S3_ARCHIVED;
    }
    char *path = backup_place_path(place, name);
    const int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        const ssize_t got = read(file, buf_reserve(out, size), size);
        out->size += got < 0 ? 0 : (size_t)got;
        (void)close(file);
    }
    free(path);
    return true;
}

bool backup_place_delete(struct backup_place *place, const char *name)
{
    char *path = backup_place_path(place, name);
    const bool is_gone = place->is_bucket
                             ? s3_delete(&place->s3, name) || place->s3.failure == S3_MISSING
                             : unlink(path) == 0 || errno == ENOENT;
    if (!is_gone) {
        (void)backup_place_fail(place, name, "is an old backup that cannot be deleted");
    }
    free(path);
    return is_gone;
}

uint64_t backup_place_room(const struct backup_place *place)
{
    struct statvfs about;
    return !place->is_bucket && statvfs(place->name, &about) == 0
               ? (uint64_t)about.f_bavail * about.f_frsize
               : UINT64_MAX;
}

/* ---- directories ---- */

bool backup_place_create(struct backup_place *place, const char *directory,
                         struct destination *destination, struct unfinished_file *unfinished)
{
    int number = EBUSY;
    for (unsigned i = 1; i <= WRITERS_MAX && (number == EBUSY || number == EACCES); i++) {
        char name[BACKUP_NAME_SIZE];
        (void)snprintf(name, sizeof name, "%skvapp", directory);
        if (i > 1) {
            (void)snprintf(name, sizeof name, "%skvapp-%u", directory, i);
        }
        *destination = (struct destination){.stream = -1, .path = backup_place_path(place, name)};
        if (unfinished_file_create(unfinished, destination, place->error, sizeof place->error)) {
            return true;
        }
        number = errno;
        destination_done(destination);
    }
    if (number == EACCES || number == EPERM || number == EROFS) {
        (void)snprintf(place->error, sizeof place->error, "%.200s is not writable: %s; %s",
                       place->name, strerror(number),
                       number == EROFS ? "under systemd, add the directory to ReadWritePaths=; in "
                                         "a container, mount a volume there"
                                       : "make it writable for the user that takes the backups, "
                                         "and check that its disk is mounted");
    }
    errno = number;
    return false;
}

/* ---- buckets ---- */

static bool is_given_up(const char *name)
{
    struct placed_backup backup;
    return backup_place_read_name(name, &backup) && backup.time < time(NULL) - UPLOAD_S_MAX;
}

bool backup_place_upload(struct backup_place *place, const char *name, int file, uint64_t size)
{
    if (!s3_put(&place->s3, name, file, size)) {
        return backup_place_fail(place, name, "cannot be written");
    }
    if (size > S3_PART_SIZE) {
        s3_delete_parts(&place->s3, NAME_START, is_given_up);
    }
    return true;
}

static char *download_newest(struct backup_place *place, int file)
{
    char *url = backup_place_find_newest(place);
    const char *name = url == NULL ? NULL : strrchr(url, '/') + 1;
    if (url != NULL && !s3_get(&place->s3, name, file)) {
        (void)backup_place_fail(place, name, "cannot be read");
        free(url);
        return NULL;
    }
    return url;
}

char *backup_place_download(struct backup_place *place, int file)
{
    struct s3 *s3 = &place->s3;
    if (s3->prefix[0] == '\0') {
        return download_newest(place, file);
    }
    const bool is_read = s3_get(s3, "", file);
    /* Some servers, such as SeaweedFS, return an empty object for a directory. A key with
     * permissions for PREFIX/ alone is denied PREFIX itself. */
    const bool may_be_directory = is_read ? lseek(file, 0, SEEK_END) == 0
                                          : s3->failure == S3_MISSING || s3->failure == S3_DENIED;
    struct placed_backup named;
    if (may_be_directory && !backup_place_read_name(strrchr(place->name, '/') + 1, &named)) {
        return download_newest(place, file);
    }
    if (is_read) {
        return memory_copy_string(place->name);
    }
    (void)backup_place_fail(place, "", "cannot be read");
    return NULL;
}

/* ---- progress ---- */

void backup_progress_show(uint64_t done, uint64_t size)
{
    (void)fprintf(stderr, "\r%" PRIu64 " of %" PRIu64 " MiB ", done >> 20, size >> 20);
}

void backup_progress_end(void)
{
    (void)fputs("\r\033[K", stderr);
}

/*
 * Undo's own writes can make a server compact its log, which may hold the only copy of the old
 * values. Undo therefore first copies the snapshots and the log into the subdirectory
 * undo-REVISION, which servers ignore. A later run uses that copy if the server's history no longer
 * reaches back to the mistake.
 */
#include "tools/undo/start.h"

#include "base/memory.h"
#include "config/program/destination.h"
#include "tools/data_reader/inspection.h"
#include "tools/history/history_place.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

static const char prefix[] = "undo-";

/* The server needs room for its next snapshots and log, so the copy may take this part of the free
 * space. */
enum { FREE_SPACE_PARTS = 3 };

/* ---- opening ---- */

static struct history *open_copy(struct kept_history *kept, const struct undo_request *request,
                                 struct undo_start *ret_start)
{
    DIR *directory = opendir(request->place);
    struct history *history = NULL;
    char ignored[HISTORY_ERROR_SIZE];
    for (const struct dirent *file;
         history == NULL && directory != NULL && (file = readdir(directory)) != NULL;) {
        if (strncmp(file->d_name, prefix, strlen(prefix)) != 0) {
            continue;
        }
        (void)snprintf(kept->path, sizeof kept->path, "%s/%s", request->place, file->d_name);
        history = history_open(kept->path, ignored, sizeof ignored);
        struct undo_start start = {0};
        if (history != NULL) {
            start = undo_start_find(history, request);
        }
        if (start.is_covered) {
            *ret_start = start;
        } else {
            history_free(history);
            history = NULL;
            kept->path[0] = '\0';
        }
    }
    if (directory != NULL) {
        (void)closedir(directory);
    }
    return history;
}

struct history *kept_history_open(struct kept_history *kept, const struct undo_request *request,
                                  struct undo_start *ret_start, char *error, size_t error_size)
{
    struct history *history = history_open(request->place, error, error_size);
    if (history != NULL) {
        *ret_start = undo_start_find(history, request);
    }
    struct history *copy =
        history != NULL && ret_start->is_covered ? NULL : open_copy(kept, request, ret_start);
    if (copy == NULL) {
        return history;
    }
    history_free(history);
    return copy;
}

/* ---- copying ---- */

static bool is_needed(const char *name)
{
    const enum data_file_kind kind = data_file_of(name).kind;
    return kind == DATA_FILE_IDENTITY || kind == DATA_FILE_VOTE || kind == DATA_FILE_CRASH_RECORD ||
           kind == DATA_FILE_SEGMENT || kind == DATA_FILE_SNAPSHOT;
}

static bool has_space(const struct inspection *inspection)
{
    uint64_t size = 0;
    size_t at = 0;
    struct stat file;
    struct statvfs disk;
    for (const char *name; (name = data_dir_next(&inspection->dir.names, &at)) != NULL;) {
        if (is_needed(name) && fstatat(inspection->folder, name, &file, 0) == 0) {
            size += (uint64_t)file.st_size;
        }
    }
    return fstatvfs(inspection->folder, &disk) != 0 ||
           size <= (uint64_t)disk.f_bavail * disk.f_frsize / FREE_SPACE_PARTS;
}

/* Most of a new segment is zeros, which become a hole. */
static bool copy_bytes(int from, int to, uint8_t *chunk)
{
    off_t size = 0;
    for (ssize_t count; (count = read(from, chunk, PIECE_SIZE)) != 0; size += count) {
        const struct slice bytes = slice_of(chunk, count < 0 ? 0 : (size_t)count);
        if (count < 0 || (slice_first_nonzero(bytes) < bytes.size &&
                          (lseek(to, size, SEEK_SET) < 0 || !destination_write(to, bytes)))) {
            return false;
        }
    }
    return ftruncate(to, size) == 0 && fsync(to) == 0;
}

/* Returns 0 or an errno. The sorted names begin with the files that say how far the log is
 * committed, so the copied log is never shorter than that. */
static int copy_files(const struct inspection *inspection, int directory)
{
    uint8_t *chunk = memory_new(1, PIECE_SIZE);
    int err = 0;
    size_t at = 0;
    for (const char *name;
         err == 0 && (name = data_dir_next(&inspection->dir.names, &at)) != NULL;) {
        const int from =
            is_needed(name) ? openat(inspection->folder, name, O_RDONLY | O_CLOEXEC) : -1;
        if (from < 0) {
            err = is_needed(name) && errno != ENOENT ? errno : 0;
            continue;
        }
        const int to = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        err = to >= 0 && copy_bytes(from, to, chunk) ? 0 : errno;
        (void)close(from);
        if (to >= 0) {
            (void)close(to);
        }
    }
    free(chunk);
    return err == 0 && fsync(directory) != 0 ? errno : err;
}

static int make_copy(struct kept_history *kept, const struct inspection *inspection)
{
    if (!has_space(inspection)) {
        return ENOSPC;
    }
    if (mkdir(kept->path, 0700) != 0) {
        return errno;
    }
    const int directory = open(kept->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (directory < 0) {
        return errno;
    }
    const int err = copy_files(inspection, directory);
    (void)close(directory);
    return err;
}

static void remove_copy(const char *path)
{
    const int folder = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *directory = folder < 0 ? NULL : fdopendir(folder);
    if (directory == NULL) {
        return;
    }
    for (const struct dirent *file; (file = readdir(directory)) != NULL;) {
        if (is_needed(file->d_name)) {
            (void)unlinkat(folder, file->d_name, 0);
        }
    }
    (void)closedir(directory);
    (void)rmdir(path);
}

bool kept_history_make(struct kept_history *kept, const char *place, uint64_t revision, char *error,
                       size_t error_size)
{
    struct inspection inspection;
    if (kept->path[0] != '\0' || inspection_open(&inspection, place, error, error_size) != 0) {
        return true;
    }
    int err = 0;
    if (inspection.server_running) {
        (void)snprintf(kept->path, sizeof kept->path, "%s/%s%" PRIu64, place, prefix, revision);
        remove_copy(kept->path); /* An earlier one is incomplete, or ends earlier. */
        err = make_copy(kept, &inspection);
    }
    inspection_done(&inspection);
    if (err != 0) {
        (void)snprintf(error, error_size, "%.500s: %s", kept->path, strerror(err));
        kept_history_remove(kept);
    }
    return err == 0;
}

void kept_history_remove(struct kept_history *kept)
{
    if (kept->path[0] != '\0') {
        remove_copy(kept->path);
        kept->path[0] = '\0';
    }
}

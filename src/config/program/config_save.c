#include "config/program/config_save.h"

#include "config/program/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

enum { LOCK_TRIES = 400, LOCK_PAUSE_NS = 5 * 1000 * 1000 };

/* Returns false with errno set. */
static bool replace(const struct destination *destination, struct slice text)
{
    const struct stat *old = destination->replaces ? &destination->replaced : NULL;
    return destination_replace(destination->path, text, old, 0600) &&
           destination_sync_name(destination);
}

static int edit(const char *path, unsigned shard, const struct config_change *changes, size_t count,
                char *error, size_t error_size)
{
    struct config_file *file = NULL;
    /* A user may have changed the file since the server read it. */
    if (config_file_read_first(path, error, error_size, &file) > 0) {
        config_file_free(file);
        return KV_ERR_INVALID;
    }
    struct buf text = {0};
    config_edit_section(buf_slice(&file->text), shard, changes, count, &text);
    config_file_free(file);
    const int err = config_save_text(path, buf_slice(&text), error, error_size);
    buf_done(&text);
    return err;
}

int config_save(const char *path, const struct config_change *changes, size_t count, char *error,
                size_t error_size)
{
    return edit(path, CONFIG_COMMON, changes, count, error, error_size);
}

/* Returns false if another process has the lock, or has just replaced the file. */
static bool try_lock(int file, const char *path)
{
    struct stat opened;
    struct stat named;
    return (flock(file, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) &&
           fstat(file, &opened) == 0 && stat(path, &named) == 0 && opened.st_ino == named.st_ino;
}

int config_save_section(const char *path, unsigned shard, const struct config_change *changes,
                        size_t count, char *error, size_t error_size)
{
    for (size_t i = 0; i < LOCK_TRIES; i++) {
        const int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (file < 0) {
            return edit(path, shard, changes, count, error, error_size); /* explains the error */
        }
        const bool is_locked = try_lock(file, path);
        const int err = is_locked ? edit(path, shard, changes, count, error, error_size) : 0;
        (void)close(file);
        if (is_locked) {
            return err;
        }
        (void)nanosleep(&(struct timespec){.tv_nsec = LOCK_PAUSE_NS}, NULL);
    }
    (void)snprintf(error, error_size, "another server is saving its options in %s; try again",
                   path);
    return KV_ERR_IO;
}

int config_save_text(const char *path, struct slice text, char *error, size_t error_size)
{
    const struct destination_options options = {.force = true};
    struct destination destination;
    int err = 0;
    if (!destination_find(&destination, path, &options, error, error_size)) {
        err = KV_ERR_IO;
    } else {
        if (destination.path == NULL) {
            (void)snprintf(error, error_size, "%s is not a regular file", path);
            err = KV_ERR_INVALID;
        } else if (!replace(&destination, text)) {
            (void)snprintf(error, error_size, "%s cannot be replaced: %s", path,
                           errno == EBUSY ? "it is a mount point; mount its directory instead"
                                          : strerror(errno));
            err = KV_ERR_IO;
        }
        destination_done(&destination);
    }
    return err;
}

#include "config/program/destination.h"

#include "base/fixed_text.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    SEND_SIZE = PIPE_BUF, /* a pipe that poll reports as ready takes this much without blocking */
    WAIT_MS = 100,        /* how often to check for Ctrl-C while waiting */
};

/* Returns the open descriptor that the argument names, or -1. The caller must not open /dev/stdout
 * or /dev/fd/N instead: that would write to the beginning of a file that is being appended to, and
 * fails for a socket. */
static int named_descriptor(const char *word)
{
    static const char *const folders[] = {"/dev/fd/", "/proc/self/fd/"};
    if (strcmp(word, "-") == 0 || strcmp(word, "/dev/stdout") == 0) {
        return STDOUT_FILENO;
    }
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        size_t size = strlen(folders[i]);
        char *end = NULL;
        if (strncmp(word, folders[i], size) == 0) {
            long number = strtol(word + size, &end, 10);
            return end != word + size && *end == '\0' && number >= 0 && number <= INT_MAX
                       ? (int)number
                       : -1;
        }
    }
    return -1;
}

static bool refuse(char *error, size_t error_size, const char *word, const char *why)
{
    return EXPLAINED(false, error, error_size, "%s %s", word[0] == '\0' ? "''" : word, why);
}

static bool check_stream(int stream, const char *word, char *error, size_t error_size)
{
    if (isatty(stream) == 1) {
        return refuse(error, error_size, word,
                      "is a terminal; specify a file, or write the backup to a pipe: kvapp client "
                      "backup - | gzip > FILE");
    }
    int flags = fcntl(stream, F_GETFL);
    if (flags == -1 || (flags & O_ACCMODE) == O_RDONLY) {
        return refuse(error, error_size, word, "is not open for writing");
    }
    return true;
}

/* Opens a file for writing. For a pipe, waits until another process reads from it. */
static int open_for_writing(const char *path, bool is_pipe, bool (*interrupted)(void))
{
    int stream = open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    while (stream < 0 && errno == ENXIO && is_pipe) {
        if (interrupted != NULL && interrupted()) {
            errno = EINTR;
            return -1;
        }
        (void)usleep(WAIT_MS * 1000);
        stream = open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    }
    return stream;
}

/* Opens a named pipe or a device. */
static bool open_stream(struct destination *destination, const char *word,
                        const struct destination_options *options, char *error, size_t error_size)
{
    if (S_ISBLK(destination->replaced.st_mode) && !options->force) {
        return refuse(error, error_size, word, "is a block device; use --force to overwrite it");
    }
    bool is_pipe = S_ISFIFO(destination->replaced.st_mode);
    int stream = open_for_writing(word, is_pipe, options->interrupted);
    if (stream < 0) {
        char why[128];
        (void)snprintf(why, sizeof why, "cannot be opened for writing: %s", strerror(errno));
        return refuse(error, error_size, word, why);
    }
    if (!check_stream(stream, word, error, error_size)) {
        (void)close(stream);
        return false;
    }
    destination->stream = stream;
    destination->opened = true;
    return true;
}

static bool find_file(struct destination *destination, const char *word, bool force, char *error,
                      size_t error_size)
{
    struct stat link;
    size_t size = strlen(word);
    if (size == 0 || word[size - 1] == '/' || S_ISDIR(destination->replaced.st_mode)) {
        return refuse(error, error_size, word, "is not a file name");
    }
    if (destination->replaces && !force) {
        return refuse(error, error_size, word, "already exists; --force overwrites it");
    }
    if (!destination->replaces && lstat(word, &link) == 0) {
        return refuse(
            error, error_size, word,
            "is a symbolic link to a file that does not exist; specify that file instead");
    }
    char *path = destination->replaces ? realpath(word, NULL) : memory_copy_string(word);
    if (path == NULL) {
        return refuse(error, error_size, word, strerror(errno));
    }
    destination->path = path;
    return true;
}

bool destination_find(struct destination *destination, const char *word,
                      const struct destination_options *options, char *error, size_t error_size)
{
    *destination = (struct destination){.stream = named_descriptor(word)};
    if (destination->stream >= 0) {
        const char *name = strcmp(word, "-") == 0 ? "standard output" : word;
        return check_stream(destination->stream, name, error, error_size);
    }
    struct stat *found = &destination->replaced;
    destination->replaces = stat(word, found) == 0;
    if (destination->replaces && !S_ISREG(found->st_mode) && !S_ISDIR(found->st_mode)) {
        return open_stream(destination, word, options, error, error_size);
    }
    return find_file(destination, word, options->force, error, error_size);
}

void destination_done(struct destination *destination)
{
    if (destination->opened) {
        (void)close(destination->stream);
    }
    free(destination->path);
}

/* Copies owner, group and permissions of the replaced file to the new one, as far as the system
 * allows: the same users can read the new file, and no others. */
static void keep_permissions(const struct stat *old, int file)
{
    mode_t mode = old->st_mode & 0777;
    if (fchown(file, old->st_uid, old->st_gid) != 0 && fchown(file, (uid_t)-1, old->st_gid) != 0) {
        mode &= ~(mode_t)070; /* These permissions were meant for the old file's group. */
    }
    (void)fchmod(file, mode);
}

/* Waits until a file, pipe or socket accepts bytes, or is broken, so that the next write fails.
 * Returns false with errno EINTR after an interruption. */
static bool wait_for_room(int file, bool (*interrupted)(void))
{
    struct pollfd out = {.fd = file, .events = POLLOUT};
    while (poll(&out, 1, WAIT_MS) == 0) {
        if (interrupted != NULL && interrupted()) {
            errno = EINTR;
            return false;
        }
    }
    return true;
}

static bool write_all(int file, struct slice bytes, bool (*interrupted)(void))
{
    while (bytes.size > 0) {
        if (!wait_for_room(file, interrupted)) {
            return false;
        }
        const ssize_t written = write(file, bytes.data, bytes.size);
        if (written < 0 && errno != EINTR && errno != EAGAIN) {
            return false;
        }
        const size_t size = written < 0 ? 0 : (size_t)written;
        bytes = slice_of(bytes.data + size, bytes.size - size);
    }
    return true;
}

bool destination_write(int file, struct slice bytes)
{
    return write_all(file, bytes, NULL);
}

bool destination_replace(const char *path, struct slice bytes, const struct stat *old, mode_t mode)
{
    char temporary[PATH_MAX + sizeof ".XXXXXX"];
    (void)snprintf(temporary, sizeof temporary, "%.*s.XXXXXX", PATH_MAX, path);
    const int file = mkostemp(temporary, O_CLOEXEC);
    if (file < 0) {
        return false;
    }
    if (old != NULL) {
        keep_permissions(old, file);
    }
    const bool is_written = destination_write(file, bytes) &&
                            (old != NULL || fchmod(file, mode) == 0) && fsync(file) == 0;
    if (close(file) == 0 && is_written && rename(temporary, path) == 0) {
        return true;
    }
    const int number = errno;
    (void)unlink(temporary);
    errno = number;
    return false;
}

void destination_make_parents(const char *path)
{
    char *copy = memory_copy_string(path);
    for (char *slash = strchr(copy, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(copy, 0700);
        *slash = '/';
    }
    free(copy);
}

bool destination_sync_name(const struct destination *destination)
{
    char *path = memory_copy_string(destination->path);
    const int folder = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    free(path);
    /* SMB and some file systems of FUSE cannot sync a directory; their servers keep the names. */
    const bool synced =
        folder >= 0 && (fsync(folder) == 0 || errno == EINVAL || errno == EOPNOTSUPP);
    if (folder >= 0) {
        (void)close(folder);
    }
    return synced;
}

/* By SMB a lock keeps all other descriptors from the locked bytes, also those of this program. So
 * this locks one byte far behind the end. */
bool destination_lock(int file, bool waits)
{
    struct flock byte = {.l_type = F_WRLCK, .l_start = (off_t)1 << 62, .l_len = 1};
    return fcntl(file, waits ? F_OFD_SETLKW : F_OFD_SETLK, &byte) == 0 ||
           (errno != EAGAIN && errno != EACCES && errno != EINTR);
}

/* ---- a new regular file ---- */

/* Stores the message for errno, and returns false. */
static bool fail(const char *path, const char *what, char *error, size_t error_size)
{
    return EXPLAINED(false, error, error_size, "%s: %s failed: %s", path, what, strerror(errno));
}

static bool has_its_path(const struct unfinished_file *unfinished)
{
    struct stat open;
    struct stat named;
    return fstat(unfinished->file, &open) == 0 && lstat(unfinished->path, &named) == 0 &&
           S_ISREG(named.st_mode) && open.st_dev == named.st_dev && open.st_ino == named.st_ino;
}

/* Opens and locks the file. Then it checks that the path still leads to this file, which another
 * program may have finished and renamed before the lock was free. */
static bool open_locked(struct unfinished_file *unfinished, char *error, size_t error_size)
{
    enum { FLAGS = O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC };
    const char *path = unfinished->path;
    const int file = open(path, FLAGS, 0600);
    unfinished->file = file;
    if (file < 0) {
        const bool may_write = errno != EACCES && errno != EPERM && errno != EROFS;
        return EXPLAINED(false, error, error_size, "%s cannot be created: %s%s", path,
                         strerror(errno),
                         may_write ? ""
                                   : "; if the file itself exists and is writable, use `- > FILE` "
                                     "instead of its name");
    }
    if (destination_lock(file, false) && has_its_path(unfinished)) {
        return ftruncate(file, 0) == 0 || fail(path, "truncating", error, error_size);
    }
    (void)snprintf(error, error_size, "%s: another process is writing to it", path);
    errno = EBUSY;
    return false;
}

bool unfinished_file_create(struct unfinished_file *unfinished,
                            const struct destination *destination, char *error, size_t error_size)
{
    static const char suffix[] = ".unfinished";
    const size_t size = strlen(destination->path) + sizeof suffix;
    *unfinished = (struct unfinished_file){
        .destination = destination,
        .path = memory_new(1, size),
    };
    (void)snprintf(unfinished->path, size, "%s%s", destination->path, suffix);
    const bool is_open = open_locked(unfinished, error, error_size);
    if (!is_open) {
        if (unfinished->file >= 0) {
            (void)close(unfinished->file);
        }
        free(unfinished->path);
    }
    return is_open;
}

/* Renames a file unless the new name exists. NFS lacks RENAME_NOREPLACE, and some other file
 * systems also lack links. */
static bool rename_to_new(const char *from, const char *to)
{
    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) {
        return true;
    }
    if (errno != EEXIST && link(from, to) == 0) {
        return unlink(from) == 0;
    }
    if (errno == EEXIST || access(to, F_OK) == 0) {
        errno = EEXIST;
        return false;
    }
    return rename(from, to) == 0;
}

bool unfinished_file_finish(struct unfinished_file *unfinished, const char *name, char *error,
                            size_t error_size)
{
    const struct destination *destination = unfinished->destination;
    const char *path = name != NULL ? name : destination->path;
    if (destination->replaces) {
        keep_permissions(&destination->replaced, unfinished->file);
    }
    if (fsync(unfinished->file) != 0) {
        return fail(unfinished->path, "syncing", error, error_size);
    }
    if (unfinished->interrupted != NULL && unfinished->interrupted()) {
        return EXPLAINED(false, error, error_size, "%s: interrupted", unfinished->path);
    }
    if (destination->replaces ? rename(unfinished->path, path) != 0
                              : !rename_to_new(unfinished->path, path)) {
        if (errno != EEXIST) {
            return fail(unfinished->path, "renaming", error, error_size);
        }
        (void)snprintf(error, error_size, "%s: another process created this file in the meantime",
                       path);
        errno = EEXIST;
        return false;
    }
    free(unfinished->path);
    unfinished->path = NULL;
    return destination_sync_name(destination) ||
           fail(path, "syncing its directory", error, error_size);
}

void unfinished_file_done(struct unfinished_file *unfinished)
{
    if (unfinished->path != NULL) {
        (void)unlink(unfinished->path);
    }
    (void)close(unfinished->file);
    free(unfinished->path);
}

/* ---- streams ---- */

bool destination_send(const struct destination *destination, int file, bool (*interrupted)(void))
{
    uint8_t piece[SEND_SIZE];
    off_t offset = 0;
    ssize_t size;
    while ((size = pread(file, piece, sizeof piece, offset)) > 0) {
        if (!write_all(destination->stream, slice_of(piece, (size_t)size), interrupted)) {
            return false;
        }
        offset += size;
    }
    return size == 0;
}

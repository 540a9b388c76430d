#include "io/request_file.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Whoever can write to the directory must not make root follow a link, or wait for a pipe. */
enum { OPEN_FLAGS = O_RDWR | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK };

struct request_file {
    int fd;
};

static struct request_file *file_new(int fd)
{
    struct request_file *file = memory_new(1, sizeof *file);
    file->fd = fd;
    return file;
}

/* Returns 0 or a negative errno. */
static int append_line(int fd, const char *text)
{
    char line[REQUEST_LINE_SIZE + 1];
    const int size = snprintf(line, sizeof line, "%.*s\n", REQUEST_LINE_SIZE - 1, text);
    const ssize_t written = write(fd, line, (size_t)size);
    return written == size ? 0 : written < 0 ? -errno : -ENOSPC;
}

/* Reads the last complete line. Returns the number of complete lines. */
static size_t read_last_line(int fd, char ret_line[REQUEST_LINE_SIZE])
{
    char bytes[2 * REQUEST_LINE_SIZE];
    const ssize_t size = pread(fd, bytes, sizeof bytes, 0);
    size_t count = 0;
    for (ssize_t begin = 0, at = 0; at < size; at++) {
        if (bytes[at] == '\n') {
            (void)snprintf(ret_line, REQUEST_LINE_SIZE, "%.*s", (int)(at - begin), bytes + begin);
            begin = at + 1;
            count++;
        }
    }
    return count;
}

static bool is_locked(int fd)
{
    return flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

/* ---- the tool ---- */

static bool has_waiting_tool(const char *path)
{
    const int fd = open(path, OPEN_FLAGS);
    const bool is_waiting = fd >= 0 && is_locked(fd);
    if (fd >= 0) {
        (void)close(fd);
    }
    return is_waiting;
}

int request_file_send(const char *path, const char *owner_path, const char *request,
                      struct request_file **ret_file)
{
    struct stat owner;
    if (stat(owner_path, &owner) != 0) {
        return -errno;
    }
    if (has_waiting_tool(path)) {
        return -EBUSY;
    }
    (void)unlink(path);
    const int fd = open(path, OPEN_FLAGS | O_CREAT | O_EXCL, 0600);
    if (fd < 0) {
        return errno == EEXIST ? -EBUSY : -errno;
    }
    const bool is_ready = flock(fd, LOCK_EX) == 0 && fchmod(fd, 0600) == 0 &&
                          (geteuid() != 0 || fchown(fd, owner.st_uid, (gid_t)-1) == 0);
    const int err = is_ready ? append_line(fd, request) : -errno;
    if (err != 0) {
        request_file_withdraw(file_new(fd), path);
        return err;
    }
    *ret_file = file_new(fd);
    return 0;
}

bool request_file_receive(const struct request_file *file, char ret_reply[REQUEST_LINE_SIZE])
{
    return read_last_line(file->fd, ret_reply) > 1;
}

void request_file_withdraw(struct request_file *file, const char *path)
{
    (void)unlink(path);
    request_file_finish(file, NULL);
}

/* ---- the server ---- */

static bool is_trusted(const char *directory, int fd)
{
    struct stat file;
    struct stat parent;
    return fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && (file.st_mode & 077) == 0 &&
           (file.st_uid == geteuid() ||
            (stat(directory, &parent) == 0 && file.st_uid == parent.st_uid));
}

struct request_file *request_file_take(const char *directory, const char *path,
                                       char ret_request[REQUEST_LINE_SIZE])
{
    const int fd = open(path, OPEN_FLAGS);
    if (fd < 0) {
        return NULL;
    }
    /* A tool locks the file before it writes, so a file with a line and no lock was left behind. */
    const size_t lines = is_trusted(directory, fd) ? read_last_line(fd, ret_request) : 0;
    if (lines > 0 && !is_locked(fd)) {
        (void)unlink(path);
    } else if (lines == 1) {
        return file_new(fd);
    }
    (void)close(fd);
    return NULL;
}

void request_file_finish(struct request_file *file, const char *reply)
{
    if (reply != NULL) {
        (void)append_line(file->fd, reply); /* Otherwise the tool times out. */
    }
    (void)close(file->fd);
    free(file);
}

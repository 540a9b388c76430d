#include "tools/common/spool.h"

#include "base/memory.h"
#include "config/program/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { FILL_SIZE = 256 * 1024 };

static bool is_set(const char *variable)
{
    return variable != NULL && variable[0] != '\0';
}

void spool_explain(const struct spool *spool, int number, char *error, size_t error_size)
{
    (void)snprintf(error, error_size,
                   "cannot use a temporary file in %s: %s; set TMPDIR to another directory",
                   spool->folder, strerror(number));
}

/* Returns 0 or an errno. */
static int create_in(struct spool *spool, const char *folder)
{
    char name[PATH_MAX];
    (void)snprintf(name, sizeof name, "%s/kvapp-backup-XXXXXX", folder);
    const int file = mkostemp(name, O_CLOEXEC);
    if (file < 0) {
        return errno;
    }
    (void)unlink(name);
    *spool = (struct spool){.file = file, .folder = folder};
    (void)snprintf(spool->path, sizeof spool->path, "/proc/self/fd/%d", file);
    return 0;
}

/* A container may be able to write only to its data directory. /tmp comes last, because it is in
 * memory on many systems, and a backup may be large. */
bool spool_open(struct spool *spool, char *error, size_t error_size)
{
    const char *chosen = getenv("TMPDIR");
    const char *data = getenv("KVAPP_DATA_DIR");
    *spool = (struct spool){.file = -1, .folder = is_set(chosen) ? chosen : "/var/tmp"};
    const int number = create_in(spool, spool->folder);
    const bool is_open =
        number == 0 || (!is_set(chosen) && ((is_set(data) && create_in(spool, data) == 0) ||
                                            create_in(spool, "/tmp") == 0));
    if (!is_open) {
        spool_explain(spool, number, error, error_size);
    }
    return is_open;
}

void spool_close(struct spool *spool)
{
    (void)close(spool->file);
    spool->file = -1;
}

bool spool_fill(struct spool *spool, int from, char *error, size_t error_size)
{
    uint8_t *bytes = memory_new(1, FILL_SIZE);
    bool filled = true;
    ssize_t size = 1;
    while (filled && size != 0) {
        size = read(from, bytes, FILL_SIZE);
        if (size < 0 && errno != EINTR) {
            (void)snprintf(error, error_size, "read failed: %s", strerror(errno));
            filled = false;
        } else if (size > 0 && !destination_write(spool->file, slice_of(bytes, (size_t)size))) {
            spool_explain(spool, errno, error, error_size);
            filled = false;
        }
    }
    free(bytes);
    return filled;
}

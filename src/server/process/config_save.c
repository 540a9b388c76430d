#include "server/process/config_save.h"

#include "tools/common/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Returns false with errno set, and leaves nothing behind. */
static bool replace(const struct destination *destination, struct slice text)
{
    struct buf name = {0};
    buf_print(&name, "%s.XXXXXX", destination->path);
    buf_put_u8(&name, 0);
    char *temporary = (char *)name.data;
    const int file = mkostemp(temporary, O_CLOEXEC);
    bool replaced = file >= 0;
    if (replaced) {
        destination_keep_permissions(destination, file);
        replaced = destination_write(file, text) && fsync(file) == 0;
        replaced = close(file) == 0 && replaced;
        replaced = replaced && rename(temporary, destination->path) == 0;
        if (!replaced) {
            const int number = errno;
            (void)unlink(temporary);
            errno = number;
        }
    }
    buf_done(&name);
    return replaced && destination_sync_name(destination);
}

int config_save(const char *path, const struct config_change *changes, size_t count, char *error,
                size_t error_size)
{
    struct config_file *file = NULL;
    /* A user may have changed the file since the server read it. */
    if (config_file_read_first(path, error, error_size, &file) > 0) {
        config_file_free(file);
        return KV_ERR_INVALID;
    }
    struct buf text = {0};
    config_edit(buf_slice(&file->text), changes, count, &text);
    config_file_free(file);
    const struct destination_options options = {.force = true};
    struct destination destination;
    int err = 0;
    if (!destination_find(&destination, path, &options, error, error_size)) {
        err = KV_ERR_IO;
    } else {
        if (destination.path == NULL) {
            (void)snprintf(error, error_size, "%s is not a regular file", path);
            err = KV_ERR_INVALID;
        } else if (!replace(&destination, buf_slice(&text))) {
            (void)snprintf(error, error_size, "%s cannot be replaced: %s", path,
                           errno == EBUSY ? "it is a mount of its own; mount its directory instead"
                                          : strerror(errno));
            err = KV_ERR_IO;
        }
        destination_done(&destination);
    }
    buf_done(&text);
    return err;
}

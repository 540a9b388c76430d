#include "program/config_save.h"

#include "program/destination.h"

#include <errno.h>
#include <stdio.h>

/* Returns false with errno set. */
static bool replace(const struct destination *destination, struct slice text)
{
    const struct stat *old = destination->replaces ? &destination->replaced : NULL;
    return destination_replace(destination->path, text, old, 0600) &&
           destination_sync_name(destination);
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
    const int err = config_save_text(path, buf_slice(&text), error, error_size);
    buf_done(&text);
    return err;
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

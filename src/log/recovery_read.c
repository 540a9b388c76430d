/* Opens and reads files for recovery, and retries failed operations (read_retry.h). */
#include "log/recovery.h"

#include "log/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void on_opened(struct read_retry *read, int64_t result)
{
    struct storage_recovery *recovery = CONTAINER_OF(read, struct storage_recovery, read);
    recovery->op.file = read->file;
    if (read_error_is_damage(result) && recovery->unreadable[0] == '\0') {
        (void)snprintf(recovery->unreadable, sizeof recovery->unreadable,
                       "%s/%s cannot be opened: %s", recovery->storage->path, recovery->name.text,
                       io_error_sentence(result));
    }
    recovery_op_done(recovery, result);
}

void recovery_open_file(struct storage_recovery *recovery, recovery_step *step, const char *name,
                        unsigned flags)
{
    (void)recovery_begin(recovery, step, "opening", name);
    recovery->opens = true;
    char *path = storage_path(recovery->storage, name);
    recovery->read.io = recovery->storage->io;
    recovery->read.on_done = on_opened;
    read_retry_open(&recovery->read, path, flags);
    free(path);
}

static void on_read(struct read_retry *read, int64_t result)
{
    struct storage_recovery *recovery = CONTAINER_OF(read, struct storage_recovery, read);
    recovery->log_is_unreadable =
        recovery->log_is_unreadable ||
        (read->error != 0 && data_file_of(recovery->name.text).kind == DATA_FILE_SEGMENT);
    if (read->error != 0 && recovery->unreadable[0] == '\0') {
        (void)snprintf(recovery->unreadable, sizeof recovery->unreadable,
                       "%s cannot be read at offset %" PRIu64 ": %s", recovery->name.text,
                       read->error_offset, io_error_sentence(read->error));
        TRACE(recovery->storage->trace, TRACE_WARN, "%s/%s", recovery->storage->path,
              recovery->unreadable);
    }
    recovery_op_done(recovery, result);
}

void recovery_read(struct storage_recovery *recovery, recovery_step *step, const char *name,
                   uint64_t offset, void *bytes, size_t size)
{
    (void)recovery_begin(recovery, step, "reading", name);
    recovery->read.io = recovery->storage->io;
    recovery->read.on_done = on_read;
    recovery->read.salvages = true;
    /* Do not repeat each read of a disk that fails in many places. */
    recovery->read.once = recovery->unreadable[0] != '\0' || recovery->storage->tail_tries > 0;
    read_retry_start(&recovery->read, recovery->file, offset, bytes, size);
}

void recovery_sync(struct storage_recovery *recovery, recovery_step *step, const char *name)
{
    io_sync(recovery->storage->io, recovery_begin(recovery, step, "syncing", name), recovery->file);
}

void recovery_sync_directory(struct storage_recovery *recovery, recovery_step *step)
{
    io_sync(recovery->storage->io, recovery_begin(recovery, step, "syncing the directory", ""),
            recovery->storage->directory);
}

void recovery_close_file(struct storage_recovery *recovery)
{
    if (recovery->file != recovery->tail_file) {
        io_file_close(recovery->storage->io, recovery->file);
    }
    recovery->file = NULL;
}

void recovery_close_tail(struct storage_recovery *recovery)
{
    if (recovery->file != recovery->tail_file) {
        io_file_close(recovery->storage->io, recovery->tail_file);
    }
    recovery->tail_file = NULL;
}

/*
 * Opens a segment and reads it through a window in memory. Used by recovery_log.c and, if the log
 * is damaged, by recovery_loss_bound.c.
 *
 *     open ─► sync, if it may hold the end of the log ─► size ─► header ─► entered
 *     recovery_segment_bytes ──not in the window──► read ─► continue
 *
 * The window holds WINDOW_SIZE bytes, or one whole batch if that is larger.
 */
#include "log/recovery.h"

#include "log/storage_internal.h"

#include <stdio.h>

enum { WINDOW_SIZE = 1024 * 1024 };

static void window_read(struct storage_recovery *recovery)
{
    recovery->bytes.size += (size_t)recovery->result;
    if (recovery->bytes.size < recovery->window_wanted) {
        recovery->reader->on_damaged(recovery, KV_ERR_DAMAGED,
                                     "damaged: the file became shorter while it was read");
        return;
    }
    recovery->reader->resume(recovery);
}

const uint8_t *recovery_segment_bytes(struct log_walk *log, uint64_t size)
{
    struct storage_recovery *recovery = CONTAINER_OF(log, struct storage_recovery, log);
    CHECK(log->position + size <= log->end);
    uint64_t at = log->position - recovery->window_offset;
    if (log->position >= recovery->window_offset && at + size <= recovery->bytes.size) {
        return recovery->bytes.data + at;
    }
    if (log->position >= recovery->window_offset && at <= recovery->bytes.size) {
        buf_consume(&recovery->bytes, (size_t)at);
    } else {
        buf_clear(&recovery->bytes);
    }
    recovery->window_offset = log->position;
    uint64_t have = recovery->bytes.size;
    uint64_t left = log->end - log->position - have;
    uint64_t more = size - have < WINDOW_SIZE ? WINDOW_SIZE : size - have;
    more = more < left ? more : left;
    recovery->window_wanted = have + more;
    uint8_t *bytes = buf_reserve(&recovery->bytes, (size_t)more);
    recovery_read(recovery, window_read, recovery->segment_file.text, log->position + have, bytes,
                  (size_t)more);
    return NULL;
}

/* ---- the header ---- */

static void header_read(struct storage_recovery *recovery)
{
    struct segment segment = {0};
    int err = recovery->result < SECTOR_SIZE
                  ? KV_ERR_DAMAGED
                  : data_dir_judge_segment(&recovery->dir, recovery->number, recovery->bytes.data,
                                           &segment);
    if (err != 0) {
        recovery->reader->on_damaged(
            recovery, err,
            err == KV_ERR_MISMATCH
                ? "this log segment belongs to another server, so this server's own is missing"
                : "damaged at offset 0: the segment header is invalid");
        return;
    }
    log_walk_enter(&recovery->log, &segment, recovery->file_size);
    recovery->window_offset = 0;
    buf_clear(&recovery->bytes);
    recovery->reader->on_entered(recovery);
}

static void size_read(struct storage_recovery *recovery)
{
    recovery->file_size = (uint64_t)recovery->result;
    buf_clear(&recovery->bytes);
    uint8_t *bytes = buf_reserve(&recovery->bytes, SECTOR_SIZE);
    recovery_read(recovery, header_read, recovery->segment_file.text, 0, bytes, SECTOR_SIZE);
}

static void read_size(struct storage_recovery *recovery)
{
    io_size(
        recovery->storage->io,
        recovery_begin(recovery, size_read, "reading the file size", recovery->segment_file.text),
        recovery->file);
}

static void synced(struct storage_recovery *recovery)
{
    io_forget(recovery->storage->io, recovery->file);
    read_size(recovery);
}

static void opened(struct storage_recovery *recovery)
{
    if (recovery->result < 0 && read_error_is_damage(recovery->result)) {
        char what[128];
        (void)snprintf(what, sizeof what, "this log segment cannot be opened: %s",
                       io_error_sentence(recovery->result));
        recovery->reader->on_damaged(recovery, KV_ERR_DAMAGED, what);
        return;
    }
    if (recovery->result < 0) {
        recovery_fail_io(recovery, recovery->result, "opening", recovery->segment_file.text);
        return;
    }
    recovery->file = recovery->op.file;
    /* The newest batch is in the last segment, or in the one before an empty last one. */
    if (recovery->reader->syncs_end &&
        recovery->number + 1 >= data_dir_last_segment(&recovery->dir)) {
        recovery_sync(recovery, synced, recovery->segment_file.text);
    } else {
        read_size(recovery);
    }
}

void recovery_open_segment(struct storage_recovery *recovery, uint64_t number,
                           const struct segment_reader *reader)
{
    recovery_close_file(recovery);
    recovery->number = number;
    recovery->reader = reader;
    recovery->segment_file = segment_name(number);
    recovery_open_file(recovery, opened, recovery->segment_file.text, 0);
    recovery->what = NULL; /* `opened` tells damage from other errors. */
}

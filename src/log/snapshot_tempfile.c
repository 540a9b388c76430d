#include "log/snapshot_tempfile.h"

#include "base/mutation.h"
#include "log/storage_internal.h"

#include <errno.h>

enum { SYNC_SIZE = 4 * 1024 * 1024 };

static void on_op_done(struct io_file_op *op, int64_t result);
static void on_timer(struct io_timer *timer);
static void rename_start(struct snapshot_tempfile *tempfile);

void snapshot_tempfile_init(struct snapshot_tempfile *tempfile, struct storage *storage,
                            const char *name,
                            void (*on_done)(struct snapshot_tempfile *tempfile, int64_t result))
{
    *tempfile = (struct snapshot_tempfile){.storage = storage, .name = name, .on_done = on_done};
    io_timer_init(&tempfile->timer, on_timer);
}

/* Calls `on_done`. If another file waited until this one was renamed, renames that file next. */
static void answer(struct snapshot_tempfile *tempfile, int64_t result)
{
    struct snapshot_list *snapshots = &tempfile->storage->snapshots;
    struct snapshot_tempfile *next = NULL;
    if (snapshots->renaming == tempfile) {
        snapshots->renaming = NULL;
        next = snapshots->waiting;
        snapshots->waiting = NULL;
    }
    tempfile->on_done(tempfile, result);
    if (next != NULL) {
        rename_start(next);
    }
}

static void on_timer(struct io_timer *timer)
{
    struct snapshot_tempfile *tempfile = CONTAINER_OF(timer, struct snapshot_tempfile, timer);
    struct storage *storage = tempfile->storage;
    answer(tempfile, snapshot_may_write(storage) ? tempfile->result : -ECANCELED);
    storage_continue(storage);
}

/* Calls `on_done` from io_run. */
static void answer_later(struct snapshot_tempfile *tempfile, int64_t result)
{
    tempfile->result = result;
    io_timer_set(tempfile->storage->io, &tempfile->timer, 0);
}

/* Returns true if writing is not allowed any more, and then calls `on_done` from io_run. */
static bool is_stopped(struct snapshot_tempfile *tempfile)
{
    bool stopped = !snapshot_may_write(tempfile->storage);
    if (stopped) {
        answer_later(tempfile, -ECANCELED);
    }
    return stopped;
}

void snapshot_tempfile_done(struct snapshot_tempfile *tempfile)
{
    io_file_close(tempfile->storage->io, tempfile->file);
    tempfile->file = NULL;
}

static struct io_file_op *begin(struct snapshot_tempfile *tempfile, const char *what,
                                void (*step)(struct snapshot_tempfile *tempfile))
{
    tempfile->what = what;
    tempfile->step = step;
    tempfile->op = (struct io_file_op){.on_done = on_op_done};
    return &tempfile->op;
}

static void opened(struct snapshot_tempfile *tempfile)
{
    tempfile->file = tempfile->op.file;
    answer(tempfile, 0);
}

static void removed(struct snapshot_tempfile *tempfile);
static void open_after_cleanup(struct snapshot_tempfile *tempfile);
static void unlinked(struct snapshot_tempfile *tempfile);

static void on_op_done(struct io_file_op *op, int64_t result)
{
    struct snapshot_tempfile *tempfile = CONTAINER_OF(op, struct snapshot_tempfile, op);
    struct storage *storage = tempfile->storage;
    bool may_fail = tempfile->step == removed || tempfile->step == open_after_cleanup ||
                    tempfile->step == unlinked;
    tempfile->result = result;
    if (result < 0 && storage_io_error(result) == KV_ERR_FULL) {
        segment_prealloc_note_shortage(&storage->prealloc);
    }
    if (result >= 0 && tempfile->step == opened) {
        tempfile->file = op->file;
    }
    if (!snapshot_may_write(storage) && tempfile->step != unlinked) {
        answer(tempfile, -ECANCELED);
    } else if (result < 0 && !may_fail) {
        answer(tempfile, result);
    } else {
        tempfile->step(tempfile);
    }
    storage_continue(storage);
}

/* ---- opening ---- */

static void open_after_cleanup(struct snapshot_tempfile *tempfile)
{
    storage_open_file(tempfile->storage, begin(tempfile, "opening", opened), tempfile->name,
                      tempfile->size == 0 ? IO_OPEN_CREATE : 0);
}

/* On a full disk, the older snapshot gives its space and its inode to the new one. It does
 * the same for a received snapshot if the disk was full recently. */
static void make_room_and_open(struct snapshot_tempfile *tempfile)
{
    struct storage *storage = tempfile->storage;
    const uint64_t older = storage->snapshots.older;
    const bool is_short =
        storage_is_full(storage) || storage->snapshots.keeps_one ||
        (!tempfile->renews && io_now_us(storage->io) < storage->prealloc.short_until_us);
    if (older == 0 || !is_short) {
        open_after_cleanup(tempfile);
        return;
    }
    snapshot_list_forget(&storage->snapshots, older);
    storage->snapshots.older = 0;
    storage_unlink_file(storage, begin(tempfile, "removing the older snapshot", open_after_cleanup),
                        snapshot_name(older).text);
}

static void removed(struct snapshot_tempfile *tempfile)
{
    if (tempfile->result < 0 && tempfile->result != -ENOENT) {
        answer(tempfile, tempfile->result);
        return;
    }
    make_room_and_open(tempfile);
}

void snapshot_tempfile_create(struct snapshot_tempfile *tempfile)
{
    if (is_stopped(tempfile)) {
        return;
    }
    storage_unlink_file(tempfile->storage, begin(tempfile, "removing an old file", removed),
                        tempfile->name);
}

void snapshot_tempfile_resume(struct snapshot_tempfile *tempfile, uint64_t size)
{
    if (is_stopped(tempfile)) {
        return;
    }
    tempfile->size = size;
    make_room_and_open(tempfile);
}

/* ---- appending ---- */

static void synced(struct snapshot_tempfile *tempfile)
{
    tempfile->unsynced = 0;
    answer(tempfile, 0);
}

void snapshot_tempfile_sync(struct snapshot_tempfile *tempfile)
{
    if (is_stopped(tempfile)) {
        return;
    }
    io_sync(tempfile->storage->io, begin(tempfile, "syncing", synced), tempfile->file);
}

static void appended(struct snapshot_tempfile *tempfile)
{
    CHECK((uint64_t)tempfile->result == tempfile->appending);
    tempfile->size += tempfile->appending;
    tempfile->unsynced += tempfile->appending;
    if (tempfile->unsynced >= SYNC_SIZE) {
        snapshot_tempfile_sync(tempfile);
        return;
    }
    answer(tempfile, 0);
}

void snapshot_tempfile_append(struct snapshot_tempfile *tempfile, struct slice bytes)
{
    if (is_stopped(tempfile)) {
        return;
    }
    if (bytes.size == 0) {
        answer_later(tempfile, 0);
        return;
    }
    tempfile->appending = bytes.size;
    tempfile->part = (struct iovec){
        .iov_base = (void *)(uintptr_t)bytes.data,
        .iov_len = bytes.size,
    };
    io_write(tempfile->storage->io, begin(tempfile, "writing", appended), tempfile->file,
             tempfile->size, &tempfile->part, 1, 0);
}

/* ---- finishing ---- */

/* If the file could not be removed, the next start does it. */
static void unlinked(struct snapshot_tempfile *tempfile)
{
    answer(tempfile, 0);
}

static void directory_synced(struct snapshot_tempfile *tempfile)
{
    struct storage *storage = tempfile->storage;
    const bool was_missing = storage->snapshots.is_missing;
    uint64_t gone = snapshot_list_add(&storage->snapshots, tempfile->header, tempfile->size,
                                      tempfile->membership);
    if (gone == 0 && !was_missing) {
        answer(tempfile, 0);
        return;
    }
    storage_unlink_file(storage, begin(tempfile, "removing an old file", unlinked),
                        was_missing ? SNAPSHOT_DISCARD_NAME : snapshot_name(gone).text);
}

static void renamed(struct snapshot_tempfile *tempfile)
{
    struct storage *storage = tempfile->storage;
    if (MUTATION(trim_before_sync)) {
        directory_synced(tempfile);
        return;
    }
    io_sync(storage->io, begin(tempfile, "syncing the directory", directory_synced),
            storage->directory);
}

static void rename_start(struct snapshot_tempfile *tempfile)
{
    struct storage *storage = tempfile->storage;
    storage->snapshots.renaming = tempfile;
    if (!snapshot_may_write(storage)) {
        answer(tempfile, -ECANCELED);
        return;
    }
    uint64_t newest = storage->snapshots.newest.index;
    if (tempfile->header->index < newest ||
        (tempfile->header->index == newest && !tempfile->renews)) {
        answer(tempfile, -EEXIST);
        return;
    }
    storage_rename_file(storage, begin(tempfile, "renaming", renamed), tempfile->name,
                        snapshot_name(tempfile->header->index).text);
}

/* Renames only one file at a time. Otherwise the order in which the operations end would decide
 * which snapshot becomes the newest. */
static void synced_at_end(struct snapshot_tempfile *tempfile)
{
    struct snapshot_list *snapshots = &tempfile->storage->snapshots;
    snapshot_tempfile_done(tempfile);
    if (snapshots->renaming != NULL) {
        CHECK(snapshots->waiting == NULL);
        snapshots->waiting = tempfile;
        return;
    }
    rename_start(tempfile);
}

void snapshot_tempfile_finish(struct snapshot_tempfile *tempfile,
                              const struct snapshot_header *header, struct slice membership)
{
    if (is_stopped(tempfile)) {
        return;
    }
    tempfile->header = header;
    tempfile->membership = membership;
    io_sync(tempfile->storage->io, begin(tempfile, "syncing", synced_at_end), tempfile->file);
}

void snapshot_tempfile_discard(struct snapshot_tempfile *tempfile)
{
    if (is_stopped(tempfile)) {
        return;
    }
    snapshot_tempfile_done(tempfile);
    storage_unlink_file(tempfile->storage, begin(tempfile, "removing", unlinked), tempfile->name);
}

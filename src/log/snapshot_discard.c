/*
 * Removes all snapshots before a new one exists, to make room for it: see storage_snapshot_discard.
 *
 *     create discard.tmp ─► sync directory ─► remove snapshot.part, the older and the newest file
 *
 * If recovery finds neither a snapshot nor the beginning of the log, the log is lost. The empty
 * file discard.tmp tells recovery to delete the remains, which would otherwise keep the disk full
 * in damaged-N/ (quarantine.c). Safety does not depend on that file, so errors are ignored here.
 * The next snapshot removes it.
 */
#include "log/snapshot.h"

#include "base/memory.h"
#include "log/storage_internal.h"

#include <stdlib.h>

enum discard_step { MARK, SYNC, REMOVE_PART, REMOVE_OLDER, REMOVE_NEWEST, END };

struct snapshot_discard {
    struct snapshot_work work;
    struct io_file_op op;
    enum discard_step step; /* in flight */
    uint64_t older;
    uint64_t newest;
    uint64_t index; /* up to which the log is compacted */
};

static void on_op_done(struct io_file_op *op, int64_t result);

static void discard_free(struct snapshot_work *work)
{
    work->storage->snapshots.is_discarding = false;
    free(CONTAINER_OF(work, struct snapshot_discard, work));
}

static void start_step(struct snapshot_discard *discard)
{
    struct storage *storage = discard->work.storage;
    struct io_file_op *op = &discard->op;
    *op = (struct io_file_op){.on_done = on_op_done};
    const enum discard_step step = snapshot_may_write(storage) ? discard->step : END;
    switch (step) {
    case MARK:
        storage_open_file(storage, op, SNAPSHOT_DISCARD_NAME, IO_OPEN_CREATE);
        break;
    case SYNC:
        io_sync(storage->io, op, storage->directory);
        break;
    case REMOVE_PART:
        storage_compact(storage, discard->index + 1);
        storage_unlink_file(storage, op, SNAPSHOT_RECEIVE_NAME);
        break;
    case REMOVE_OLDER:
        storage_unlink_file(storage, op, snapshot_name(discard->older).text);
        break;
    case REMOVE_NEWEST:
        storage_unlink_file(storage, op, snapshot_name(discard->newest).text);
        break;
    case END:
        snapshot_work_end(&discard->work);
        break;
    }
}

static void on_op_done(struct io_file_op *op, int64_t result)
{
    struct snapshot_discard *discard = CONTAINER_OF(op, struct snapshot_discard, op);
    struct storage *storage = discard->work.storage;
    if (discard->step == MARK && result >= 0) {
        io_file_close(storage->io, op->file);
    }
    discard->step++;
    start_step(discard);
    storage_continue(storage);
}

bool storage_snapshot_may_discard(const struct storage *storage)
{
    return snapshot_may_write(storage) && list_empty(&storage->snapshots.works) &&
           storage_snapshot_kept_size(storage) == 0;
}

void storage_snapshot_discard(struct storage *storage, uint64_t index)
{
    struct snapshot_list *snapshots = &storage->snapshots;
    CHECK(storage_snapshot_may_discard(storage));
    struct snapshot_discard *discard = memory_new(1, sizeof *discard);
    discard->older = snapshots->older;
    discard->newest = snapshots->newest.index;
    discard->index = index;
    snapshot_list_forget(snapshots, discard->older);
    snapshot_list_forget(snapshots, discard->newest);
    snapshots->older = 0;
    snapshots->newest = (struct snapshot_header){0};
    snapshots->newest_size = 0;
    snapshots->is_discarding = true;
    snapshots->is_missing = true;
    snapshot_work_begin(&discard->work, storage, discard_free);
    discard->work.busy = true;
    start_step(discard);
}

bool storage_snapshot_is_discarding(const struct storage *storage)
{
    return storage->snapshots.is_discarding;
}

bool storage_snapshot_is_missing(const struct storage *storage)
{
    return storage->snapshots.is_missing;
}

/*
 * Keeps snapshots from before the newest two: see storage_snapshot_keep. A restart does not depend
 * on them, so their removal needs no order and no sync. If it fails, the next start repeats it.
 */
#include "log/snapshot.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "log/storage_internal.h"

#include <stdlib.h>

struct snapshot_removal {
    struct snapshot_work work;
    struct io_file_op op;
};

static void removal_free(struct snapshot_work *work)
{
    free(CONTAINER_OF(work, struct snapshot_removal, work));
}

static void on_removed(struct io_file_op *op, int64_t)
{
    struct snapshot_removal *removal = CONTAINER_OF(op, struct snapshot_removal, op);
    struct storage *storage = removal->work.storage;
    snapshot_work_end(&removal->work);
    storage_continue(storage);
}

static void remove_file(struct storage *storage, uint64_t index)
{
    struct snapshot_removal *removal = memory_new(1, sizeof *removal);
    snapshot_work_begin(&removal->work, storage, removal_free);
    removal->work.busy = true;
    removal->op.on_done = on_removed;
    storage_unlink_file(storage, &removal->op, snapshot_name(index).text);
}

/* Whether the file exists only because it is kept. */
static bool is_extra(const struct snapshot_list *snapshots, struct snapshot_file file)
{
    return file.index != 0 && file.index != snapshots->older &&
           file.index != snapshots->newest.index;
}

static struct snapshot_file find_file(const struct snapshot_list *snapshots, uint64_t index)
{
    if (index == snapshots->newest.index) {
        return (struct snapshot_file){index, snapshots->newest_size};
    }
    if (index == snapshots->older) {
        return (struct snapshot_file){index, snapshots->older_size};
    }
    for (size_t i = 0; i < SNAPSHOTS_KEPT; i++) {
        if (snapshots->kept[i].index == index) {
            return snapshots->kept[i];
        }
    }
    return (struct snapshot_file){0};
}

void storage_snapshot_keep(struct storage *storage, const uint64_t indexes[SNAPSHOTS_KEPT])
{
    struct snapshot_list *snapshots = &storage->snapshots;
    const struct snapshot_list before = *snapshots;
    if (!snapshot_may_write(storage)) {
        return;
    }
    for (size_t i = 0; i < SNAPSHOTS_KEPT; i++) {
        snapshots->kept[i] = find_file(&before, indexes[i]);
    }
    for (size_t i = 0; i < SNAPSHOTS_KEPT; i++) {
        const struct snapshot_file file = before.kept[i];
        if (is_extra(snapshots, file) && !snapshot_list_keeps(snapshots, file.index)) {
            remove_file(storage, file.index);
        }
    }
}

/* Returns the index before the first entry that the log has on the disk. */
static uint64_t log_base(const struct storage *storage)
{
    const struct extents *extents = &storage->extents;
    return larger(storage->terms.base.index, extents->count == 0 ? 0 : extents->at[0].first - 1);
}

uint64_t storage_snapshot_find_base(const struct storage *storage, uint64_t from)
{
    const struct snapshot_list *snapshots = &storage->snapshots;
    const uint64_t lowest = larger(from, log_base(storage));
    uint64_t indexes[SNAPSHOTS_KEPT + 2] = {snapshots->newest.index, snapshots->older};
    for (size_t i = 0; i < SNAPSHOTS_KEPT; i++) {
        indexes[i + 2] = snapshots->kept[i].index;
    }
    uint64_t found = lowest == 0 && !snapshots->is_missing ? 0 : SNAPSHOT_NO_BASE;
    for (size_t i = 0; i < sizeof indexes / sizeof indexes[0]; i++) {
        found = indexes[i] != 0 && indexes[i] >= lowest ? least(found, indexes[i]) : found;
    }
    return found;
}

uint64_t storage_snapshot_kept_size(const struct storage *storage)
{
    const struct snapshot_list *snapshots = &storage->snapshots;
    uint64_t size = 0;
    for (size_t i = 0; i < SNAPSHOTS_KEPT; i++) {
        size += is_extra(snapshots, snapshots->kept[i]) ? snapshots->kept[i].size : 0;
    }
    return size;
}

bool snapshot_list_keeps(const struct snapshot_list *snapshots, uint64_t index)
{
    bool keeps = false;
    for (size_t i = 0; i < SNAPSHOTS_KEPT; i++) {
        keeps = keeps || snapshots->kept[i].index == index;
    }
    return keeps;
}

void snapshot_list_forget(struct snapshot_list *snapshots, uint64_t index)
{
    for (size_t i = 0; i < SNAPSHOTS_KEPT; i++) {
        if (snapshots->kept[i].index == index) {
            snapshots->kept[i] = (struct snapshot_file){0};
        }
    }
}

bool snapshot_list_adopt(struct storage *storage, uint64_t index)
{
    struct snapshot_list *snapshots = &storage->snapshots;
    for (size_t i = 0; i < SNAPSHOTS_KEPT && index >= log_base(storage); i++) {
        if (snapshots->kept[i].index == 0) {
            snapshots->kept[i] = (struct snapshot_file){index, snapshots->newest_size};
            return true;
        }
    }
    return false;
}

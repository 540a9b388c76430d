#include "log/snapshot_list.h"

#include "log/storage_internal.h"

#include <stdio.h>

void snapshot_list_init(struct snapshot_list *snapshots)
{
    *snapshots = (struct snapshot_list){0};
    list_init(&snapshots->works);
}

void snapshot_list_done(struct snapshot_list *snapshots)
{
    while (!list_empty(&snapshots->works)) {
        snapshot_work_end(CONTAINER_OF(snapshots->works.next, struct snapshot_work, node));
    }
    buf_done(&snapshots->membership);
}

bool snapshot_list_is_busy(const struct snapshot_list *snapshots)
{
    LIST_EACH (struct snapshot_work, work, &snapshots->works, node) {
        if (work->busy) {
            return true;
        }
    }
    return false;
}

uint64_t snapshot_list_add(struct snapshot_list *snapshots, const struct snapshot_header *header,
                           uint64_t size, struct slice membership)
{
    CHECK(header->index >= snapshots->newest.index);
    uint64_t gone = 0;
    if (header->index > snapshots->newest.index) {
        gone = snapshot_list_keeps(snapshots, snapshots->older) ? 0 : snapshots->older;
        snapshots->older = snapshots->newest.index;
        snapshots->older_size = snapshots->newest_size;
    }
    snapshots->is_missing = false;
    snapshots->newest = *header;
    snapshots->newest_size = size;
    buf_set(&snapshots->membership, membership);
    return gone;
}

uint64_t storage_snapshot_newest(const struct storage *storage)
{
    return storage->snapshots.newest.index;
}

uint64_t storage_snapshot_oldest(const struct storage *storage)
{
    return storage->snapshots.older;
}

uint64_t storage_snapshot_newest_size(const struct storage *storage)
{
    return storage->snapshots.newest_size;
}

void storage_snapshot_keep_one(struct storage *storage, bool keeps_one)
{
    storage->snapshots.keeps_one = keeps_one;
}

void snapshot_work_begin(struct snapshot_work *work, struct storage *storage,
                         void (*free_work)(struct snapshot_work *work))
{
    CHECK(storage->state == STORAGE_OPEN);
    work->storage = storage;
    work->free = free_work;
    list_push_new(&storage->snapshots.works, &work->node);
}

void snapshot_work_end(struct snapshot_work *work)
{
    list_remove(&work->node);
    work->free(work);
}

bool snapshot_may_write(const struct storage *storage)
{
    return storage->state == STORAGE_OPEN && storage->error == 0 && !storage->awaits_leader;
}

void snapshot_sentence(char *text, size_t size, const struct storage *storage, const char *name,
                       const char *format, ...)
{
    int used = snprintf(text, size, "%s/%s", storage->path, name);
    if (used < 0 || (size_t)used >= size) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    /* clang-tidy 14 sees va_start only in the first of several files that it is given. */
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    (void)vsnprintf(text + used, size - (size_t)used, format, arguments);
    va_end(arguments);
}

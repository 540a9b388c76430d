#include "log/segment_prealloc.h"

#include "base/amounts.h"
#include "io/zeros.h"
#include "log/log_read.h"
#include "log/storage_internal.h"

#include <inttypes.h>

static const char spare_name[] = "spare.tmp";

static void on_op_done(struct io_file_op *op, int64_t result);
static void created(struct segment_prealloc *prealloc);
static void fill(struct segment_prealloc *prealloc);
static void recycle_open(struct segment_prealloc *prealloc);
static void recycle_renamed(struct segment_prealloc *prealloc);
static void unlinked(struct segment_prealloc *prealloc);
static void header_write(struct segment_prealloc *prealloc);

static void end(struct segment_prealloc *prealloc)
{
    prealloc->busy = false;
    prealloc->step = NULL;
}

static void on_pause_over(struct io_timer *timer)
{
    struct segment_prealloc *prealloc = CONTAINER_OF(timer, struct segment_prealloc, pause);
    segment_prealloc_continue(prealloc);
}

static void on_growth_over(struct io_timer *timer)
{
    segment_prealloc_continue(CONTAINER_OF(timer, struct segment_prealloc, growth));
}

void segment_prealloc_init(struct segment_prealloc *prealloc, struct storage *storage)
{
    prealloc->storage = storage;
    io_timer_init(&prealloc->pause, on_pause_over);
    io_timer_init(&prealloc->growth, on_growth_over);
}

void segment_prealloc_done(struct segment_prealloc *prealloc)
{
    CHECK(!prealloc->busy);
    io_timer_cancel(prealloc->storage->io, &prealloc->pause);
    io_timer_cancel(prealloc->storage->io, &prealloc->growth);
    end(prealloc);
}

/* Prepares the next operation, whose completion calls `step`. */
static struct io_file_op *begin(struct segment_prealloc *prealloc,
                                void (*step)(struct segment_prealloc *prealloc))
{
    prealloc->step = step;
    prealloc->op = (struct io_file_op){.on_done = on_op_done};
    return &prealloc->op;
}

static void abandon(struct segment_prealloc *prealloc)
{
    io_file_close(prealloc->storage->io, prealloc->file);
    prealloc->file = NULL;
    end(prealloc);
}

/* ---- no space ---- */

/* If the file is still there, the next attempt uses it. */
static void spare_unlinked(struct segment_prealloc *prealloc)
{
    struct io *io = prealloc->storage->io;
    uint64_t now_us = io_now_us(io);
    uint64_t pause_us = (now_us - prealloc->began_us) * PREALLOC_PAUSE_FACTOR;
    pause_us = pause_us < PREALLOC_PAUSE_US ? PREALLOC_PAUSE_US : pause_us;
    pause_us = pause_us > PREALLOC_PAUSE_US_MAX ? PREALLOC_PAUSE_US_MAX : pause_us;
    io_timer_set(io, &prealloc->pause, now_us + pause_us);
    end(prealloc);
}

void segment_prealloc_note_shortage(struct segment_prealloc *prealloc)
{
    prealloc->short_until_us = io_now_us(prealloc->storage->io) + PREALLOC_SHORTAGE_US;
}

static void note_full(struct segment_prealloc *prealloc)
{
    struct storage *storage = prealloc->storage;
    if (storage->state == STORAGE_OPENING && !prealloc->full) {
        TRACE(storage->trace, TRACE_WARN,
              "%s: not enough disk space for a log segment of %" PRIu64
              " bytes; startup continues once space is freed",
              storage->path, prealloc->segment.size);
    }
    prealloc->full = true;
    segment_prealloc_note_shortage(prealloc);
}

static void wait_for_space(struct segment_prealloc *prealloc)
{
    struct storage *storage = prealloc->storage;
    note_full(prealloc);
    if (prealloc->step == recycle_renamed && prealloc->recycles_freed) {
        prealloc->freed_first--; /* The rename failed, so this is still the first freed segment. */
    }
    io_file_close(storage->io, prealloc->file);
    prealloc->file = NULL;
    storage_unlink_file(storage, begin(prealloc, spare_unlinked), spare_name);
}

/* ---- operations ---- */

static void on_op_done(struct io_file_op *op, int64_t result)
{
    struct segment_prealloc *prealloc = CONTAINER_OF(op, struct segment_prealloc, op);
    struct storage *storage = prealloc->storage;
    prealloc->result = result;
    if (prealloc->stopped || storage->error != 0) {
        if (result >= 0 && (prealloc->step == created || prealloc->step == recycle_open)) {
            prealloc->file = op->file;
        }
        abandon(prealloc);
    } else if (prealloc->step == spare_unlinked) {
        spare_unlinked(prealloc);
    } else if (result < 0 && storage_io_error(result) == KV_ERR_FULL &&
               prealloc->step != unlinked) {
        wait_for_space(prealloc);
    } else if (result < 0) {
        storage_fail(storage, result, "preparing a log segment", spare_name);
        abandon(prealloc);
    } else {
        prealloc->step(prealloc);
    }
    storage_continue(storage);
}

/* ---- a new file ---- */

static void create_file(struct segment_prealloc *prealloc)
{
    prealloc->filled = 0;
    prealloc->segment.recycled = false;
    storage_open_file(prealloc->storage, begin(prealloc, created), spare_name, IO_OPEN_CREATE);
}

static void created(struct segment_prealloc *prealloc)
{
    prealloc->file = prealloc->op.file;
    fill(prealloc);
}

/* `result` is 0, or the number of zeros that were just written. */
static void fill(struct segment_prealloc *prealloc)
{
    prealloc->filled += (uint64_t)prealloc->result;
    uint64_t left = prealloc->segment.size - prealloc->filled;
    if (left == 0) {
        header_write(prealloc);
        return;
    }
    const struct io_zeros zeros = io_zeros();
    prealloc->part = (struct iovec){.iov_base = (void *)(uintptr_t)zeros.data,
                                    .iov_len = least(left, IO_ZEROS_SIZE)};
    io_write(prealloc->storage->io, begin(prealloc, fill), prealloc->file, prealloc->filled,
             &prealloc->part, 1, IO_WRITE_DURABLE | (zeros.is_contiguous ? 0 : IO_WRITE_CACHED));
}

/* ---- a freed file ---- */

static void recycle_size(struct segment_prealloc *prealloc)
{
    if ((uint64_t)prealloc->result == prealloc->segment.size) {
        header_write(prealloc);
        return;
    }
    /* The file was made for another segment size, and cannot be used. */
    io_file_close(prealloc->storage->io, prealloc->file);
    prealloc->file = NULL;
    storage_unlink_file(prealloc->storage, begin(prealloc, create_file), spare_name);
}

static void recycle_open(struct segment_prealloc *prealloc)
{
    prealloc->file = prealloc->op.file;
    io_size(prealloc->storage->io, begin(prealloc, recycle_size), prealloc->file);
}

static void recycle_synced(struct segment_prealloc *prealloc)
{
    storage_open_file(prealloc->storage, begin(prealloc, recycle_open), spare_name, 0);
}

static void recycle_renamed(struct segment_prealloc *prealloc)
{
    io_sync(prealloc->storage->io, begin(prealloc, recycle_synced), prealloc->storage->directory);
}

/* Starts to make the next segment from the file of segment `number`. */
static void recycle_start(struct segment_prealloc *prealloc, uint64_t number)
{
    storage_rename_file(prealloc->storage, begin(prealloc, recycle_renamed),
                        segment_name(number).text, spare_name);
}

static void recycle_freed(struct segment_prealloc *prealloc)
{
    prealloc->recycles_freed = true;
    prealloc->segment.recycled = true;
    recycle_start(prealloc, prealloc->freed_first++);
}

/* Makes a new segment from the file of the preallocated one, which lacks the layout that is now
 * wanted. If the file cannot be renamed, the next attempt replaces it. */
static void recycle_prepared(struct segment_prealloc *prealloc)
{
    struct storage *storage = prealloc->storage;
    struct writer *writer = &storage->writer;
    io_file_close(storage->io, writer->next_file);
    writer->next_file = NULL;
    segments_pop(&storage->segments);
    prealloc->recycles_freed = false;
    prealloc->segment.number = writer->next_segment.number;
    prealloc->segment.recycled = writer->next_segment.recycled;
    recycle_start(prealloc, prealloc->segment.number);
}

/* ---- header and name ---- */

static void ready(struct segment_prealloc *prealloc)
{
    struct storage *storage = prealloc->storage;
    struct io_file *file = prealloc->file;
    struct segment segment = prealloc->segment;
    prealloc->file = NULL;
    prealloc->full = false;
    end(prealloc);
    segments_push(&storage->segments, &segment);
    writer_segment_ready(&storage->writer, &segment, file);
    segment_prealloc_continue(prealloc);
}

static void renamed(struct segment_prealloc *prealloc)
{
    io_sync(prealloc->storage->io, begin(prealloc, ready), prealloc->storage->directory);
}

static void header_written(struct segment_prealloc *prealloc)
{
    CHECK(prealloc->result == SECTOR_SIZE);
    storage_rename_file(prealloc->storage, begin(prealloc, renamed), spare_name,
                        segment_name(prealloc->segment.number).text);
}

static void header_write(struct segment_prealloc *prealloc)
{
    struct storage *storage = prealloc->storage;
    prealloc->segment.salt = io_random(storage->io);
    segment_encode(&prealloc->segment, &storage->identity, prealloc->header);
    prealloc->part = (struct iovec){.iov_base = prealloc->header, .iov_len = SECTOR_SIZE};
    io_write(storage->io, begin(prealloc, header_written), prealloc->file, 0, &prealloc->part, 1,
             IO_WRITE_DURABLE);
}

static void unlinked(struct segment_prealloc *prealloc)
{
    end(prealloc);
    segment_prealloc_continue(prealloc);
}

/* Starts to make the next segment, from an existing file if possible. */
static void next_start(struct segment_prealloc *prealloc, bool has_freed)
{
    const struct storage *storage = prealloc->storage;
    size_t count = storage->segments.count;
    storage_segment_init(storage, &prealloc->segment);
    prealloc->segment.number = count == 0 ? 1 : storage->segments.at[count - 1].number + 1;
    prealloc->busy = true;
    io_timer_set(storage->io, &prealloc->growth, prealloc->began_us + PREALLOC_GROWTH_US);
    if (storage->writer.next_file != NULL) {
        recycle_prepared(prealloc);
    } else if (has_freed) {
        recycle_freed(prealloc);
    } else {
        create_file(prealloc);
    }
}

/* Returns how many freed segments are kept for reuse. */
static uint64_t freed_max(const struct segment_prealloc *prealloc)
{
    const struct storage *storage = prealloc->storage;
    if (storage->snapshots.is_missing) {
        return 0;
    }
    const bool is_short =
        storage->snapshots.keeps_one || io_now_us(storage->io) < prealloc->short_until_us;
    return io_timer_is_set(&prealloc->growth) && !is_short ? storage->segments.count : 1;
}

void segment_prealloc_continue(struct segment_prealloc *prealloc)
{
    struct storage *storage = prealloc->storage;
    if (prealloc->busy || prealloc->stopped || storage->error != 0 || storage->awaits_leader ||
        io_timer_is_set(&prealloc->pause)) {
        return;
    }
    prealloc->began_us = io_now_us(storage->io);
    const struct writer *writer = &storage->writer;
    bool has_freed = prealloc->freed_first < prealloc->freed_end &&
                     !log_read_uses_below(storage, prealloc->freed_end);
    if (writer->next_file == NULL || storage_needs_larger_sectors(storage, &writer->next_segment)) {
        next_start(prealloc, has_freed);
    } else if (has_freed && prealloc->freed_end - prealloc->freed_first > freed_max(prealloc)) {
        prealloc->busy = true;
        storage_unlink_file(storage, begin(prealloc, unlinked),
                            segment_name(prealloc->freed_first++).text);
    }
}

void segment_prealloc_retry(struct segment_prealloc *prealloc)
{
    io_timer_cancel(prealloc->storage->io, &prealloc->pause);
    segment_prealloc_continue(prealloc);
}

void segment_prealloc_recycle(struct segment_prealloc *prealloc, uint64_t first, uint64_t number)
{
    if (prealloc->freed_first == prealloc->freed_end) {
        prealloc->freed_first = first;
    }
    CHECK(number >= prealloc->freed_end);
    prealloc->freed_end = number;
    segment_prealloc_retry(prealloc);
}

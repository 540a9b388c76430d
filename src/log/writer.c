#include "log/writer.h"

#include "base/histogram.h"
#include "base/mutation.h"
#include "log/storage_internal.h"

static const uint8_t padding[PADDING_SIZE];

static void on_batch_written(struct io_file_op *op, int64_t result);

/* Adds bytes to the write: to its last part if they follow that in memory, otherwise as a new part.
 * Returns false if there are too many parts. */
static bool add_part(struct writer *writer, const uint8_t *bytes, size_t size)
{
    struct iovec *last = &writer->parts[writer->part_count - 1];
    if ((const uint8_t *)last->iov_base + last->iov_len == bytes && writer->part_count > 1) {
        last->iov_len += size;
        return true;
    }
    if (writer->part_count == WRITER_PARTS_MAX - PADDING_PARTS) {
        return false;
    }
    writer->parts[writer->part_count++] =
        (struct iovec){.iov_base = (void *)(uintptr_t)bytes, .iov_len = size};
    return true;
}

/* Adds zeros up to the end of the last sector. */
static void add_padding(struct writer *writer)
{
    const struct batch *batch = &writer->batch;
    uint64_t left = batch_disk_size(batch) - BATCH_HEADER_SIZE - batch->size;
    while (left > 0) {
        size_t size = left < sizeof padding ? (size_t)left : sizeof padding;
        writer->parts[writer->part_count++] =
            (struct iovec){.iov_base = (void *)(uintptr_t)padding, .iov_len = size};
        left -= size;
    }
}

/* Forms a batch of as many entries up to `last` as fit into `room` bytes on the disk. */
static void form_batch(struct writer *writer, uint64_t last, uint64_t room)
{
    struct storage *storage = writer->storage;
    struct batch *batch = &writer->batch;
    *batch = (struct batch){
        .sequence = writer->sequence + 1,
        .first_index = storage->synced_last + 1,
        .segment = writer->segment.number,
        .vote_sequence = storage->vote.content,
        .previous_term = log_terms_at(&storage->terms, storage->synced_last),
        .reset = storage->reset_staged,
        .sector_size = writer->segment.sector_size,
    };
    storage->reset_staged = false;
    writer->parts[0] = (struct iovec){.iov_base = writer->header, .iov_len = BATCH_HEADER_SIZE};
    writer->part_count = 1;
    uint64_t size_max = (room < BATCH_SIZE_MAX ? room : BATCH_SIZE_MAX) - BATCH_HEADER_SIZE;
    for (uint64_t index = batch->first_index; index <= last; index++) {
        struct slice entry = cache_entry(&storage->cache, index);
        if (batch->size + entry.size > size_max || !add_part(writer, entry.data, entry.size)) {
            break;
        }
        batch->size += (uint32_t)entry.size;
        batch->count++;
        batch->binding = batch_bind(batch->binding, get_u64(entry.data));
    }
    add_padding(writer);
}

static void add_extents(struct writer *writer)
{
    struct storage *storage = writer->storage;
    const struct batch *batch = &writer->batch;
    extents_batch_begin(&storage->extents, writer->segment.number, writer->offset,
                        batch->first_index);
    for (uint64_t i = 0; i < batch->count; i++) {
        extents_batch_entry(&storage->extents,
                            cache_entry(&storage->cache, batch->first_index + i).size);
    }
    extents_batch_end(&storage->extents, writer->offset + batch_disk_size(batch));
}

/* Continues in the preallocated segment. Returns false if there is none. */
static bool next_segment(struct writer *writer)
{
    if (writer->next_file == NULL) {
        return false;
    }
    io_file_close(writer->storage->io, writer->file);
    writer->file = writer->next_file;
    writer->segment = writer->next_segment;
    writer->offset = writer->segment.sector_size;
    writer->next_file = NULL;
    return true;
}

/* Whether the segment has room for the next entry, or for an empty batch. */
static bool has_room(const struct writer *writer, uint64_t last)
{
    uint64_t needed = BATCH_HEADER_SIZE;
    uint64_t first = writer->storage->synced_last + 1;
    if (!writer->writes_end_marker && first <= last) {
        needed += cache_entry(&writer->storage->cache, first).size;
    }
    return writer->file != NULL && writer->segment.size - writer->offset >= needed;
}

/* Whether the preallocated segment has the layout that the current one lacks. */
static bool should_change_segment(const struct writer *writer)
{
    return writer->next_file != NULL &&
           storage_needs_larger_sectors(writer->storage, &writer->segment) &&
           !storage_needs_larger_sectors(writer->storage, &writer->next_segment);
}

static void write_batch(struct writer *writer, uint64_t last)
{
    struct storage *storage = writer->storage;
    if (!has_room(writer, last) || should_change_segment(writer)) {
        bool moved = next_segment(writer);
        segment_prealloc_continue(&storage->prealloc);
        if (!moved) {
            writer->waiting = true;
            return;
        }
        CHECK(has_room(writer, last));
    }
    writer->waiting = false;
    form_batch(writer, writer->writes_end_marker ? storage->synced_last : last,
               writer->segment.size - writer->offset);
    struct batch *batch = &writer->batch;
    writer->batch_last = batch->first_index + batch->count - 1;
    batch_encode(batch, segment_place(&writer->segment, writer->offset), writer->header);
    /* The table may have the entries before they are synced, because reads only use it for synced
     * entries. */
    add_extents(writer);
    writer->op.on_done = on_batch_written;
    writer->begun_us = io_now_us(storage->io);
    io_write(storage->io, &writer->op, writer->file, writer->offset, writer->parts,
             writer->part_count, IO_WRITE_DURABLE);
}

static void begin(struct writer *writer, uint64_t last, bool writes_end_marker)
{
    CHECK(!writer->busy);
    CHECK(writer->storage->error == 0);
    writer->busy = true;
    writer->writes_end_marker = writes_end_marker;
    writer->batch_last = last;
    write_batch(writer, last);
}

void writer_write(struct writer *writer, uint64_t last)
{
    begin(writer, last, false);
}

void writer_write_end_marker(struct writer *writer)
{
    begin(writer, writer->storage->synced_last, true);
}

/* Updates the indexes in `storage` that describe the log on the disk. */
static void note_written(struct writer *writer)
{
    struct storage *storage = writer->storage;
    const struct batch *batch = &writer->batch;
    if (writer->was_reset) {
        writer->was_reset = false;
        return;
    }
    storage->disk_last = batch->first_index + batch->count - 1;
    if (writer->batch_last >= batch->first_index) {
        storage->synced_last = writer->batch_last;
    }
    if (batch->reset) {
        storage_keep_segments(storage, batch->segment);
    }
}

static void on_batch_written(struct io_file_op *op, int64_t result)
{
    struct writer *writer = CONTAINER_OF(op, struct writer, op);
    struct storage *storage = writer->storage;
    const struct batch *batch = &writer->batch;
    writer->busy = false;
    writer->has_truncated = false;
    if (MUTATION(ignore_sync_error) && result < 0) {
        result = (int64_t)batch_disk_size(batch);
    }
    if (result < 0) {
        storage_fail(storage, result, "writing", segment_name(writer->segment.number).text);
        storage_continue(storage);
        return;
    }
    CHECK((uint64_t)result == batch_disk_size(batch));
    writer->offset += batch_disk_size(batch);
    writer->sequence = batch->sequence;
    writer->synced_segment = batch->segment;
    storage->unwritten -= batch->size < storage->unwritten ? batch->size : storage->unwritten;
    note_written(writer);
    if (storage->synced_last + 1 == storage->cache.next) {
        /* The count included entries that were replaced before they were written. */
        storage->unwritten = 0;
    }
    histogram_add(writer->durations, io_now_us(storage->io) - writer->begun_us);
    storage->stats.writes++;
    storage->stats.syncs++;
    storage->stats.entries += batch->count;
    storage->stats.bytes += batch_disk_size(batch);
    cache_evict(&storage->cache, storage->synced_last);
    storage_continue(storage);
}

void writer_truncate(struct writer *writer, uint64_t from)
{
    if (!writer->busy || writer->batch_last < from) {
        return;
    }
    writer->batch_last = from - 1;
    writer->has_truncated = !writer->waiting;
}

void writer_reset(struct writer *writer, uint64_t last)
{
    if (!writer->busy) {
        return;
    }
    writer->batch_last = last;
    writer->has_truncated = !writer->waiting;
    writer->was_reset = !writer->waiting;
}

void writer_segment_ready(struct writer *writer, const struct segment *segment,
                          struct io_file *file)
{
    CHECK(writer->next_file == NULL);
    writer->next_file = file;
    writer->next_segment = *segment;
    if (writer->waiting && writer->storage->error == 0) {
        write_batch(writer, writer->batch_last);
    }
}

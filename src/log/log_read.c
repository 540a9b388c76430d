/*
 * Reads entries from the cache or from the disk.
 *
 *     start ──in the cache──► copy ──timer──► done
 *       └──on the disk──► open segment ──► read ──► check and pack ──► done
 *
 * One read covers consecutive extents of one segment. It checks each batch header and entry again,
 * and packs the entries, so that `on_done` gets their encodings without headers, padding and
 * replaced entries in between. Each read opens the file itself, so that a long log does not need a
 * descriptor per segment. This is cheap, because a read fetches about as much data as one append
 * carries.
 */
#include "log/log_read.h"

#include "base/memory.h"
#include "log/read_retry.h"
#include "log/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct read_job {
    struct list node;
    struct storage *storage;
    struct storage_read *read;
    struct io_timer timer;
    struct read_retry retry;
    struct io_file *file;
    struct segment segment;
    uint64_t first;
    uint64_t last; /* last index to return; a truncation lowers it */
    uint64_t size_max;
    uint64_t offset;
    uint8_t *bytes;
    size_t size;  /* size of `bytes` */
    size_t taken; /* bytes of the packed entries at the beginning of `bytes` */
    uint64_t count;
    size_t extent_count;
    struct extent extents[];
};

static void job_end(struct read_job *job, int err, const char *sentence)
{
    struct storage *storage = job->storage;
    struct storage_read *read = job->read;
    list_remove(&job->node);
    io_file_close(storage->io, job->file);
    read->on_done(read, err, slice_of(job->bytes, err == 0 ? job->taken : 0),
                  err == 0 ? job->count : 0, sentence);
    free(job->bytes);
    free(job);
    storage_continue(storage);
}

/* Ends a successful read. A truncation may have removed some of its entries meanwhile. */
static void job_finish(struct read_job *job)
{
    if (job->last < job->first) {
        job_end(job, KV_ERR_NOT_FOUND, "the entries were truncated during the read");
        return;
    }
    uint64_t count = job->last - job->first + 1;
    if (job->count > count) {
        size_t size = 0;
        for (uint64_t i = 0; i < count; i++) {
            size += entry_encoded_size(get_u32(job->bytes + size + ENTRY_SIZE_OFFSET));
        }
        job->count = count;
        job->taken = size;
    }
    CHECK(job->count > 0);
    job_end(job, 0, "");
}

static void job_fail(struct read_job *job, int err, uint64_t offset, const char *what)
{
    char sentence[SENTENCE_SIZE];
    (void)snprintf(sentence, sizeof sentence, "%s/%s at offset %" PRIu64 ": %s", job->storage->path,
                   segment_name(job->segment.number).text, offset, what);
    job_end(job, err, sentence);
}

/* ---- from the disk ---- */

/* Packs the entry at offset `at` if the caller of the read wants it. Returns the entry's size, or 0
 * when it is damaged. */
static size_t take_entry(struct read_job *job, size_t at, size_t end, uint64_t index)
{
    struct entry entry;
    size_t size;
    if (entry_decode(slice_of(job->bytes + at, end - at), &entry, &size) != 0 ||
        entry.index != index) {
        return 0;
    }
    bool wanted = index == job->first + job->count && index <= job->last &&
                  (job->count == 0 || job->taken + size <= job->size_max);
    if (wanted) {
        memmove(job->bytes + job->taken, job->bytes + at, size);
        job->taken += size;
        job->count++;
    }
    return size;
}

/*
 * Packs the entries of one extent, which begins at `at` in the bytes that were read. If anything is
 * damaged, returns false and the offset of the damage. Does not look behind the last entry that the
 * caller wants, because a batch may be written there at this moment.
 */
static bool take_extent(struct read_job *job, const struct extent *extent, size_t at,
                        size_t *ret_damage)
{
    size_t end = at + extent->size;
    uint64_t index = extent->first;
    uint64_t batch_end = extent->raw ? extent->end : extent->first;
    while (index < extent->end && index <= job->last) {
        if (index == batch_end) {
            struct batch batch;
            at = round_up_to(job->offset + at, job->segment.sector_size) - job->offset;
            struct batch_place place = segment_place(&job->segment, job->offset + at);
            if (end - at < BATCH_HEADER_SIZE || batch_decode(job->bytes + at, place, &batch) != 0 ||
                batch.first_index != index) {
                *ret_damage = at;
                return false;
            }
            at += BATCH_HEADER_SIZE;
            batch_end = index + batch.count;
            continue;
        }
        size_t size = take_entry(job, at, end, index);
        if (size == 0) {
            *ret_damage = at;
            return false;
        }
        at += size;
        index++;
    }
    return true;
}

static void on_bytes_read(struct read_retry *retry, int64_t result)
{
    struct read_job *job = CONTAINER_OF(retry, struct read_job, retry);
    if (result < 0) {
        job_fail(job, KV_ERR_IO, job->offset, io_error_sentence(result));
        return;
    }
    if ((uint64_t)result < job->size) {
        job_fail(job, KV_ERR_DAMAGED, job->offset, "the file is shorter than its header says");
        return;
    }
    for (size_t i = 0; i < job->extent_count; i++) {
        const struct extent *extent = &job->extents[i];
        size_t damage;
        if (take_extent(job, extent, (size_t)(extent->offset - job->offset), &damage)) {
            continue;
        }
        if (retry->error != 0) {
            job_fail(job, KV_ERR_IO, retry->error_offset, io_error_sentence(retry->error));
        } else {
            job_fail(job, KV_ERR_DAMAGED, job->offset + damage,
                     "the checksum of a log entry does not match");
        }
        return;
    }
    job_finish(job);
}

static void on_segment_opened(struct read_retry *retry, int64_t result)
{
    struct read_job *job = CONTAINER_OF(retry, struct read_job, retry);
    if (result < 0) {
        job_fail(job, KV_ERR_IO, 0, io_error_sentence(result));
        return;
    }
    job->file = retry->file;
    job->bytes = memory_new(1, job->size);
    /* Recovery accepts an unreadable page that holds only padding. If this read did not, the server
     * would stop after every start. */
    job->retry =
        (struct read_retry){.io = job->storage->io, .on_done = on_bytes_read, .salvages = true};
    read_retry_start(&job->retry, job->file, job->offset, job->bytes, job->size);
}

/* Returns how many extents, from `position` on, one read can cover: they must follow each other in
 * one segment. */
static size_t count_extents(const struct storage *storage, size_t position, uint64_t last,
                            uint64_t size_max)
{
    const struct extent *first = &storage->extents.at[position];
    uint64_t size = first->size;
    size_t count = 1;
    while (position + count < storage->extents.count) {
        const struct extent *next = first + count;
        if (next->first > last || next->segment != first->segment ||
            next->offset != first->offset + size || size + next->size > size_max) {
            break;
        }
        size += next->size;
        count++;
    }
    return count;
}

static void start_from_disk(struct read_job *job)
{
    struct storage *storage = job->storage;
    const struct extent *first = &job->extents[0];
    const struct extent *last = &job->extents[job->extent_count - 1];
    job->offset = first->offset;
    job->size = (size_t)(last->offset + last->size - first->offset);
    const struct segment *segment = segments_find(&storage->segments, first->segment);
    CHECK(segment != NULL);
    job->segment = *segment;
    char *path = storage_path(storage, segment_name(segment->number).text);
    job->retry = (struct read_retry){.io = storage->io, .on_done = on_segment_opened};
    read_retry_open(&job->retry, path, IO_OPEN_READ_ONLY);
    free(path);
}

/* ---- from the cache ---- */

static void on_timer(struct io_timer *timer)
{
    struct read_job *job = CONTAINER_OF(timer, struct read_job, timer);
    if (job->count > 0) {
        job_finish(job);
    } else {
        job_end(job, KV_ERR_NOT_FOUND, "the entry is not in the log");
    }
}

static void fill_from_cache(struct read_job *job)
{
    struct storage *storage = job->storage;
    uint64_t last = storage_fit(storage, job->first, job->last, job->size_max);
    struct buf entries = {0};
    for (uint64_t index = job->first; index <= last;) {
        buf_append_slice(&entries, storage_run(storage, &index, last).bytes);
    }
    job->bytes = entries.data;
    job->taken = job->size = entries.size;
    job->count = last - job->first + 1;
}

void storage_read_start(struct storage *storage, struct storage_read *read, uint64_t first,
                        uint64_t last, uint64_t size_max)
{
    CHECK(first > 0);
    CHECK(first <= last);
    bool cached =
        !read->skips_cache && first >= storage->cache.first && first < storage->cache.next;
    size_t position = cached ? storage->extents.count : extents_find(&storage->extents, first);
    if (first > storage->synced_last) {
        position = storage->extents.count;
    }
    uint64_t last_synced = last < storage->synced_last ? last : storage->synced_last;
    size_t extent_count = position == storage->extents.count
                              ? 0
                              : count_extents(storage, position, last_synced, size_max);
    struct read_job *job = memory_new(1, sizeof *job + extent_count * sizeof job->extents[0]);
    *job = (struct read_job){
        .storage = storage,
        .read = read,
        .first = first,
        .last = last,
        .size_max = size_max,
        .extent_count = extent_count,
    };
    list_push_new(&storage->reads, &job->node);
    io_timer_init(&job->timer, on_timer);
    if (extent_count > 0) {
        memcpy(job->extents, &storage->extents.at[position], extent_count * sizeof job->extents[0]);
        job->last = last_synced;
        start_from_disk(job);
        return;
    }
    if (cached) {
        job->last = last < storage->cache.next ? last : storage->cache.next - 1;
        fill_from_cache(job);
    }
    io_timer_set(storage->io, &job->timer, 0);
}

void log_read_truncate(struct storage *storage, uint64_t from)
{
    LIST_EACH (struct read_job, job, &storage->reads, node) {
        if (job->last >= from) {
            job->last = from - 1;
        }
    }
}

bool log_read_uses_below(const struct storage *storage, uint64_t number)
{
    LIST_EACH (const struct read_job, job, &storage->reads, node) {
        if (job->extent_count > 0 && job->segment.number < number) {
            return true;
        }
    }
    return false;
}

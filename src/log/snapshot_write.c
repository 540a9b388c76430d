/*
 * Writes a snapshot from the state machine: compresses each chunk, adds its checksum, and appends
 * it to the temporary file.
 *
 *     begin ─► header and membership ─► chunk ─► chunk ─► ... ─► commit: end, sync, rename
 *
 * The first chunks are written one by one, so a small snapshot needs little memory. Later chunks
 * are collected and written as whole, aligned pages, which bypass the page cache
 * (io/uring_direct.h).
 *
 * A failure, or storage_snapshot_abandon, removes the temporary file.
 *
 * zstd at level 1 takes about as long for a chunk as two durable writes, so compression needs no
 * thread.
 */
#include "log/snapshot.h"

#include "base/memory.h"
#include "log/snapshot_tempfile.h"
#include "log/storage_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <zstd.h>

enum {
    PAGE_BYTES = LIMIT(DISK_SECTOR_SIZE_MIN, 64),
    WRITE_SIZE = LIMIT(256 * 1024, 256), /* collected bytes at which a write begins */
};

/* The bytes that are not in the file yet. */
struct pages {
    uint8_t *memory;
    size_t start; /* the first aligned offset in the memory */
    size_t size;
    size_t capacity;
    size_t appending; /* bytes at the start that are being written */
};

struct snapshot_writer {
    struct snapshot_work work;
    struct storage_snapshot_write *owner;
    struct snapshot_tempfile tempfile;
    struct snapshot_header header;
    struct buf membership;
    struct buf chunk; /* the newest one, compressed */
    struct pages pages;
    ZSTD_CCtx *compressor;
    uint64_t sequence; /* sequence number of the next chunk */
    uint64_t raw_size;
    bool committing;
    bool finishing; /* all bytes are in the file */
    bool discarding;
    bool abandoned;
    int err; /* the reason why the snapshot is given up */
    char sentence[SENTENCE_SIZE];
};

static void writer_free(struct snapshot_work *work)
{
    struct snapshot_writer *writer = CONTAINER_OF(work, struct snapshot_writer, work);
    work->storage->snapshots.writer = NULL;
    snapshot_tempfile_done(&writer->tempfile);
    buf_done(&writer->membership);
    buf_done(&writer->chunk);
    free(writer->pages.memory);
    ZSTD_freeCCtx(writer->compressor);
    free(writer);
}

/* Ends the work with the last callback. */
static void end(struct snapshot_writer *writer, int err, const char *sentence)
{
    struct storage_snapshot_write *owner = writer->owner;
    char text[SENTENCE_SIZE];
    memcpy(text, sentence, strlen(sentence) + 1);
    snapshot_work_end(&writer->work);
    owner->on_done(owner, err, text);
}

static void discard(struct snapshot_writer *writer)
{
    writer->discarding = true;
    snapshot_tempfile_discard(&writer->tempfile);
}

static void fail(struct snapshot_writer *writer, int64_t result)
{
    snapshot_sentence(writer->sentence, sizeof writer->sentence, writer->work.storage,
                      SNAPSHOT_WRITE_NAME, ": %s failed: %s; the snapshot was abandoned",
                      writer->tempfile.what, io_error_sentence(result));
    writer->err = storage_io_error(result);
    discard(writer);
}

/* Adds `size` bytes, which the caller fills. */
static uint8_t *pages_extend(struct pages *pages, size_t size)
{
    if (pages->size + size > pages->capacity) {
        const size_t before = pages->start;
        pages->capacity = pages->size + size;
        pages->memory = memory_grow(pages->memory, PAGE_BYTES + pages->capacity);
        pages->start = -(uintptr_t)pages->memory % PAGE_BYTES;
        if (pages->start != before) {
            memmove(pages->memory + pages->start, pages->memory + before, pages->size);
        }
    }
    uint8_t *at = pages->memory + pages->start + pages->size;
    pages->size += size;
    return at;
}

static void pages_drop_appended(struct pages *pages)
{
    uint8_t *first = pages->memory + pages->start;
    if (pages->appending > 0) {
        pages->size -= pages->appending;
        memmove(first, first + pages->appending, pages->size);
    }
}

/* Returns the place of the next chunk in the file. */
static struct snapshot_place next_place(const struct snapshot_writer *writer)
{
    return (struct snapshot_place){.salt = writer->header.salt,
                                   .offset = writer->tempfile.size + writer->pages.size};
}

/* Compresses a chunk and adds it to the bytes to append. */
static void add_chunk(struct snapshot_writer *writer, struct slice raw)
{
    struct buf *chunk = &writer->chunk;
    buf_clear(chunk);
    snapshot_chunk_compress(writer->compressor, raw, writer->sequence++, next_place(writer), chunk);
    memcpy(pages_extend(&writer->pages, chunk->size), chunk->data, chunk->size);
    writer->raw_size += raw.size;
}

static void add_end(struct snapshot_writer *writer)
{
    struct snapshot_chunk chunk = {
        .end = true,
        .sequence = writer->sequence,
        .raw_size = writer->raw_size,
    };
    const struct snapshot_place place = next_place(writer);
    snapshot_chunk_encode(&chunk, place, pages_extend(&writer->pages, SNAPSHOT_CHUNK_HEADER_SIZE));
}

static void append(struct snapshot_writer *writer)
{
    struct pages *pages = &writer->pages;
    if (writer->committing || writer->tempfile.size < WRITE_SIZE) {
        pages->appending = pages->size;
    } else if (pages->size >= WRITE_SIZE) {
        pages->appending = pages->size - next_place(writer).offset % PAGE_BYTES;
    } else {
        pages->appending = 0;
    }
    snapshot_tempfile_append(&writer->tempfile,
                             slice_of(pages->memory + pages->start, pages->appending));
}

static void give_up_overtaken(struct snapshot_writer *writer)
{
    writer->err = KV_ERR_INVALID;
    snapshot_sentence(writer->sentence, sizeof writer->sentence, writer->work.storage,
                      SNAPSHOT_WRITE_NAME, ": a newer snapshot already exists");
    discard(writer);
}

static void on_tempfile_done(struct snapshot_tempfile *tempfile, int64_t result)
{
    struct snapshot_writer *writer = CONTAINER_OF(tempfile, struct snapshot_writer, tempfile);
    if (result == -ECANCELED) {
        end(writer, KV_ERR_STOPPED, kvapp_err_sentence(KV_ERR_STOPPED));
    } else if (writer->discarding) {
        end(writer, writer->err, writer->sentence);
    } else if (writer->abandoned) {
        discard(writer);
    } else if (result == -EEXIST && writer->finishing) {
        give_up_overtaken(writer);
    } else if (result < 0) {
        fail(writer, result);
    } else if (writer->finishing) {
        end(writer, 0, "");
    } else if (writer->committing) {
        writer->finishing = true;
        snapshot_tempfile_finish(&writer->tempfile, &writer->header,
                                 buf_slice(&writer->membership));
    } else if (writer->sequence == 0) {
        uint8_t *at = pages_extend(&writer->pages, SNAPSHOT_HEADER_SIZE);
        snapshot_header_encode(&writer->header, at);
        add_chunk(writer, buf_slice(&writer->membership));
        append(writer);
    } else {
        pages_drop_appended(&writer->pages);
        writer->work.busy = false;
        writer->owner->on_done(writer->owner, 0, "");
    }
}

void storage_snapshot_begin(struct storage *storage, struct storage_snapshot_write *owner,
                            const struct storage_snapshot_meta *meta)
{
    CHECK(storage->snapshots.writer == NULL);
    CHECK(meta->index > 0);
    CHECK(meta->membership.size <= STORAGE_MEMBERSHIP_SIZE_MAX);
    struct snapshot_writer *writer = memory_new(1, sizeof *writer);
    writer->owner = owner;
    writer->header = (struct snapshot_header){
        .salt = io_random(storage->io),
        .cluster_id = storage->identity.cluster_id,
        .index = meta->index,
        .term = meta->term,
        .digest = meta->digest,
    };
    buf_append_slice(&writer->membership, meta->membership);
    writer->compressor = ZSTD_createCCtx();
    if (writer->compressor == NULL) {
        memory_exhausted("memory to compress a snapshot");
    }
    snapshot_work_begin(&writer->work, storage, writer_free);
    storage->snapshots.writer = writer;
    writer->work.busy = true;
    snapshot_tempfile_init(&writer->tempfile, storage, SNAPSHOT_WRITE_NAME, on_tempfile_done);
    writer->tempfile.renews = true;
    snapshot_tempfile_create(&writer->tempfile);
}

/* Returns the snapshot that is being written, and marks it as busy. */
static struct snapshot_writer *idle_writer(struct storage *storage)
{
    struct snapshot_writer *writer = storage->snapshots.writer;
    CHECK(writer != NULL);
    CHECK(!writer->work.busy);
    writer->work.busy = true;
    return writer;
}

void storage_snapshot_chunk(struct storage *storage, struct slice raw)
{
    CHECK(raw.size > 0);
    CHECK(raw.size <= SNAPSHOT_CHUNK_SIZE_MAX);
    struct snapshot_writer *writer = idle_writer(storage);
    add_chunk(writer, raw);
    append(writer);
}

void storage_snapshot_commit(struct storage *storage)
{
    struct snapshot_writer *writer = idle_writer(storage);
    writer->committing = true;
    add_end(writer);
    append(writer);
}

void storage_snapshot_abandon(struct storage *storage)
{
    struct snapshot_writer *writer = storage->snapshots.writer;
    CHECK(writer != NULL);
    CHECK(!writer->committing);
    CHECK(!writer->abandoned);
    writer->abandoned = true;
    if (writer->discarding) {
        /* The snapshot has already failed, and the callback for that now answers this call. */
        writer->err = 0;
    } else if (!writer->work.busy) {
        writer->work.busy = true;
        discard(writer);
    }
}

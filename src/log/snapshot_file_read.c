/* Reads a snapshot's file at any offset, for transfers and backups. */
#include "log/snapshot.h"

#include "base/memory.h"
#include "log/read_retry.h"
#include "log/storage_internal.h"

#include <inttypes.h>
#include <stdlib.h>

struct snapshot_file_reader {
    struct snapshot_work work;
    struct storage_snapshot_file *owner; /* NULL: closed, but an operation is in flight */
    struct io_timer timer;               /* reports that there is no snapshot */
    struct read_retry read;
    struct io_file *file;
    struct file_name name;
    struct buf bytes;
    uint64_t offset;
    size_t size; /* bytes of the read in flight; 0: the file is being opened */
};

static void reader_free(struct snapshot_work *work)
{
    struct snapshot_file_reader *reader = CONTAINER_OF(work, struct snapshot_file_reader, work);
    io_file_close(work->storage->io, reader->file);
    buf_done(&reader->bytes);
    free(reader);
}

static void end(struct snapshot_file_reader *reader, int err, const char *sentence)
{
    struct storage_snapshot_file *owner = reader->owner;
    snapshot_work_end(&reader->work);
    if (owner != NULL) {
        owner->backend = NULL;
        owner->on_done(owner, err, (struct slice){0}, sentence);
    }
}

static void fail(struct snapshot_file_reader *reader, int err, const char *what)
{
    char sentence[SENTENCE_SIZE];
    snapshot_sentence(sentence, sizeof sentence, reader->work.storage, reader->name.text,
                      " at offset %" PRIu64 ": %s", reader->offset, what);
    end(reader, err, sentence);
}

/* Returns true if the caller still waits for the result. Otherwise the reader has been freed. */
static bool wanted(struct snapshot_file_reader *reader)
{
    reader->work.busy = false;
    if (reader->owner == NULL || reader->work.storage->state != STORAGE_OPEN) {
        end(reader, KV_ERR_STOPPED, kvapp_err_sentence(KV_ERR_STOPPED));
        return false;
    }
    return true;
}

/* Answers after the file was opened, or after `size` bytes were read. */
static void on_read(struct read_retry *read, int64_t result)
{
    struct snapshot_file_reader *reader = CONTAINER_OF(read, struct snapshot_file_reader, read);
    struct storage *storage = reader->work.storage;
    reader->file = read->file;
    if (wanted(reader)) {
        if (result < 0) {
            fail(reader, KV_ERR_IO, io_error_sentence(result));
        } else if ((uint64_t)result < reader->size) {
            fail(reader, KV_ERR_DAMAGED, "the file has been truncated");
        } else {
            struct slice bytes = slice_of(reader->bytes.data, reader->size);
            reader->owner->on_done(reader->owner, 0, bytes, "");
        }
    }
    storage_continue(storage);
}

static void on_timer(struct io_timer *timer)
{
    struct snapshot_file_reader *reader = CONTAINER_OF(timer, struct snapshot_file_reader, timer);
    struct storage *storage = reader->work.storage;
    end(reader, KV_ERR_NOT_FOUND, "there is no snapshot");
    storage_continue(storage);
}

void storage_snapshot_file_open(struct storage *storage, struct storage_snapshot_file *owner)
{
    const struct snapshot_header *newest = &storage->snapshots.newest;
    struct snapshot_file_reader *reader = memory_new(1, sizeof *reader);
    reader->owner = owner;
    owner->backend = reader;
    owner->offer = (struct storage_snapshot_offer){
        .index = newest->index,
        .term = newest->term,
        .size = storage->snapshots.newest_size,
        .salt = newest->salt,
    };
    snapshot_work_begin(&reader->work, storage, reader_free);
    reader->work.busy = true;
    if (newest->index == 0) {
        io_timer_init(&reader->timer, on_timer);
        io_timer_set(storage->io, &reader->timer, 0);
        return;
    }
    reader->name = snapshot_name(newest->index);
    char *path = storage_path(storage, reader->name.text);
    reader->read = (struct read_retry){.io = storage->io, .on_done = on_read};
    read_retry_open(&reader->read, path, IO_OPEN_READ_ONLY);
    free(path);
}

void storage_snapshot_file_read(struct storage *storage, struct storage_snapshot_file *owner,
                                uint64_t offset, size_t size)
{
    struct snapshot_file_reader *reader = owner->backend;
    CHECK(reader != NULL);
    CHECK(!reader->work.busy);
    CHECK(size > 0);
    CHECK(size <= SNAPSHOT_CHUNK_SIZE_MAX);
    CHECK(offset <= owner->offer.size);
    CHECK(size <= owner->offer.size - offset);
    reader->work.busy = true;
    reader->offset = offset;
    reader->size = size;
    buf_clear(&reader->bytes);
    uint8_t *bytes = buf_reserve(&reader->bytes, size);
    reader->read = (struct read_retry){.io = storage->io, .on_done = on_read};
    read_retry_start(&reader->read, reader->file, offset, bytes, size);
}

void storage_snapshot_file_close(struct storage *, struct storage_snapshot_file *owner)
{
    struct snapshot_file_reader *reader = owner->backend;
    if (reader == NULL) {
        return;
    }
    owner->backend = NULL;
    reader->owner = NULL;
    if (!reader->work.busy) {
        snapshot_work_end(&reader->work);
    }
}

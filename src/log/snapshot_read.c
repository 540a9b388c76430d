/*
 * Reads the newest snapshot for the state machine, chunk by chunk, checked and decompressed.
 *
 *     next ─► read and check the next chunk ─► `on_done`, from io_run
 */
#include "log/snapshot.h"

#include "base/memory.h"
#include "log/snapshot_walk.h"
#include "log/storage_internal.h"

#include <inttypes.h>
#include <stdlib.h>

struct snapshot_reader {
    struct snapshot_work work;
    struct storage_snapshot_read *owner;
    struct snapshot_walk walk;
    /* starts each step from io_run, as `on_done` must be called from there */
    struct io_timer timer;
    struct file_name name;
};

static void reader_free(struct snapshot_work *work)
{
    struct snapshot_reader *reader = CONTAINER_OF(work, struct snapshot_reader, work);
    snapshot_walk_done(&reader->walk);
    free(reader);
}

void storage_snapshot_read_stop(struct storage_snapshot_read *owner)
{
    struct snapshot_reader *reader = owner->backend;
    owner->backend = NULL;
    owner->meta.membership = (struct slice){0};
    snapshot_work_end(&reader->work);
}

/* Ends the work with the last callback. */
static void end(struct snapshot_reader *reader, int err, const char *sentence)
{
    struct storage_snapshot_read *owner = reader->owner;
    storage_snapshot_read_stop(owner);
    owner->on_done(owner, err, (struct slice){0}, sentence);
}

static void fail(struct snapshot_reader *reader, int err, const char *what)
{
    char sentence[SENTENCE_SIZE];
    snapshot_sentence(sentence, sizeof sentence, reader->work.storage, reader->name.text,
                      " at offset %" PRIu64 ": %s", reader->walk.offset, what);
    end(reader, err, sentence);
}

static void give_meta(struct snapshot_reader *reader)
{
    const struct snapshot_walk *walk = &reader->walk;
    reader->owner->meta = (struct storage_snapshot_meta){
        .index = walk->header.index,
        .term = walk->header.term,
        .digest = walk->header.digest,
        .membership = buf_slice(&walk->membership),
    };
}

static void give_chunk(struct snapshot_reader *reader)
{
    struct storage_snapshot_read *owner = reader->owner;
    give_meta(reader);
    reader->work.busy = false;
    owner->on_done(owner, 0, buf_slice(&reader->walk.raw), "");
}

static void advance(struct snapshot_reader *reader)
{
    switch (snapshot_walk_step(&reader->walk)) {
    case SNAPSHOT_WAIT:
        return;
    case SNAPSHOT_CHUNK:
        give_chunk(reader);
        return;
    case SNAPSHOT_END:
        give_meta(reader);
        end(reader, 0, "");
        return;
    case SNAPSHOT_BAD:
        fail(reader, reader->walk.err == KV_ERR_IO ? KV_ERR_IO : KV_ERR_DAMAGED, reader->walk.what);
        return;
    }
    UNREACHABLE();
}

static void go_on(struct snapshot_reader *reader)
{
    struct storage *storage = reader->work.storage;
    if (storage->state != STORAGE_OPEN) {
        end(reader, KV_ERR_STOPPED, kvapp_err_sentence(KV_ERR_STOPPED));
    } else if (storage->snapshots.newest.index == 0) {
        end(reader, KV_ERR_NOT_FOUND, "there is no snapshot");
    } else {
        advance(reader);
    }
    storage_continue(storage);
}

static void on_walk_ready(struct snapshot_walk *walk)
{
    go_on(CONTAINER_OF(walk, struct snapshot_reader, walk));
}

static void on_timer(struct io_timer *timer)
{
    go_on(CONTAINER_OF(timer, struct snapshot_reader, timer));
}

void storage_snapshot_read_next(struct storage *storage, struct storage_snapshot_read *owner)
{
    struct snapshot_reader *reader = owner->backend;
    if (reader == NULL) {
        reader = memory_new(1, sizeof *reader);
        reader->owner = owner;
        owner->backend = reader;
        snapshot_work_begin(&reader->work, storage, reader_free);
        reader->name = snapshot_name(storage->snapshots.newest.index);
        io_timer_init(&reader->timer, on_timer);
        snapshot_walk_init(&reader->walk, storage->io, storage_path(storage, reader->name.text),
                           storage->identity.cluster_id, on_walk_ready);
        reader->walk.decompresses = true;
        reader->walk.milestones = (struct milestones){.trace = storage->trace, .task = owner->task};
    }
    CHECK(!reader->work.busy);
    reader->work.busy = true;
    io_timer_set(storage->io, &reader->timer, 0);
}

/*
 * Receives a snapshot from a leader: appends the bytes to the temporary file, and verifies the
 * complete file at the end.
 *
 *     begin ─► check what an earlier transfer left ──same file──► resume after its last chunk
 *                         └──nothing, or another file──► create
 *     bytes ─► append ─► ... ─► end: sync ─► verify the complete file ─► rename
 *                                                     └──damaged──► remove
 *
 * After a crash the file may have holes, so no part of it is trusted until its checksums are
 * verified.
 */
#include "log/snapshot.h"

#include "base/memory.h"
#include "log/snapshot_tempfile.h"
#include "log/snapshot_walk.h"
#include "log/storage_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

enum receiver_state {
    RECEIVING_LOOKING, /* checks what an earlier transfer left */
    RECEIVING_BYTES,
    RECEIVING_SYNCING,
    RECEIVING_VERIFYING,
    RECEIVING_FINISHING,
    RECEIVING_DISCARDING,
};

struct snapshot_receiver {
    struct snapshot_work work;
    struct storage_receive *owner;
    struct storage_snapshot_offer offer;
    enum receiver_state state;
    struct snapshot_tempfile tempfile;
    struct snapshot_walk walk;
    struct io_timer timer; /* calls `on_done` for a refused call */
    struct buf bytes;      /* the bytes that are being written */
    bool started;
    bool ending; /* storage_receive_end was called */
    bool abandoned;
    int err;
    char sentence[SENTENCE_SIZE];
};

static void start(struct snapshot_receiver *receiver);

static void receiver_free(struct snapshot_work *work)
{
    struct snapshot_receiver *receiver = CONTAINER_OF(work, struct snapshot_receiver, work);
    io_timer_cancel(work->storage->io, &receiver->timer);
    snapshot_tempfile_done(&receiver->tempfile);
    snapshot_walk_done(&receiver->walk);
    buf_done(&receiver->bytes);
    free(receiver);
}

/* Ends the work, and starts a transfer that waited for the file. */
static void leave(struct snapshot_receiver *receiver)
{
    struct snapshot_list *snapshots = &receiver->work.storage->snapshots;
    struct snapshot_receiver *next = NULL;
    if (snapshots->receiver == receiver) {
        snapshots->receiver = NULL;
    } else {
        snapshots->old_receiver_is_busy = false;
        next = snapshots->receiver;
    }
    snapshot_work_end(&receiver->work);
    if (next != NULL) {
        start(next);
    }
}

static void end(struct snapshot_receiver *receiver, int err, const char *sentence)
{
    struct storage_receive *owner = receiver->owner;
    if (receiver->abandoned) {
        leave(receiver);
        return;
    }
    char text[SENTENCE_SIZE];
    memcpy(text, sentence, strlen(sentence) + 1);
    leave(receiver);
    owner->on_done(owner, err, text);
}

static void end_stopped(struct snapshot_receiver *receiver)
{
    end(receiver, KV_ERR_STOPPED, kvapp_err_sentence(KV_ERR_STOPPED));
}

/* Refuses a call; the received bytes stay. `on_done` comes from io_run. */
static void refuse(struct snapshot_receiver *receiver, const char *what)
{
    receiver->err = KV_ERR_INVALID;
    snapshot_sentence(receiver->sentence, sizeof receiver->sentence, receiver->work.storage,
                      SNAPSHOT_RECEIVE_NAME, ": %s", what);
    io_timer_set(receiver->work.storage->io, &receiver->timer, 0);
}

static void on_timer(struct io_timer *timer)
{
    struct snapshot_receiver *receiver = CONTAINER_OF(timer, struct snapshot_receiver, timer);
    struct storage *storage = receiver->work.storage;
    end(receiver, receiver->err, receiver->sentence);
    storage_continue(storage);
}

static void discard(struct snapshot_receiver *receiver, int err)
{
    receiver->err = err;
    receiver->state = RECEIVING_DISCARDING;
    snapshot_walk_done(&receiver->walk);
    snapshot_tempfile_discard(&receiver->tempfile);
}

/* ---- the start ---- */

static bool is_offered(const struct snapshot_receiver *receiver)
{
    const struct snapshot_walk *walk = &receiver->walk;
    const struct storage_snapshot_offer *offer = &receiver->offer;
    return walk->has_header && walk->header.salt == offer->salt &&
           walk->header.index == offer->index && walk->header.term == offer->term &&
           walk->size <= offer->size;
}

/* Continues the file of an earlier transfer, if it is the offered snapshot, or creates a new
 * file. */
static void looked(struct snapshot_receiver *receiver)
{
    uint64_t whole = is_offered(receiver) ? receiver->walk.offset : 0;
    snapshot_walk_done(&receiver->walk);
    receiver->state = RECEIVING_BYTES;
    if (whole == 0) {
        snapshot_tempfile_create(&receiver->tempfile);
    } else {
        snapshot_tempfile_resume(&receiver->tempfile, whole);
    }
}

/* ---- the end ---- */

static void give_up_overtaken(struct snapshot_receiver *receiver)
{
    snapshot_sentence(receiver->sentence, sizeof receiver->sentence, receiver->work.storage,
                      SNAPSHOT_RECEIVE_NAME, ": a newer snapshot already exists");
    discard(receiver, KV_ERR_INVALID);
}

static void verified(struct snapshot_receiver *receiver, bool whole)
{
    const struct snapshot_walk *walk = &receiver->walk;
    if (whole && is_offered(receiver)) {
        receiver->state = RECEIVING_FINISHING;
        snapshot_tempfile_finish(&receiver->tempfile, &receiver->walk.header,
                                 buf_slice(&receiver->walk.membership));
        return;
    }
    const char *what = whole ? "it is not the snapshot that was offered" : walk->what;
    snapshot_sentence(receiver->sentence, sizeof receiver->sentence, receiver->work.storage,
                      SNAPSHOT_RECEIVE_NAME,
                      ": the received data is invalid at offset %" PRIu64 ": %s", walk->offset,
                      what);
    if (walk->err == KV_ERR_IO) {
        end(receiver, KV_ERR_IO, receiver->sentence);
    } else {
        discard(receiver, KV_ERR_DAMAGED);
    }
}

static void finished(struct snapshot_receiver *receiver)
{
    struct storage_receive *owner = receiver->owner;
    const struct snapshot_list *snapshots = &receiver->work.storage->snapshots;
    owner->meta = (struct storage_snapshot_meta){
        .index = snapshots->newest.index,
        .term = snapshots->newest.term,
        .digest = snapshots->newest.digest,
        .membership = buf_slice(&snapshots->membership),
    };
    end(receiver, 0, "");
}

/* ---- completions ---- */

static void on_walk_ready(struct snapshot_walk *walk)
{
    struct snapshot_receiver *receiver = CONTAINER_OF(walk, struct snapshot_receiver, walk);
    struct storage *storage = receiver->work.storage;
    if (!snapshot_may_write(storage) || receiver->abandoned) {
        end_stopped(receiver);
        storage_continue(storage);
        return;
    }
    enum snapshot_step step = SNAPSHOT_CHUNK;
    while (step == SNAPSHOT_CHUNK) {
        step = snapshot_walk_step(walk);
    }
    if (step != SNAPSHOT_WAIT) {
        if (receiver->state == RECEIVING_LOOKING) {
            looked(receiver);
        } else {
            verified(receiver, step == SNAPSHOT_END);
        }
    }
    storage_continue(storage);
}

static void walk_start(struct snapshot_receiver *receiver)
{
    struct storage *storage = receiver->work.storage;
    snapshot_walk_init(&receiver->walk, storage->io, storage_path(storage, SNAPSHOT_RECEIVE_NAME),
                       storage->identity.cluster_id, on_walk_ready);
    CHECK(snapshot_walk_step(&receiver->walk) == SNAPSHOT_WAIT);
}

static void failed(struct snapshot_receiver *receiver, int64_t result)
{
    int err = storage_io_error(result);
    snapshot_sentence(receiver->sentence, sizeof receiver->sentence, receiver->work.storage,
                      SNAPSHOT_RECEIVE_NAME, ": %s failed: %s", receiver->tempfile.what,
                      io_error_sentence(result));
    /* Remove the file. On a full disk the log needs the space more. And after a failed write, a
     * later transfer could read data back from memory that never reached the disk. */
    discard(receiver, err);
}

static void on_tempfile_done(struct snapshot_tempfile *tempfile, int64_t result)
{
    struct snapshot_receiver *receiver = CONTAINER_OF(tempfile, struct snapshot_receiver, tempfile);
    if (result == -ECANCELED) {
        end_stopped(receiver);
    } else if (receiver->state == RECEIVING_DISCARDING) {
        end(receiver, receiver->err, receiver->sentence);
    } else if (receiver->abandoned) {
        end_stopped(receiver);
    } else if (result == -EEXIST && receiver->state == RECEIVING_FINISHING) {
        give_up_overtaken(receiver);
    } else if (result < 0) {
        failed(receiver, result);
    } else if (receiver->state == RECEIVING_SYNCING) {
        receiver->state = RECEIVING_VERIFYING;
        walk_start(receiver);
    } else if (receiver->state == RECEIVING_FINISHING) {
        finished(receiver);
    } else {
        receiver->owner->offset = tempfile->size;
        receiver->work.busy = false;
        receiver->owner->on_done(receiver->owner, 0, "");
    }
}

static void start(struct snapshot_receiver *receiver)
{
    const struct storage_snapshot_offer *offer = &receiver->offer;
    receiver->started = true;
    uint64_t newest = storage_snapshot_newest(receiver->work.storage);
    if (offer->index <= newest || offer->index > INT64_MAX) {
        refuse(receiver, "the offered snapshot is not newer than the local one");
    } else if (offer->size < SNAPSHOT_SIZE_MIN || offer->size > INT64_MAX) {
        refuse(receiver, "the offered snapshot has an invalid size");
    } else {
        walk_start(receiver);
    }
}

/* ---- the calls ---- */

void storage_receive_begin(struct storage *storage, struct storage_receive *owner,
                           const struct storage_snapshot_offer *offer)
{
    struct snapshot_list *snapshots = &storage->snapshots;
    CHECK(snapshots->receiver == NULL);
    struct snapshot_receiver *receiver = memory_new(1, sizeof *receiver);
    receiver->owner = owner;
    receiver->offer = *offer;
    owner->offset = 0;
    io_timer_init(&receiver->timer, on_timer);
    snapshot_tempfile_init(&receiver->tempfile, storage, SNAPSHOT_RECEIVE_NAME, on_tempfile_done);
    snapshot_work_begin(&receiver->work, storage, receiver_free);
    receiver->work.busy = true;
    snapshots->receiver = receiver;
    if (!snapshots->old_receiver_is_busy) {
        start(receiver);
    }
}

static struct snapshot_receiver *idle_receiver(struct storage *storage)
{
    struct snapshot_receiver *receiver = storage->snapshots.receiver;
    CHECK(receiver != NULL);
    CHECK(!receiver->work.busy);
    receiver->work.busy = true;
    return receiver;
}

void storage_receive_bytes(struct storage *storage, uint64_t offset, struct slice bytes)
{
    CHECK(bytes.size > 0);
    CHECK(bytes.size <= SNAPSHOT_CHUNK_SIZE_MAX);
    struct snapshot_receiver *receiver = idle_receiver(storage);
    uint64_t size = receiver->tempfile.size;
    if (offset != size || bytes.size > receiver->offer.size - size) {
        refuse(receiver, "a snapshot block has an unexpected offset or size");
        return;
    }
    buf_set(&receiver->bytes, bytes);
    snapshot_tempfile_append(&receiver->tempfile, buf_slice(&receiver->bytes));
}

void storage_receive_end(struct storage *storage)
{
    struct snapshot_receiver *receiver = idle_receiver(storage);
    receiver->ending = true;
    if (receiver->tempfile.size != receiver->offer.size) {
        refuse(receiver, "the transfer ended before the snapshot was complete");
        return;
    }
    receiver->state = RECEIVING_SYNCING;
    snapshot_tempfile_sync(&receiver->tempfile);
}

void storage_receive_abandon(struct storage *storage)
{
    struct snapshot_receiver *receiver = storage->snapshots.receiver;
    CHECK(receiver != NULL);
    CHECK(!receiver->ending);
    receiver->abandoned = true;
    receiver->owner = NULL;
    if (!receiver->work.busy || !receiver->started) {
        leave(receiver);
        return;
    }
    storage->snapshots.receiver = NULL;
    storage->snapshots.old_receiver_is_busy = true;
}

/*
 * Handles a damaged log: either retries the recovery after a pause, or opens the storage with an
 * empty log and leaves the damaged files in place.
 */
#include "log/recovery.h"

#include "base/mutation.h"
#include "log/storage_internal.h"

/* Four more seconds, after the two seconds of tries in read_retry.c. */
enum { TAIL_TRIES = 4, TAIL_PAUSE_US = 1000 * 1000 };

/* Removes everything that recovery has put into `storage` so far. */
static void forget_found(struct storage *storage)
{
    io_file_close(storage->io, storage->vote.file);
    storage->vote.file = NULL;
    segments_done(&storage->segments);
    log_terms_reset(&storage->terms, (struct log_position){0, 0});
    payload_list_truncate(&storage->memberships, 0);
    payload_list_truncate(&storage->decisions, 0);
    cache_restart(&storage->cache, 1);
    extents_clear(&storage->extents);
    snapshot_list_done(&storage->snapshots);
    snapshot_list_init(&storage->snapshots);
    storage->torn_bytes = 0;
}

void recovery_open_without_log(struct storage_recovery *recovery, uint64_t last)
{
    struct storage *storage = recovery->storage;
    struct io_file *file = storage->vote.file;
    vote_lose_log(&recovery->dir.vote, last, storage->quarantine_newest + 1);
    storage->vote.file = NULL;
    forget_found(storage);
    storage->vote.file = file;
    storage->vote.wanted = recovery->dir.vote;
    storage->staged_vote = recovery->dir.vote;
    storage->awaits_leader = true;
    storage->unreadable = recovery->unreadable[0] != '\0';
    TRACE(storage->trace, TRACE_WARN,
          "%s: the log and snapshots stay in place until this server reaches a leader that can "
          "resend them",
          storage->path);
    storage_opened(storage, 0);
    if (MUTATION(repair_at_once)) {
        storage_quarantine(storage);
    }
}

void recovery_restart(struct storage *storage, bool repaired)
{
    recovery_free(storage);
    forget_found(storage);
    struct storage_recovery *recovery = recovery_new(storage);
    recovery->repaired = repaired;
    recovery_list_files(recovery);
}

static void on_pause_over(struct io_timer *timer)
{
    struct storage_recovery *recovery = CONTAINER_OF(timer, struct storage_recovery, pause);
    struct storage *storage = recovery->storage;
    recovery->busy = false;
    if (storage->state == STORAGE_OPENING) {
        recovery_restart(storage, recovery->repaired);
    } else {
        storage_continue(storage);
    }
}

bool recovery_retry(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    if (storage->tail_tries == TAIL_TRIES) {
        return false;
    }
    storage->tail_tries++;
    recovery->busy = true;
    io_timer_init(&recovery->pause, on_pause_over);
    io_timer_set(storage->io, &recovery->pause, io_now_us(storage->io) + TAIL_PAUSE_US);
    return true;
}

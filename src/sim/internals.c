#include "sim/internals.h"

#include "cluster/peers/peers.h"
#include "log/recovery.h"
#include "log/storage_internal.h"
#include "raft/internal.h"

bool internals_term_is_durable(const struct raft *raft)
{
    return term_is_durable(raft);
}

void internals_durable_vote(const struct storage *storage, uint64_t *ret_term,
                            uint64_t *ret_voted_for)
{
    *ret_term = storage->vote.newest.term;
    *ret_voted_for = storage->vote.newest.voted_for;
}

bool internals_is_marked_in_use(const struct storage *storage)
{
    return storage->vote.newest.in_use.inode != 0;
}

bool internals_log_was_quarantined(const struct storage *storage)
{
    return storage->was_quarantined;
}

bool internals_retries_read(const struct storage *storage)
{
    return storage->state == STORAGE_OPENING && storage->recovery != NULL &&
           (storage->tail_tries > 0 || storage->recovery->read.tries > 0 ||
            storage->recovery->walk.read.tries > 0);
}

bool internals_has_retried_read(const struct storage *storage)
{
    return storage->tail_tries > 0 || internals_retries_read(storage);
}

bool internals_spares_sectors(const struct storage *storage, bool *ret_known)
{
    *ret_known = storage->state == STORAGE_OPEN;
    return storage->writer.segment.sector_layout && !storage->vote.widens;
}

uint64_t internals_snapshot_size(const struct storage *storage)
{
    return storage->snapshots.newest_size;
}

uint64_t internals_transfer_size(const struct peers *peers)
{
    uint64_t size = 0;
    for (size_t i = 0; i < peers->outbound_count; i++) {
        const struct snapshot_send *transfer = &peers->snapshot_sends[i];
        if (snapshot_send_index(transfer) != 0 && transfer->file.offer.size > size) {
            size = transfer->file.offer.size;
        }
    }
    return size;
}

bool internals_window_is_full(const struct raft *raft)
{
    if (raft->role != RAFT_LEADER) {
        return false;
    }
    for (size_t i = 0; i < raft->peer_count; i++) {
        const struct progress *progress = &raft->peers[i].progress;
        if (progress->window_capacity > 0 && progress->window_count == progress->window_capacity) {
            return true;
        }
    }
    return false;
}

/*
 * Takes snapshots of this server's state, so that old log entries can be removed (Raft paper, 7;
 * thesis, 5.1). Freezing the state machine takes a moment. The frozen state is then written chunk
 * by chunk, with pauses, while the server keeps serving.
 *
 *     due ──► kv_freeze ──► begin ──► chunk ──► chunk ... ──► commit ──► RAFT_COMPACTED
 *
 * Two snapshots are kept, and the log reaches back to the older one. So nothing is lost when the
 * newest one turns out to be damaged. On a full disk there is space for only one, which is taken as
 * soon as it would free a segment of the log (see also discard.h). compaction.c keeps more of the
 * log for members that catch up.
 *
 * The event loop writes the chunks, because a thread would need locks or a copy of the state.
 */
#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/founding.h"
#include "cluster/memory/ceiling.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/snapshots/snapshots.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>

enum {
    /* The wait after a snapshot that could not be written, for example on a full disk: the time
     * that the attempt took, times the factor. */
    RETRY_US_MIN = 1000 * 1000,
    RETRY_US_MAX = 10 * 1000 * 1000,
    RETRY_FACTOR = 4,
    /* Between two chunks, each of which takes a fraction of this time. So few requests wait for a
     * chunk, and none waits for two. */
    PAUSE_US = 300,
    /* An entry that is written alone takes a whole sector (log/layout.h). So the log's
     * size on the disk counts too, divided by this. */
    LOG_SIZE_SHARE = 4,
};

STATIC_CHECK((int)KV_CHUNK_SIZE_MAX <= (int)SNAPSHOT_CHUNK_SIZE_MAX, "every chunk fits");

static uint64_t written_bytes(const struct kvapp_node *node)
{
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    return stats.bytes;
}

void snapshot_count_anew(struct kvapp_node *node)
{
    node->snapshot->log_bytes = 0;
    node->snapshot->log_start = written_bytes(node);
}

/* Compares the log with the largest state that it covers, not with the present one. Otherwise a
 * FLUSHALL would make snapshots due, which remove the history that can undo it. */
static bool log_is_long(const struct kvapp_node *node)
{
    uint64_t share = (written_bytes(node) - node->snapshot->log_start) / LOG_SIZE_SHARE;
    uint64_t bytes = share > node->snapshot->log_bytes ? share : node->snapshot->log_bytes;
    return bytes >= node->options.snapshot_bytes && bytes >= snapshot_state_peak(node->snapshot);
}

bool snapshot_is_allowed(const struct kvapp_node *node)
{
    return !kv_is_in_series(node_kv(node)) && quarantine_allows_snapshot(node) &&
           !dispute_is_open(node);
}

/*
 * A snapshot costs as much as the state is large, so the log may grow to that size before the next
 * one: writing snapshots then never costs more than writing the log did (thesis 5.1.2).
 */
static bool is_due(const struct kvapp_node *node)
{
    uint64_t applied = node_progress(node);
    uint64_t newest = storage_snapshot_newest(node->core.storage);
    if (io_now_us(node->io) < node->snapshot->retry_us || !snapshot_is_allowed(node)) {
        return false;
    }
    if (storage_snapshot_is_missing(node->core.storage)) {
        return discard_allows_snapshot(node);
    }
    if (node->snapshot->renew) {
        return applied >= newest;
    }
    if (applied <= newest) {
        return false;
    }
    if ((small_disk_needs_snapshot(node->small_disk) || disk_is_full(node->disk_full)) &&
        storage_compact_frees(node->core.storage, applied)) {
        return true;
    }
    if (node->snapshot->wanted > newest) {
        return true;
    }
    /* The entries from before the restart come first. In a full store, their deletes would have to
     * wait until the snapshot is written. A restart needs the peak memory since the last
     * snapshot, so a new one is due if that no longer fits. */
    return applied >= least(node->core.recovered_index, node->core.commit_index) &&
           (applied - newest >= node->options.snapshot_entries || log_is_long(node) ||
            memory_has_shrunk_below(&node->memory, node->snapshot->memory_peak));
}

uint64_t snapshot_ask(struct kvapp_node *node)
{
    node->snapshot->wanted = node_progress(node);
    if (storage_snapshot_newest(node->core.storage) >= node->snapshot->wanted) {
        node->snapshot->taken_ms = io_wall_ms(node->io); /* A new one would be the same. */
    }
    node->snapshot->retry_us = 0; /* Try at once: the disk may have room again. */
    node->shared.more_work = true;
    return node->snapshot->wanted;
}

bool snapshot_offer_to(struct kvapp_node *node, uint64_t id, uint64_t index)
{
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    struct peer_view peer;
    if (index > node_progress(node) || !shared_find_peer(&node->shared, id, &peer)) {
        return false;
    }
    if (newest < index && node->snapshot->wanted < index) {
        (void)snapshot_ask(node);
    }
    if (newest < index || peer.has_transfer) {
        return false;
    }
    const struct raft_message request = {
        .type = RAFT_SNAPSHOT_REQUEST,
        .from = node->config.id,
        .to = id,
        .term = raft_term(node->core.raft),
        .snapshot_request.index = newest,
    };
    node->shared.callbacks->send(node, &request);
    return true;
}

static void on_empty_write(struct caller *caller, const struct request *request,
                           const struct result *result)
{
    (void)caller;
    (void)request;
    (void)result;
}

void snapshot_log_empty_write(struct kvapp_node *node)
{
    node->shared.callbacks->submit_own((struct request){.caller = &node->snapshot->caller},
                                       &(struct command){.operation = OPERATION_PURGE});
}

void snapshot_renew(struct snapshot *snapshot)
{
    snapshot->renew = true;
    snapshot->retry_us = 0;
}

/* A snapshot contains the membership at its index. A server that joins a cluster learns it from the
 * log. */
static bool members_are_known(const struct kvapp_node *node)
{
    return raft_membership_at(node->core.raft, node_progress(node))->count > 0;
}

static void release(struct kvapp_node *node, enum snapshot_taking_state state)
{
    struct snapshot *snapshot = node->snapshot;
    if (snapshot->state == SNAPSHOT_PAUSING) {
        io_timer_cancel(node->io, &snapshot->pause);
    }
    if (snapshot->frozen != NULL) {
        snapshot->releasing = snapshot->frozen;
        snapshot->frozen = NULL;
    }
    snapshot->state = state;
    buf_done(&snapshot->chunk);
}

static void failed(struct kvapp_node *node, int err, const char *sentence)
{
    release(node, SNAPSHOT_IDLE);
    const uint64_t now_us = io_now_us(node->io);
    /* A server that has discarded its snapshots takes no entries until it has a new one. */
    uint64_t pause_us = storage_snapshot_is_missing(node->core.storage)
                            ? 0
                            : (now_us - node->snapshot->began_us) * RETRY_FACTOR;
    pause_us = pause_us < RETRY_US_MIN ? RETRY_US_MIN : pause_us;
    node->snapshot->retry_us = now_us + (pause_us < RETRY_US_MAX ? pause_us : RETRY_US_MAX);
    node->snapshot->has_failed = true;
    node->shared.callbacks->on_snapshot_failed(node, err, sentence);
    if (err == KV_ERR_IO) {
        node_fail(node, err, sentence);
    } else if (err != KV_ERR_STOPPED) {
        TRACE(&node->trace, TRACE_WARN, "cannot take a snapshot: %s", sentence);
    }
}

static void on_stored(struct storage_snapshot_write *taking, int err, const char *sentence)
{
    struct snapshot *snapshot = CONTAINER_OF(taking, struct snapshot, taking);
    struct kvapp_node *node = snapshot->caller.node;
    if (snapshot->state == SNAPSHOT_ABANDONED) {
        snapshot->state = SNAPSHOT_IDLE;
    } else if (err != 0) {
        failed(node, err, sentence);
    } else if (snapshot->state == SNAPSHOT_COMMITTING) {
        snapshot->state = SNAPSHOT_TAKEN;
    } else if (memory_awaits_end_of_snapshot(&node->memory)) {
        snapshot->state = SNAPSHOT_WRITING; /* No pause: entries wait for the snapshot's end. */
    } else {
        snapshot->state = SNAPSHOT_PAUSING;
        io_timer_set(node->io, &snapshot->pause, io_now_us(node->io) + PAUSE_US);
    }
}

static void on_pause_over(struct io_timer *timer)
{
    CONTAINER_OF(timer, struct snapshot, pause)->state = SNAPSHOT_WRITING;
}

void snapshot_init(struct snapshot *snapshot, struct kvapp_node *node)
{
    io_timer_init(&snapshot->pause, on_pause_over);
    caller_init(&snapshot->caller, node, on_empty_write);
}

static void begin(struct kvapp_node *node)
{
    struct snapshot *snapshot = node->snapshot;
    snapshot->frozen = kv_freeze(node_kv(node));
    snapshot->ticket = node->core.tickets.newest;
    snapshot_count_anew(node);
    snapshot->older_memory_peak = snapshot->memory_peak;
    snapshot->memory_peak = 0;
    snapshot->renew = false;
    snapshot->began_us = io_now_us(node->io);
    snapshot->taking.on_done = on_stored;
    snapshot->state = SNAPSHOT_WAITING;
    snapshot->index = MUTATION(witness_takes_snapshot) ? node_progress(node)
                                                       : kv_snapshot_index(snapshot->frozen);
    struct buf membership = {0};
    membership_encode(raft_membership_at(node->core.raft, snapshot->index), &membership);
    const struct storage_snapshot_meta meta = {
        .index = snapshot->index,
        .term = raft_term_at(node->core.raft, snapshot->index),
        .digest = kv_snapshot_digest(snapshot->frozen),
        .membership = buf_slice(&membership),
    };
    TRACE(&node->trace, TRACE_DEBUG, "taking a snapshot of %" PRIu64 " keys at entry %" PRIu64,
          kv_key_count(node_kv(node)), snapshot->index);
    storage_snapshot_begin(node->core.storage, &snapshot->taking, &meta);
    buf_done(&membership);
}

static void write_chunk(struct kvapp_node *node)
{
    struct snapshot *snapshot = node->snapshot;
    buf_clear(&snapshot->chunk);
    if (kv_snapshot_next(snapshot->frozen, &snapshot->chunk)) {
        snapshot->state = SNAPSHOT_WAITING;
        storage_snapshot_chunk(node->core.storage, buf_slice(&snapshot->chunk));
    } else if (node->core.tickets.reported >= snapshot->ticket) {
        /* A quorum of other disks may have committed these entries before this disk has them. A
         * snapshot must not be ahead of this server's own log (raft.h). */
        snapshot->state = SNAPSHOT_COMMITTING;
        storage_snapshot_commit(node->core.storage);
    }
}

void snapshot_take(struct kvapp_node *node)
{
    node->snapshot->memory_peak = larger(node->snapshot->memory_peak, kv_memory(node_kv(node)));
    if (node->snapshot->releasing != NULL) {
        if (kv_snapshot_free_step(node->snapshot->releasing, LAZY_FREE_NODES)) {
            node->snapshot->releasing = NULL;
        } else {
            node->shared.more_work = true;
        }
    } else if (node->snapshot->state == SNAPSHOT_WRITING) {
        write_chunk(node);
    } else if (node->snapshot->state == SNAPSHOT_IDLE && !kv_is_suspended(node_kv(node)) &&
               !node->shared.callbacks->is_receiving_snapshot(node) && node->load->kv == NULL &&
               is_due(node) && members_are_known(node) && !founding_is_unfinished(node)) {
        begin(node);
    }
}

void snapshot_compact(struct kvapp_node *node)
{
    struct snapshot *snapshot = node->snapshot;
    if (snapshot->state != SNAPSHOT_TAKEN) {
        return;
    }
    release(node, SNAPSHOT_IDLE);
    snapshot->taken_count++;
    snapshot->taken_ms = io_wall_ms(node->io);
    snapshot->has_failed = false;
    compaction_run(node);
    TRACE(&node->trace, TRACE_INFO,
          "took a snapshot at entry %" PRIu64 " in %" PRIu64 " ms; the log begins at %" PRIu64,
          snapshot->index, (io_now_us(node->io) - snapshot->began_us) / 1000,
          raft_base_index(node->core.raft) + 1);
}

void snapshot_stop(struct kvapp_node *node)
{
    struct snapshot *snapshot = node->snapshot;
    if (snapshot->state == SNAPSHOT_TAKEN || snapshot->state == SNAPSHOT_COMMITTING) {
        release(node, snapshot->state); /* Let storage finish: the file is complete and only
                                               needs its final name. */
    } else if (snapshot->state != SNAPSHOT_IDLE && snapshot->state != SNAPSHOT_ABANDONED) {
        release(node, SNAPSHOT_ABANDONED);
        storage_snapshot_abandon(node->core.storage);
    }
}

static void free_frozen(struct snapshot *snapshot)
{
    if (snapshot->releasing != NULL) {
        CHECK(kv_snapshot_free_step(snapshot->releasing, SIZE_MAX));
        snapshot->releasing = NULL;
    }
}

void snapshot_drop(struct kvapp_node *node)
{
    snapshot_stop(node);
    free_frozen(node->snapshot);
}

void snapshot_done(struct kvapp_node *node)
{
    caller_done(&node->snapshot->caller);
    release(node, SNAPSHOT_IDLE);
    free_frozen(node->snapshot);
}

void snapshot_put_stats(const struct snapshot *snapshot, struct view_stats *stats)
{
    stats->snapshot_ms = snapshot->taken_ms;
    stats->snapshots_taken = snapshot->taken_count;
    stats->snapshots_sent = snapshot->sent_count;
    stats->snapshots_received = snapshot->received_count;
    stats->is_taking_snapshot = !snapshot_is_idle(snapshot);
    stats->has_snapshot_failed = snapshot->has_failed;
}

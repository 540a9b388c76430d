/*
 * Sends log entries to a follower. Entries in the log cache are encoded immediately. If a follower
 * is further behind, its entries are read from the disk first. The append then waits, and later
 * appends queue after it, so that they are sent in order.
 *
 * If the disk cannot return an entry, the append is dropped, and the follower gets a snapshot
 * instead (compaction_bridge). The storage tries for two seconds before it gives up. The follower
 * hears nothing meanwhile, so the connection may have been replaced by then.
 */
#include "cluster/peers/peers.h"

#include "cluster/node.h"
#include "cluster/snapshots/compaction.h"

#include "base/histogram.h"
#include "base/memory.h"

#include <stdlib.h>

enum {
    PENDING_MAX = 2 * APPEND_WINDOW,
    SHARED_SIZE_MIN = LIMIT(16 * 1024, 128), /* Fewer bytes are cheaper to copy than to share. */
};

static void start_read(struct outbound *outbound);

/* Sends the append if all its entries are cached. Large runs of them are sent from the cache. */
static bool encode_cached(struct outbound *outbound, const struct raft_message *message)
{
    struct kvapp_node *node = outbound->node;
    const struct raft_append_request *append = &message->append_request;
    if (append->entry_count > 0 &&
        append->prev_index + 1 < storage_cached_from(node->core.storage)) {
        return false;
    }
    struct buf *out = send_buffer_begin(&outbound->out);
    size_t mark = peer_message_begin(message, out);
    struct shared_bytes *owners[FRAME_PARTS_MAX];
    struct slice runs[FRAME_PARTS_MAX];
    size_t count = 0;
    const uint64_t last = append->prev_index + append->entry_count;
    for (uint64_t index = append->prev_index + 1; index <= last;) {
        const struct shared_slice run = storage_run(node->core.storage, &index, last);
        if (count == FRAME_PARTS_MAX) {
            for (size_t i = 0; i < count; i++) {
                buf_append_slice(out, runs[i]);
            }
            count = 0;
        }
        if (count == 0 && run.bytes.size < SHARED_SIZE_MIN) {
            buf_append_slice(out, run.bytes);
        } else {
            owners[count] = run.owner;
            runs[count++] = run.bytes;
        }
    }
    frame_end_before(out, mark, runs, count);
    send_buffer_end(&outbound->out);
    for (size_t i = 0; i < count; i++) {
        send_buffer_share(&outbound->out, (struct shared_slice){owners[i], runs[i]});
    }
    return true;
}

static void encode_read(struct outbound *outbound, const struct raft_message *message)
{
    struct buf *out = send_buffer_begin(&outbound->out);
    size_t mark = peer_message_begin(message, out);
    buf_append_slice(out, buf_slice(&outbound->read_entries));
    frame_end(out, mark);
    send_buffer_end(&outbound->out);
}

static void remove_first(struct outbound *outbound)
{
    outbound->pending_first = (outbound->pending_first + 1) % PENDING_MAX;
    outbound->pending_count--;
    buf_clear(&outbound->read_entries);
    outbound->read_count = 0;
}

/* Whether this server still leads in the append's term. Only then are the entries in its log
 * certainly those that the append means, since a leader never truncates its log. */
static bool is_current(const struct outbound *outbound, const struct raft_message *message)
{
    const struct raft *raft = outbound->node->core.raft;
    return raft_role(raft) == RAFT_LEADER && raft_term(raft) == message->term;
}

/* Sends pending appends, until one needs a read from the disk, which it starts. While the send
 * buffer is full, that read waits for append_send_resume. */
static void send_pending(struct outbound *outbound)
{
    while (outbound->pending_count > 0) {
        const struct raft_message *message = &outbound->pending[outbound->pending_first];
        if (outbound->read_count == 0 &&
            (!is_current(outbound, message) || encode_cached(outbound, message))) {
            remove_first(outbound);
            continue;
        }
        if (peers_send_buffer(outbound->node->peers, outbound->id) != NULL) {
            start_read(outbound);
        }
        return;
    }
    buf_done(&outbound->read_entries);
}

static void on_read(struct storage_read *read, int err, struct slice entries, uint64_t count,
                    const char *sentence)
{
    struct outbound *outbound = CONTAINER_OF(read, struct outbound, read);
    struct kvapp_node *node = outbound->node;
    outbound->is_reading = false;
    if (node->shared.state != NODE_SERVING && node->shared.state != NODE_DRAINING) {
        return;
    }
    if (err == KV_ERR_DAMAGED || err == KV_ERR_IO) {
        compaction_bridge(node, outbound->read_last, sentence);
    }
    if (outbound->discards_read) {
        outbound->discards_read = false;
        send_pending(outbound);
        return;
    }
    const struct raft_message *message = &outbound->pending[outbound->pending_first];
    if (err != 0 || !is_current(outbound, message)) {
        remove_first(outbound);
        send_pending(outbound);
        return;
    }
    buf_append_slice(&outbound->read_entries, entries);
    outbound->read_count += count;
    CHECK(outbound->read_count <= message->append_request.entry_count);
    if (outbound->read_count == message->append_request.entry_count) {
        encode_read(outbound, message);
        remove_first(outbound);
    }
    send_pending(outbound);
}

static void start_read(struct outbound *outbound)
{
    const struct raft_append_request *append =
        &outbound->pending[outbound->pending_first].append_request;
    outbound->is_reading = true;
    outbound->read.on_done = on_read;
    outbound->read_last = append->prev_index + append->entry_count;
    storage_read_start(outbound->node->core.storage, &outbound->read,
                       append->prev_index + 1 + outbound->read_count, outbound->read_last,
                       APPEND_BYTES);
}

void append_send_init(struct outbound *outbound)
{
    outbound->pending = memory_new(PENDING_MAX, sizeof *outbound->pending);
}

/* Heartbeats are not timed, since their responses cannot be told apart. */
static void start_timing(struct outbound *outbound, const struct raft_message *message)
{
    const struct raft_append_request *request = &message->append_request;
    if (request->entry_count > 0 &&
        (outbound->timed_index == 0 || outbound->timed_term != message->term)) {
        outbound->timed_index = request->prev_index + request->entry_count;
        outbound->timed_term = message->term;
        outbound->timed_us = io_now_us(outbound->node->io);
    }
}

void append_send_answered(struct outbound *outbound, const struct raft_message *response)
{
    if (!response->append_response.success || response->term != outbound->timed_term) {
        outbound->timed_index = 0;
    }
    if (outbound->timed_index == 0 ||
        response->append_response.match_index < outbound->timed_index) {
        return;
    }
    if (outbound->round_trips == NULL) {
        outbound->round_trips = histogram_new(HISTOGRAM_COARSE);
    }
    histogram_add(outbound->round_trips, io_now_us(outbound->node->io) - outbound->timed_us);
    outbound->timed_index = 0;
}

void append_send(struct outbound *outbound, const struct raft_message *message)
{
    start_timing(outbound, message);
    if (outbound->pending_count == 0 && !outbound->is_reading && encode_cached(outbound, message)) {
        return;
    }
    if (outbound->pending_count == PENDING_MAX) {
        return;
    }
    outbound->pending[(outbound->pending_first + outbound->pending_count) % PENDING_MAX] = *message;
    outbound->pending_count++;
    append_send_resume(outbound);
}

void append_send_resume(struct outbound *outbound)
{
    if (!outbound->is_reading) {
        send_pending(outbound);
    }
}

void append_send_drop(struct outbound *outbound)
{
    outbound->timed_index = 0;
    outbound->pending_count = 0;
    buf_done(&outbound->read_entries);
    outbound->read_count = 0;
    outbound->discards_read = outbound->is_reading;
}

void append_send_done(struct outbound *outbound)
{
    buf_done(&outbound->read_entries);
    free(outbound->pending);
    free(outbound->round_trips);
    outbound->round_trips = NULL;
}

/*
 * Sends the newest snapshot to a member whose next entry is no longer in the log. It sends the
 * file's bytes as they are on disk, on a connection of their own, so that appends and heartbeats
 * are never queued after them.
 *
 *     RAFT_SNAPSHOT_REQUEST ──► open the file ──► connect ──► offer ──► wanted from an offset on
 *         ──► one block after the other (snapshot_pace.h) ──► installed
 *         ──► RAFT_SNAPSHOT_ENDED
 *
 * The file stays open until the follower has acknowledged the snapshot's last entry, even if newer
 * snapshots replace it. So a transfer that breaks can continue with the same file. Until then,
 * compaction.c keeps the log entries after the snapshot. A witness may have that entry from the
 * start (cluster/witness/copies.c), so its file stays open until it has arrived.
 */
#include "cluster/peers/peers.h"

#include "cluster/cluster_clock.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/state_machine/dispute.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    OFFER_TIMEOUT_US = 4 * 1000 * 1000,
    PROGRESS_TIMEOUT_US = 30 * 1000 * 1000,
    RETRY_US = 1000 * 1000, /* Raft learns of a failure after this delay, and then tries again. */
    /* How long a file stays open without progress. The member's machine may restart meanwhile. */
    KEEP_FILE_US = 10 * 60 * 1000 * 1000,
};

static struct snapshot_send *snapshot_send_of(struct outbound *outbound)
{
    return CONTAINER_OF(outbound, struct snapshot_send, outbound);
}

/* After this, the transfer cannot be continued. */
static void close_file(struct snapshot_send *transfer)
{
    storage_snapshot_file_close(transfer->outbound.node->core.storage, &transfer->file);
    transfer->is_reading = false;
}

static bool is_to_witness(const struct snapshot_send *transfer)
{
    return member_is_witness(transfer->outbound.node, transfer->outbound.id);
}

/* Whether the member could not continue with the log after it has received the file. */
static bool leaves_gap(const struct snapshot_send *transfer)
{
    const struct raft *raft = transfer->outbound.node->core.raft;
    return larger(snapshot_send_index(transfer), raft_match_index(raft, transfer->outbound.id)) <
           raft_base_index(raft);
}

static enum trace_level level_of_news(const struct snapshot_send *transfer)
{
    return transfer->was_refused ? TRACE_DEBUG : TRACE_INFO;
}

/* Ends the transfer. snapshot_sends_step reports the result once the connection is closed. */
static void end(struct snapshot_send *transfer, bool ok, const char *reason)
{
    struct kvapp_node *node = transfer->outbound.node;
    if (transfer->state == SNAPSHOT_SEND_IDLE || transfer->state == SNAPSHOT_SEND_ENDED) {
        return;
    }
    transfer->state = SNAPSHOT_SEND_ENDED;
    transfer->ok = ok;
    snapshot_count_sent(node->snapshot, ok);
    transfer->report_us = io_now_us(node->io) + (ok ? 0 : RETRY_US);
    io_timer_cancel(node->io, &transfer->rate_timer);
    TRACE(&node->trace, level_of_news(transfer), "snapshot %" PRIu64 " to node %" PRIu64 ": %s",
          transfer->index, transfer->outbound.id, reason);
    outbound_close(&transfer->outbound, NULL);
}

/* Reads the next block now, or when the pace allows it. */
static void read_block(struct snapshot_send *transfer)
{
    struct kvapp_node *node = transfer->outbound.node;
    if (transfer->outbound.state != OUTBOUND_UP) {
        return;
    }
    const struct snapshot_pace_input input = {
        .now_us = io_now_us(node->io),
        .rate = node->options.snapshot_rate,
        .offset = transfer->offset,
        .queued = io_stream_memory(node->io, transfer->outbound.stream),
        .activity = transfer->activity,
    };
    const size_t size = snapshot_pace_next(&transfer->pace, &input);
    const uint64_t left = transfer->file.offer.size - transfer->offset;
    if (size == 0) {
        io_timer_set(node->io, &transfer->rate_timer, transfer->pace.resume_us);
    } else if (left > 0) { /* Otherwise the follower replies when it has installed the snapshot. */
        io_timer_cancel(node->io, &transfer->rate_timer);
        transfer->is_reading = true;
        storage_snapshot_file_read(node->core.storage, &transfer->file, transfer->offset,
                                   least(left, size));
    }
}

static void send_next(struct snapshot_send *transfer)
{
    struct kvapp_node *node = transfer->outbound.node;
    if (transfer->offset > transfer->offset_max) {
        transfer->offset_max = transfer->offset;
        transfer->progress_us = io_now_us(node->io);
    }
    outbound_set_timeout(&transfer->outbound, PROGRESS_TIMEOUT_US);
    read_block(transfer);
}

static void on_rate_timer(struct io_timer *timer)
{
    read_block(CONTAINER_OF(timer, struct snapshot_send, rate_timer));
}

static void connect_to_member(struct snapshot_send *transfer)
{
    const struct storage_snapshot_offer *offer = &transfer->file.offer;
    transfer->state = SNAPSHOT_SEND_CONNECTING;
    if (!new_servers_allow_snapshot(transfer->outbound.node, transfer->outbound.id, offer->index)) {
        transfer->was_refused = true;
        end(transfer, false, "the split does not allow it now");
        return;
    }
    TRACE(&transfer->outbound.node->trace, level_of_news(transfer),
          "node %" PRIu64 " %s: sending the snapshot up to entry %" PRIu64 ", %" PRIu64 " bytes",
          transfer->outbound.id, is_to_witness(transfer) ? "is a witness" : "is too far behind",
          offer->index, offer->size);
    transfer->asked_us = io_now_us(transfer->outbound.node->io);
    outbound_connect(&transfer->outbound);
}

static void on_file_done(struct storage_snapshot_file *file, int err, struct slice bytes,
                         const char *sentence)
{
    struct snapshot_send *transfer = CONTAINER_OF(file, struct snapshot_send, file);
    transfer->is_reading = false;
    if (err == KV_ERR_DAMAGED || err == KV_ERR_IO) {
        snapshot_renew(transfer->outbound.node->snapshot);
    }
    if (err != 0) {
        end(transfer, false, sentence);
    } else if (transfer->state == SNAPSHOT_SEND_OPENING) {
        connect_to_member(transfer);
    } else if (transfer->state == SNAPSHOT_SEND_STREAMING) {
        const struct snapshot_bytes block = {.offset = transfer->offset, .bytes = bytes};
        snapshot_bytes_encode(&block, send_buffer_begin(&transfer->outbound.out));
        send_buffer_end(&transfer->outbound.out);
        send_buffer_flush(&transfer->outbound.out);
        transfer->offset += bytes.size;
    }
}

static void open_newest(struct snapshot_send *transfer)
{
    struct kvapp_node *node = transfer->outbound.node;
    close_file(transfer);
    transfer->state = SNAPSHOT_SEND_OPENING;
    transfer->offset_max = 0;
    transfer->is_delivered = false;
    transfer->progress_us = io_now_us(node->io);
    transfer->file = (struct storage_snapshot_file){.on_done = on_file_done};
    transfer->is_reading = true;
    storage_snapshot_file_open(node->core.storage, &transfer->file);
}

uint64_t snapshot_send_index(const struct snapshot_send *transfer)
{
    return transfer->file.backend == NULL ? 0 : transfer->file.offer.index;
}

unsigned snapshot_send_percent(const struct snapshot_send *transfer)
{
    const uint64_t size = larger(transfer->file.offer.size, 1);
    return (unsigned)(100 * least(transfer->offset_max, size) / size);
}

void snapshot_send_start(struct snapshot_send *transfer, const struct raft_message *message,
                         bool is_reachable)
{
    struct kvapp_node *node = transfer->outbound.node;
    if (transfer->state != SNAPSHOT_SEND_IDLE) {
        /* A transfer from an earlier term has not ended yet. It ends now, and this request fails
         * with it, so that Raft asks again. */
        end(transfer, false, "superseded by another snapshot");
        transfer->index = message->snapshot_request.index;
        transfer->ok = false;
        return;
    }
    transfer->term = message->term;
    transfer->index = message->snapshot_request.index;
    if (!is_reachable || !dispute_allows_sending(node, transfer->outbound.id, transfer->index)) {
        transfer->state = SNAPSHOT_SEND_ENDED;
        transfer->ok = false;
        transfer->report_us = io_now_us(node->io) + RETRY_US;
        return;
    }
    /* A member that has refused the file may have room for a newer one. */
    const bool is_outdated =
        transfer->was_refused &&
        snapshot_send_index(transfer) < storage_snapshot_newest(node->core.storage);
    const bool resumes =
        snapshot_send_index(transfer) != 0 && !leaves_gap(transfer) && !is_outdated;
    if (resumes && !transfer->is_reading) {
        connect_to_member(transfer);
    } else {
        open_newest(transfer);
    }
}

void snapshot_send_up(struct outbound *outbound)
{
    struct snapshot_send *transfer = snapshot_send_of(outbound);
    if (transfer->state != SNAPSHOT_SEND_CONNECTING) {
        outbound_close(outbound, NULL);
        return;
    }
    const struct snapshot_offer offer = {
        .from = outbound->node->config.id,
        .to = outbound->id,
        .term = transfer->term,
        .index = transfer->file.offer.index,
        .index_term = transfer->file.offer.term,
        .size = transfer->file.offer.size,
        .salt = transfer->file.offer.salt,
        .time_ms = cluster_clock_now_ms(outbound->node),
    };
    transfer->state = SNAPSHOT_SEND_OFFERED;
    const uint64_t now_us = io_now_us(outbound->node->io);
    transfer->round_trip_us = (now_us - transfer->asked_us) / 2; /* TCP's handshake, and ours */
    transfer->asked_us = now_us;
    snapshot_offer_encode(&offer, send_buffer_begin(&outbound->out));
    send_buffer_end(&outbound->out);
    send_buffer_flush(&outbound->out);
    outbound_set_timeout(outbound, OFFER_TIMEOUT_US);
}

/* Call it when the offer is answered. A busy member inflates both samples, so the estimate is
 * capped to keep the link's queue shorter than an election timeout. */
static uint64_t estimate_round_trip_us(const struct snapshot_send *transfer)
{
    const struct kvapp_node *node = transfer->outbound.node;
    return least(least(transfer->round_trip_us, io_now_us(node->io) - transfer->asked_us),
                 (uint64_t)node->config.timing.election_min_ms * 1000 / 3);
}

static void begin_stream(struct snapshot_send *transfer, uint64_t offset)
{
    transfer->was_refused = false;
    if (offset > 0) {
        TRACE(&transfer->outbound.node->trace, TRACE_INFO,
              "node %" PRIu64 " already has the first %" PRIu64 " bytes of the snapshot",
              transfer->outbound.id, offset);
    }
    transfer->state = SNAPSHOT_SEND_STREAMING;
    transfer->offset = offset;
    snapshot_pace_init(&transfer->pace, estimate_round_trip_us(transfer));
    send_next(transfer);
}

int snapshot_send_frame(struct outbound *outbound, const struct frame *frame)
{
    struct snapshot_send *transfer = snapshot_send_of(outbound);
    struct snapshot_status status;
    if (frame->type != FRAME_SNAPSHOT_STATUS ||
        snapshot_status_decode(frame->payload, &status) != 0) {
        return KV_ERR_MALFORMED;
    }
    char text[300];
    const bool is_offered = transfer->state == SNAPSHOT_SEND_OFFERED;
    switch (status.state) {
    case SNAPSHOT_WANTED:
        if (transfer->state != SNAPSHOT_SEND_OFFERED ||
            status.offset >= transfer->file.offer.size) {
            return KV_ERR_MALFORMED;
        }
        begin_stream(transfer, status.offset);
        break;
    case SNAPSHOT_INSTALLED:
        transfer->is_delivered = true;
        end(transfer, true, "installed");
        break;
    case SNAPSHOT_UNWANTED:
        transfer->is_delivered = true;
        end(transfer, false, "the member does not need it now");
        break;
    case SNAPSHOT_DAMAGED:
        snapshot_renew(outbound->node->snapshot);
        end(transfer, false, "it arrived damaged, so a new snapshot will be taken");
        close_file(transfer);
        break;
    case SNAPSHOT_FAILED:
    case SNAPSHOT_STATE_COUNT:
        (void)snprintf(text, sizeof text, "%.*s", (int)status.text.size,
                       (const char *)status.text.data);
        end(transfer, false, text);
        transfer->was_refused = is_offered;
        break;
    }
    return 0;
}

void snapshot_send_sent(struct outbound *outbound)
{
    struct snapshot_send *transfer = snapshot_send_of(outbound);
    if (transfer->state == SNAPSHOT_SEND_STREAMING && !transfer->is_reading &&
        send_buffer_size(&outbound->out) == 0) {
        send_next(transfer);
    }
}

void snapshot_send_down(struct outbound *outbound)
{
    struct snapshot_send *transfer = snapshot_send_of(outbound);
    end(transfer, false, "the connection was lost");
}

void snapshot_send_renew(struct snapshot_send *transfer)
{
    end(transfer, false, "the member has reconnected");
}

void snapshot_send_leave(struct snapshot_send *transfer)
{
    end(transfer, false, "the server is no longer a member");
    close_file(transfer);
}

/* Whether no transfer will continue with the file: the log after it was compacted, the member has
 * everything in it, or there was no progress for too long. */
static bool is_file_outdated(const struct snapshot_send *transfer)
{
    const struct kvapp_node *node = transfer->outbound.node;
    const bool has_entries =
        raft_match_index(node->core.raft, transfer->outbound.id) >= snapshot_send_index(transfer);
    return leaves_gap(transfer) ||
           (has_entries && (transfer->is_delivered || !is_to_witness(transfer))) ||
           io_now_us(node->io) - transfer->progress_us > KEEP_FILE_US;
}

static bool leads(const struct snapshot_send *transfer)
{
    const struct kvapp_node *node = transfer->outbound.node;
    return node->core.role == RAFT_LEADER && raft_term(node->core.raft) == transfer->term;
}

void snapshot_sends_step(struct kvapp_node *node, uint64_t client_bytes)
{
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        struct snapshot_send *transfer = &node->peers->snapshot_sends[i];
        bool active =
            transfer->state != SNAPSHOT_SEND_IDLE && transfer->state != SNAPSHOT_SEND_ENDED;
        if (active && !leads(transfer)) {
            end(transfer, false, "this server is no longer the leader");
        } else if (active &&
                   !dispute_allows_sending(node, transfer->outbound.id, transfer->index)) {
            end(transfer, false, "its state may have diverged");
        } else if (active && leaves_gap(transfer)) {
            end(transfer, false, "the log after it was compacted");
        } else if (active) {
            /* The log also shows writes that followers have forwarded. */
            transfer->activity = client_bytes + raft_last_index(node->core.raft);
        }
        if (snapshot_send_index(transfer) != 0 && !active &&
            (!leads(transfer) || is_file_outdated(transfer))) {
            close_file(transfer);
        }
        if (transfer->state == SNAPSHOT_SEND_ENDED && transfer->outbound.state == OUTBOUND_DOWN &&
            transfer->report_us <= io_now_us(node->io)) {
            transfer->state = SNAPSHOT_SEND_IDLE;
            step_snapshot_sent(node, transfer->outbound.id, transfer->index, transfer->ok);
        }
    }
}

void snapshot_send_init(struct snapshot_send *transfer)
{
    io_timer_init(&transfer->rate_timer, on_rate_timer);
}

void snapshot_sends_stop(struct peers *peers)
{
    for (size_t i = 0; i < peers->outbound_count; i++) {
        end(&peers->snapshot_sends[i], false, "this server is shutting down");
        close_file(&peers->snapshot_sends[i]);
    }
}

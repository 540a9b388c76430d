/*
 * Receives a snapshot from the leader, on a connection of its own. Each block is written to the
 * disk. When the snapshot is durable, Raft learns of it (paper §7, figure 13).
 *
 *     offer ──► inbox ──► does Raft want it? ──► wanted from an offset on ──► blocks ... ──► end
 *           ──► durable ──► RAFT_INSTALLED ──► the log begins after it ──► snapshot_load.c
 *
 * If a transfer breaks, the received part stays on the disk, and the next transfer continues there.
 * After a transfer has filled the disk, offers are refused until there is room (discard.h).
 */
#include "cluster/peers/peers.h"

#include "cluster/node.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/state_machine/dispute.h"

#include "wire/peer_frames/membership.h"

#include <inttypes.h>

static void send_status(struct inbound *inbound, enum snapshot_state state, uint64_t offset,
                        const char *text)
{
    if (inbound->closing) {
        return;
    }
    const struct snapshot_status status = {
        .state = state, .offset = offset, .text = slice_of_string(text)};
    snapshot_status_encode(&status, send_buffer_begin(&inbound->out));
    send_buffer_end(&inbound->out);
    send_buffer_flush(&inbound->out);
}

static void end(struct snapshot_receive *transfer, enum snapshot_state state, const char *text)
{
    struct inbound *inbound = transfer->inbound;
    transfer->inbound = NULL;
    transfer->state = SNAPSHOT_RECEIVE_IDLE;
    if (inbound != NULL) {
        send_status(inbound, state, 0, text);
    }
}

static void on_stored(struct storage_receive *receive, int err, const char *sentence)
{
    struct snapshot_receive *transfer = CONTAINER_OF(receive, struct snapshot_receive, receive);
    struct kvapp_node *node = CONTAINER_OF(transfer, struct peers, snapshot_receive)->node;
    if (err != 0) {
        end(transfer, err == KV_ERR_DAMAGED ? SNAPSHOT_DAMAGED : SNAPSHOT_FAILED, sentence);
        if (err == KV_ERR_FULL) {
            discard_note_no_room(node, transfer->offer.size);
        }
        if (err == KV_ERR_IO) {
            node_fail(node, err, sentence);
        } else if (err != KV_ERR_STOPPED) {
            TRACE(&node->trace, TRACE_WARN, "receiving a snapshot failed: %s", sentence);
        }
        return;
    }
    if (transfer->state == SNAPSHOT_RECEIVE_FINISHING) {
        transfer->state = SNAPSHOT_RECEIVE_DURABLE;
        err = membership_decode(receive->meta.membership, &transfer->membership);
        if (err != 0) {
            node_fail(node, err, "the membership in a received snapshot cannot be decoded");
        }
        return;
    }
    bool is_start = transfer->state == SNAPSHOT_RECEIVE_STARTING;
    transfer->state = SNAPSHOT_RECEIVE_READY;
    if (receive->offset == transfer->offer.size) {
        transfer->state = SNAPSHOT_RECEIVE_FINISHING;
        storage_receive_end(node->core.storage);
    } else if (is_start && transfer->inbound != NULL) {
        send_status(transfer->inbound, SNAPSHOT_WANTED, receive->offset, "");
    }
}

/* Returns why this server takes no snapshot at this index, or NULL. */
static const char *refusal_of(struct kvapp_node *node, uint64_t from, uint64_t index)
{
    if (dispute_refuses_snapshot(node, from)) {
        return "this server refuses snapshots until the divergence is resolved";
    }
    return catch_up_refuses_offer(node, index) ? "the member has too little memory for it" : NULL;
}

void snapshot_receive_offer(struct kvapp_node *node, const struct snapshot_offer *offer,
                            bool is_wanted)
{
    struct snapshot_receive *transfer = &node->peers->snapshot_receive;
    struct inbound *inbound = inbound_of(node->peers, offer->from, PEER_SNAPSHOT);
    if (inbound == NULL) {
        return;
    }
    if (!is_wanted) {
        send_status(inbound, SNAPSHOT_UNWANTED, 0, "");
        return;
    }
    if (transfer->state == SNAPSHOT_RECEIVE_FINISHING ||
        transfer->state == SNAPSHOT_RECEIVE_DURABLE || snapshot_is_committing(node->snapshot) ||
        snapshot_is_loading(node->load)) {
        send_status(inbound, SNAPSHOT_FAILED, 0, "this server is still finishing another snapshot");
        return;
    }
    discard_note_commit(snapshot_discard(node->snapshot), offer->index);
    const char *refusal = refusal_of(node, offer->from, offer->index);
    if (refusal != NULL) {
        send_status(inbound, SNAPSHOT_FAILED, 0, refusal);
        return;
    }
    if (discard_refuses_offer(node, offer->size)) {
        send_status(inbound, SNAPSHOT_FAILED, 0, "the member's disk has no room for it");
        return;
    }
    /* A snapshot that this server is making has older state, so it is useless now. */
    snapshot_stop(node);
    if (transfer->state != SNAPSHOT_RECEIVE_IDLE) {
        storage_receive_abandon(node->core.storage);
        end(transfer, SNAPSHOT_FAILED, "another leader is sending a snapshot");
    }
    *transfer = (struct snapshot_receive){
        .state = SNAPSHOT_RECEIVE_STARTING,
        .inbound = inbound,
        .offer = *offer,
        .receive.on_done = on_stored,
    };
    TRACE(&node->trace, TRACE_INFO,
          "node %" PRIu64 " is sending a snapshot up to entry %" PRIu64 ", %" PRIu64 " bytes",
          offer->from, offer->index, offer->size);
    const struct storage_snapshot_offer wanted_file = {
        .index = offer->index,
        .term = offer->index_term,
        .size = offer->size,
        .salt = offer->salt,
    };
    storage_receive_begin(node->core.storage, &transfer->receive, &wanted_file);
}

int snapshot_receive_frame(struct inbound *inbound, const struct frame *frame)
{
    struct kvapp_node *node = inbound->node;
    struct snapshot_receive *transfer = &node->peers->snapshot_receive;
    if (frame->type != FRAME_SNAPSHOT_BYTES) {
        return KV_ERR_MALFORMED;
    }
    if (transfer->inbound != inbound) {
        return 0; /* The transfer has failed, and this block was already on its way. */
    }
    if (transfer->state == SNAPSHOT_RECEIVE_WRITING) {
        return FRAME_READER_RETRY;
    }
    struct snapshot_bytes block;
    int err = snapshot_bytes_decode(frame->payload, &block);
    if (err != 0) {
        return err;
    }
    if (transfer->state != SNAPSHOT_RECEIVE_READY || block.offset != transfer->receive.offset ||
        block.bytes.size > SNAPSHOT_PIECE_SIZE) {
        return KV_ERR_MALFORMED;
    }
    transfer->state = SNAPSHOT_RECEIVE_WRITING;
    storage_receive_bytes(node->core.storage, block.offset, block.bytes);
    return FRAME_READER_PAUSE;
}

bool snapshot_receive_is_busy(const struct kvapp_node *node, const struct inbound *inbound)
{
    return node->peers->snapshot_receive.inbound == inbound &&
           node->peers->snapshot_receive.state != SNAPSHOT_RECEIVE_READY;
}

void snapshot_receive_step(struct kvapp_node *node)
{
    struct snapshot_receive *transfer = &node->peers->snapshot_receive;
    if (transfer->state == SNAPSHOT_RECEIVE_DURABLE) {
        step_snapshot_received(node, &transfer->receive.meta, &transfer->membership,
                               transfer->offer.time_ms);
        snapshot_count_received(node->snapshot);
        end(transfer, SNAPSHOT_INSTALLED, "");
        return;
    }
    const char *refusal = transfer->inbound == NULL
                              ? NULL
                              : refusal_of(node, transfer->offer.from, transfer->offer.index);
    if (refusal != NULL) {
        send_status(transfer->inbound, SNAPSHOT_FAILED, 0, refusal);
        snapshot_receive_stop(node);
    }
}

void snapshot_receive_lost(struct kvapp_node *node, const struct inbound *inbound)
{
    if (node->peers->snapshot_receive.inbound == inbound) {
        snapshot_receive_stop(node);
    }
}

void snapshot_receive_stop(struct kvapp_node *node)
{
    struct snapshot_receive *transfer = &node->peers->snapshot_receive;
    transfer->inbound = NULL;
    if (transfer->state != SNAPSHOT_RECEIVE_IDLE && transfer->state != SNAPSHOT_RECEIVE_FINISHING &&
        transfer->state != SNAPSHOT_RECEIVE_DURABLE) {
        storage_receive_abandon(node->core.storage);
        transfer->state = SNAPSHOT_RECEIVE_IDLE;
    }
}

bool peers_receive_snapshot(const struct kvapp_node *node)
{
    return node->peers->snapshot_receive.state != SNAPSHOT_RECEIVE_IDLE;
}

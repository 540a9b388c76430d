/*
 * The inbox holds received messages until the next turn, which dispatches each one to its handler.
 */
#include "cluster/peers/peers.h"

#include "cluster/cluster_clock.h"
#include "cluster/feature.h"
#include "cluster/health/write_obstacle.h"
#include "cluster/memory/key_uses.h"
#include "cluster/node.h"
#include "cluster/peers/forwarding/forward.h"
#include "cluster/propose/user_changes.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/waits/waits.h"
#include "cluster/witness/witness.h"

#include <stdlib.h>

enum { NOBODY = 0 }; /* the sender of a message that was dropped; no server has this id */

/* The payload follows the record, unless the record owns the frame. */
struct record {
    uint64_t from;
    uint8_t *frame; /* NULL, or the buffer in which a large frame was collected */
    uint32_t size;  /* of the payload */
    uint8_t type;
};

void inbox_put(struct inbound *inbound, const struct frame *frame)
{
    struct peers *peers = inbound->node->peers;
    struct buf taken = {0};
    const bool is_taken = frame_reader_take(&inbound->in, frame, &taken);
    const struct record record = {inbound->from, taken.data, (uint32_t)frame->payload.size,
                                  frame->type};
    buf_append(&peers->inbox, &record, sizeof record);
    if (is_taken) {
        peers->inbox_taken_size += taken.capacity;
    } else {
        buf_append_slice(&peers->inbox, frame->payload);
    }
}

static struct record next_record(struct reader *reader, struct frame *ret_frame)
{
    struct record record;
    CHECK(reader->left >= sizeof record);
    memcpy(&record, reader_bytes(reader, sizeof record).data, sizeof record);
    ret_frame->type = record.type;
    ret_frame->payload = record.frame != NULL
                             ? slice_of(record.frame + FRAME_HEADER_SIZE, record.size)
                             : reader_bytes(reader, record.size);
    return record;
}

void inbox_clear(struct peers *peers, size_t capacity_max)
{
    struct reader reader = reader_of(buf_slice(&peers->inbox));
    struct frame frame;
    while (peers->inbox_taken_size > 0 && reader.left > 0) {
        free(next_record(&reader, &frame).frame);
    }
    peers->inbox_taken_size = 0;
    buf_clear(&peers->inbox);
    buf_shrink(&peers->inbox, capacity_max);
}

static int take_offer(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct snapshot_offer offer;
    int err = snapshot_offer_decode(payload, &offer);
    if (err != 0) {
        return err;
    }
    if (offer.from != from) {
        return KV_ERR_FOREIGN;
    }
    const struct raft_message message = {
        .type = RAFT_SNAPSHOT_REQUEST,
        .from = from,
        .to = offer.to,
        .term = offer.term,
        .snapshot_request = {.index = offer.index, .term = offer.index_term},
    };
    err = inputs_message(node, &message, slice_of(NULL, 0));
    if (err == 0) {
        /* A witness, and a server that is held or too small, have the entries, but cannot apply
         * them. */
        const bool needs_copy =
            offer.index <= node->core.commit_index &&
            (node->config.is_witness || quarantine_wants_snapshot(node, offer.index) ||
             catch_up_wants_replacement(node->catch_up, offer.index)) &&
            offer.index > storage_snapshot_newest(node->core.storage) &&
            offer.index >= raft_base_index(node->core.raft);
        snapshot_receive_offer(node, &offer, node->core.effects.snapshot_wanted || needs_copy);
    }
    return err;
}

static int take_raft_message(struct kvapp_node *node, uint64_t from, const struct frame *frame)
{
    struct raft_message message;
    struct slice entries = {0};
    int err = peer_message_decode(frame, &message, &entries);
    if (err != 0) {
        return err;
    }
    if (message.from != from) {
        return KV_ERR_FOREIGN;
    }
    struct outbound *outbound = peers_outbound(node->peers, from);
    if (message.type == RAFT_APPEND_RESPONSE && outbound != NULL) {
        append_send_answered(outbound, &message);
    }
    return inputs_message(node, &message, entries);
}

typedef int message_taker(struct kvapp_node *node, uint64_t from, struct slice payload);

/* The messages that one function takes. Those of Raft, waits and features are in take_message. */
static message_taker *const takers[UINT8_MAX + 1] = {
    [FRAME_SNAPSHOT_OFFER] = take_offer,
    [FRAME_COPY_REQUEST] = copies_take_request,
    [FRAME_COPY_RESPONSE] = copies_take_response,
    [FRAME_STATE_DIGEST] = state_digest_receive,
    [FRAME_DISPUTE_NOTICE] = dispute_received,
    [FRAME_OBSTACLE_NOTICE] = write_obstacle_received,
    [FRAME_REVOKED_KEYS] = revocations_received,
    [FRAME_CLOCK] = cluster_clock_received,
    [FRAME_MEMORY] = memory_reports_received,
    [FRAME_KEY_USES] = key_uses_received,
    [FRAME_QUARANTINE_REPORT] = quarantine_received,
    [FRAME_USERS_APPLIED] = user_changes_received,
    [FRAME_READ_INDEX_REQUEST] = read_index_take_request,
    [FRAME_READ_INDEX_RESPONSE] = read_index_take_response,
    [FRAME_FORWARD_REQUEST] = forward_take_request,
    [FRAME_FORWARD_RESPONSE] = forward_take_response,
    [FRAME_REPORT_REQUEST] = reports_take_request,
    [FRAME_REPORT_RESPONSE] = reports_take_response,
};

static bool is_for_raft(uint8_t type)
{
    return type <= RAFT_APPEND_RESPONSE || type == RAFT_TIMEOUT_NOW;
}

static bool is_for_waits(uint8_t type)
{
    return type == FRAME_WAIT || type == FRAME_WAIT_END || type == FRAME_WAIT_OFFER;
}

bool inbox_accepts(uint8_t type)
{
    return is_for_raft(type) || (takers[type] != NULL && type != FRAME_SNAPSHOT_OFFER) ||
           is_for_waits(type) || features_accept_message(type);
}

static int take_message(struct kvapp_node *node, uint64_t from, const struct frame *frame)
{
    if (is_for_raft(frame->type)) {
        return take_raft_message(node, from, frame);
    }
    if (node->config.is_witness && (frame->type == FRAME_KEY_USES || is_for_waits(frame->type))) {
        return 0;
    }
    if (takers[frame->type] != NULL) {
        return takers[frame->type](node, from, frame->payload);
    }
    if (is_for_waits(frame->type)) {
        return waits_received(node, from, frame);
    }
    return features_take_message(node->front, from, frame);
}

/* A lost connection ends the waits that its server has told of, and the server tells them again. So
 * those that are still in the inbox must not count afterwards. */
void inbox_drop_waits(struct kvapp_node *node, uint64_t from)
{
    struct reader reader = reader_of(buf_slice(&node->peers->inbox));
    while (reader.left > 0) {
        const size_t at = node->peers->inbox.size - reader.left;
        struct frame frame;
        struct record record = next_record(&reader, &frame);
        if (record.from == from && is_for_waits(frame.type)) {
            record.from = NOBODY;
            memcpy(node->peers->inbox.data + at, &record, sizeof record);
        }
    }
}

/* Takes the vote requests, or all other messages. Returns how many messages it skipped. */
static size_t take_messages(struct kvapp_node *node, bool vote_requests)
{
    struct reader reader = reader_of(buf_slice(&node->peers->inbox));
    size_t skipped = 0;
    while (reader.left > 0) {
        struct frame frame;
        const uint64_t from = next_record(&reader, &frame).from;
        if (from == NOBODY) {
            continue;
        }
        if ((frame.type == RAFT_VOTE_REQUEST) != vote_requests) {
            skipped++;
            continue;
        }
        int err = take_message(node, from, &frame);
        if (err != 0) {
            inbound_reject(node, from, kvapp_err_sentence(err));
        }
    }
    return skipped;
}

/* Vote requests come last. After a pause of this server, heartbeats of the leader may be behind a
 * vote request. This server would grant the request, since it seems not to have heard from the
 * leader. */
void inbox_step(struct kvapp_node *node)
{
    if (take_messages(node, false) > 0) {
        (void)take_messages(node, true);
    }
    inbox_clear(node->peers, 1024 * 1024);
}

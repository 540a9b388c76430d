/* How a follower knows that the leader can take a forwarded request, or is still working on it. */
#include "cluster/peers/forwarding/forward.h"

#include "cluster/feature.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "store/commands/call.h"
#include "wire/peer_frames/forward.h"
#include "wire/peer_frames/script_request.h"

enum { TIMEOUT_MS = 10 * 1000, KEEPALIVE_MS = 1000 };

uint64_t forward_deadline_ms(struct kvapp_node *node)
{
    return state_machine_request_ms(&node->machine) + TIMEOUT_MS;
}

/* Whether the leader has sent something lately. Otherwise this server may have been paused, and the
 * leader may have closed its connections meanwhile, which this server notices in the next turn. */
static bool is_heard(const struct kvapp_node *node, uint64_t leader)
{
    const struct inbound *inbound = inbound_of(node->peers, leader, PEER_MESSAGES);
    return inbound != NULL && io_now_us(node->io) - inbound->received_us <
                                  1000 * (uint64_t)node->config.timing.election_min_ms;
}

bool forward_has_way(struct kvapp_node *node)
{
    return node->core.leader != 0 && node->core.leader != node->config.id &&
           peers_send_buffer(node->peers, node->core.leader) != NULL &&
           is_heard(node, node->core.leader);
}

uint32_t forward_missing_level(const struct kvapp_node *node, struct slice command, bool is_script)
{
    if (node->level.used == LEVEL_NEWEST) {
        return 0;
    }
    const uint32_t needed =
        is_script ? script_request_level(command) : encoded_command_level(command);
    return level_of_peer(node, node->core.leader) < needed ? needed : 0;
}

bool forward_leader_answers(struct kvapp_node *node, const struct forwarded *forwarded)
{
    return forwarded->to == node->core.leader && forwarded->term == raft_term(node->core.raft) &&
           forward_has_way(node);
}

void forward_keep_alive(struct kvapp_node *node)
{
    struct peers *peers = node->peers;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms < peers->forwards.keepalive_ms) {
        return;
    }
    peers->forwards.keepalive_ms = now_ms + KEEPALIVE_MS;
    for (size_t i = 0; i < peers->outbound_count; i++) {
        struct outbound *outbound = &peers->outbounds[i];
        const bool is_delayed =
            features_are_busy_with_scripts(node) || outbound->large_responses.size > 0;
        if (is_delayed && outbound->id != 0 && outbound->state == OUTBOUND_UP) {
            const struct forward_response keepalive = {.tag = 0};
            forward_response_encode(&keepalive, send_buffer_begin(&outbound->out));
            send_buffer_end(&outbound->out);
        }
    }
}

void forward_extend(struct kvapp_node *node, uint64_t from)
{
    const uint64_t deadline_ms = forward_deadline_ms(node);
    for (size_t i = 0; i < node->peers->forwards.capacity; i++) {
        struct forwarded *forwarded = &node->peers->forwards.slots[i];
        if (forwarded->tag != 0 && forwarded->to == from && !forwarded->is_given_up &&
            forwarded->reply.size == 0 && forwarded->deadline_ms < deadline_ms) {
            forwarded->deadline_ms = deadline_ms;
        }
    }
}

void forward_note_partial_frame(const struct inbound *inbound)
{
    if (inbound->from != 0 && inbound->purpose == PEER_MESSAGES &&
        inbound->received_us > inbound->frame_us + 1000 * (uint64_t)KEEPALIVE_MS) {
        forward_extend(inbound->node, inbound->from);
    }
}

void forward_extend_logged(struct kvapp_node *node)
{
    const uint64_t deadline_ms = forward_deadline_ms(node);
    for (size_t i = 0; i < node->peers->forwards.capacity; i++) {
        struct forwarded *forwarded = &node->peers->forwards.slots[i];
        if (forwarded->term != 0 && !forwarded->client.is_read &&
            forwarded->skips == node->core.skip_count &&
            (forwarded->reply.size == 0 || forwarded->held_revision == UINT64_MAX)) {
            forwarded->deadline_ms = larger(forwarded->deadline_ms, deadline_ms);
        }
    }
}

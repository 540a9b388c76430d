/*
 * The set of all connections on which this server sends: one to each member, and one to every other
 * server that connects here. The latter let a server with no membership, or an outdated one, reply
 * to the leader.
 */
#include "cluster/peers/peers.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "cluster/cluster_clock.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/peers/strangers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    SEND_BUFFER_MAX = 32 * 1024 * 1024, /* bytes for one peer; above, messages are dropped */
    LEAVING_US = 500 * 1000,            /* to send the last messages to a former member */
};

/* Returns the slot of a peer, or outbound_count. With id 0 it finds a free slot. */
static size_t find_slot(const struct peers *peers, uint64_t id)
{
    size_t i = 0;
    while (i < peers->outbound_count && peers->outbounds[i].id != id) {
        i++;
    }
    return i;
}

static void note_facts(struct outbound *outbound, const struct inbound *inbound)
{
    outbound->level = inbound->level;
    outbound->is_witness = inbound->is_witness;
    outbound->is_of_other_shard = inbound->shard != own_shard_option(outbound->node);
}

static void add(struct kvapp_node *node, uint64_t id, const char *address)
{
    size_t slot = find_slot(node->peers, 0);
    if (slot == OUTBOUNDS_MAX) {
        return; /* A slot becomes free when the connection to a former member is closed. */
    }
    node->peers->outbound_count =
        slot == node->peers->outbound_count ? slot + 1 : node->peers->outbound_count;
    struct outbound *outbound = &node->peers->outbounds[slot];
    struct snapshot_send *transfer = &node->peers->snapshot_sends[slot];
    *transfer = (struct snapshot_send){.state = SNAPSHOT_SEND_IDLE};
    outbound_init(outbound, node, id, address, PEER_MESSAGES);
    /* The peer sends one Hello per connection, and the slot that recorded it may be gone. */
    const struct inbound *inbound = inbound_of(node->peers, id, PEER_MESSAGES);
    if (inbound != NULL) {
        note_facts(outbound, inbound);
    }
    /* --cluster may have a newer address than the membership: if most members move at once, no
     * leader can be elected to log the new addresses. But for an id that was just added, it has the
     * address of a removed server. */
    const struct listed_member *member = address_list_find(&node->config.members, id);
    if (member != NULL && !handshake_awaits_first(node, id)) {
        memcpy(outbound->reported_address, member->address, sizeof outbound->reported_address);
        /* outbound_connect alternates, so it tries the address in the membership first. */
        memcpy(outbound->address, outbound->reported_address, sizeof outbound->address);
    }
    append_send_init(outbound);
    outbound_init(&transfer->outbound, node, id, address, PEER_SNAPSHOT);
    snapshot_send_init(transfer);
    outbound_connect(outbound);
}

static void free_slot(struct peers *peers, size_t slot)
{
    CHECK(peers->snapshot_sends[slot].file.backend == NULL);
    io_timer_cancel(peers->node->io, &peers->snapshot_sends[slot].rate_timer);
    outbound_done(&peers->outbounds[slot]);
    outbound_done(&peers->snapshot_sends[slot].outbound);
    peers->outbounds[slot].id = 0;
    peers->snapshot_sends[slot].outbound.id = 0;
}

static bool is_closed(const struct peers *peers, size_t slot)
{
    const struct outbound *outbound = &peers->outbounds[slot];
    return outbound->state == OUTBOUND_DOWN && !outbound->is_reading &&
           peers->snapshot_sends[slot].outbound.state == OUTBOUND_DOWN;
}

/* Whether to keep the connection. A membership that is not committed removes no connection. */
static bool is_wanted(const struct kvapp_node *node, const struct outbound *outbound)
{
    return node_member(&node->core, outbound->id) != NULL ||
           inbound_is_connected(node->peers, outbound->id) ||
           raft_membership(node->core.raft)->index > node->core.commit_index;
}

static void leave(struct kvapp_node *node, size_t slot)
{
    struct outbound *outbound = &node->peers->outbounds[slot];
    if (!outbound->is_leaving) {
        outbound->is_leaving = true;
        outbound->is_failure_logged = true;
        TRACE(&node->trace, TRACE_INFO,
              "closing the connection to node %" PRIu64 ", which is not a member", outbound->id);
        snapshot_send_leave(&node->peers->snapshot_sends[slot]);
        if (outbound->state == OUTBOUND_UP) {
            outbound_set_timeout(outbound, LEAVING_US);
        } else {
            outbound_give_up(outbound, "the peer is not a member");
        }
    }
    const struct snapshot_send *transfer = &node->peers->snapshot_sends[slot];
    const struct raft_member *member = node_member(&node->core, outbound->id);
    if (is_closed(node->peers, slot) && transfer->state == SNAPSHOT_SEND_IDLE) {
        free_slot(node->peers, slot);
    } else if (is_closed(node->peers, slot) && member != NULL) {
        /* It was added again. Raft follows each failed transfer with the next one, so the old slot
         * would never be idle. */
        const uint64_t id = member->id;
        const uint64_t index = transfer->index;
        free_slot(node->peers, slot);
        add(node, id, member->address);
        step_snapshot_sent(node, id, index, false);
    } else {
        node->peers->needs_update = true; /* Look again when the connection is closed. */
    }
}

/* A connected peer sends no further Hello, so the address in its last one must not be forgotten:
 * a server that catches up adopts old memberships, whose addresses may be outdated. */
static void keep_reported_address(struct outbound *outbound, const char *new_address)
{
    if (outbound->reported_address[0] == '\0') {
        memcpy(outbound->reported_address, outbound->member_address, ADDRESS_SIZE_MAX);
    }
    if (!inbound_is_connected(outbound->node->peers, outbound->id) ||
        strcmp(outbound->reported_address, new_address) == 0) {
        outbound->reported_address[0] = '\0';
    }
}

/* Notes the address in the membership. If it is new, the next connection uses it. */
static void set_address(struct outbound *outbound, const char *address)
{
    if (strcmp(outbound->member_address, address) == 0) {
        return;
    }
    TRACE(&outbound->node->trace, TRACE_INFO, "node %" PRIu64 " has moved from %s to %s",
          outbound->id, outbound->member_address, address);
    keep_reported_address(outbound, address);
    (void)snprintf(outbound->member_address, sizeof outbound->member_address, "%s", address);
    if (strcmp(outbound->address, address) == 0) {
        return; /* This address is already in use. */
    }
    outbound->backoff_us = OUTBOUND_BACKOFF_MIN_US;
    outbound->is_failure_logged = false;
    if (outbound->state == OUTBOUND_DOWN && io_timer_is_set(&outbound->retry)) {
        io_timer_set(outbound->node->io, &outbound->retry, io_now_us(outbound->node->io));
    }
    outbound_close(outbound, NULL);
}

void peers_update(struct kvapp_node *node)
{
    if (!(node->peers->needs_update || membership_has_changed(node->membership)) ||
        node->shared.state == NODE_CLOSING) {
        return;
    }
    node->peers->needs_update = false;
    /* A server counts as removed only when that is committed, so this is repeated until then. */
    membership_set_changed(node->membership,
                           raft_membership(node->core.raft)->index > node->core.commit_index);
    inbound_recheck_members(node);
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        const struct outbound *outbound = &node->peers->outbounds[i];
        if (outbound->id != 0 && (outbound->is_leaving || !is_wanted(node, outbound))) {
            leave(node, i);
        }
    }
    const struct raft_membership *membership = logged_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        size_t slot = find_slot(node->peers, member->id);
        /* While this server replaces a lost member, both have the same address. */
        if (member->id == node->config.id || strcmp(member->address, node->config.address) == 0) {
            continue;
        }
        if (slot == node->peers->outbound_count) {
            add(node, member->id, member->address);
        } else if (!node->peers->outbounds[slot].is_leaving) {
            set_address(&node->peers->outbounds[slot], member->address);
            introductions_send(&node->peers->outbounds[slot]);
        }
    }
}

/* Whether the connection is so old that the peer should know of it. If the peer does not, a message
 * was lost. */
static bool is_overdue(const struct outbound *outbound, uint64_t us)
{
    bool tries = outbound->state == OUTBOUND_CONNECTING || outbound->state == OUTBOUND_HANDSHAKE;
    return (tries || outbound->state == OUTBOUND_UP) &&
           io_now_us(outbound->node->io) - outbound->state_since_us > us;
}

void peers_note_hello(const struct inbound *inbound, const struct peer_hello *hello,
                      const char *address)
{
    struct kvapp_node *node = inbound->node;
    if (find_slot(node->peers, hello->from) == node->peers->outbound_count) {
        const struct raft_member *member = node_member(&node->core, hello->from);
        add(node, hello->from, member == NULL ? address : member->address);
    }
    size_t slot = find_slot(node->peers, hello->from);
    if (slot == node->peers->outbound_count) {
        return; /* All slots are in use. */
    }
    struct outbound *outbound = &node->peers->outbounds[slot];
    if (outbound->level != 0 && outbound->is_witness != hello->witness) {
        memory_forget_member(&node->memory, hello->from);
    }
    outbound->empty_us = 0;
    note_facts(outbound, inbound);
    bool is_different = strcmp(outbound->member_address, address) != 0;
    (void)snprintf(outbound->reported_address, sizeof outbound->reported_address, "%s",
                   is_different ? address : "");
    uint64_t now_us = io_now_us(node->io);
    uint64_t delay_us = 1000 * (uint64_t)node->config.timing.election_min_ms;
    if (outbound->state == OUTBOUND_DOWN && io_timer_is_set(&outbound->retry)) {
        outbound->backoff_us = OUTBOUND_BACKOFF_MIN_US;
        io_timer_set(node->io, &outbound->retry, now_us);
    } else if (hello->unheard && is_overdue(outbound, delay_us)) {
        outbound_close(outbound, "the peer has no connection from this server");
    }
    /* The peer has lost its connections. That may include the one for a snapshot, with the reply
     * that the snapshot is complete. The next transfer continues where this one ended. */
    struct snapshot_send *transfer = &node->peers->snapshot_sends[slot];
    if (transfer->outbound.state == OUTBOUND_UP && is_overdue(&transfer->outbound, delay_us)) {
        snapshot_send_renew(transfer);
    }
}

/*
 * A peer that restarts or closes a connection says so only once. If that message is lost, this end
 * keeps sending until TCP tries again, which may take as long as the outage took. Or this end waits
 * for a handshake's reply that was lost.
 */
void peers_reconnect_silent(struct peers *peers, uint64_t timeout_us)
{
    for (size_t i = 0; i < peers->outbound_count; i++) {
        struct outbound *outbound = &peers->outbounds[i];
        if (!outbound->is_leaving && is_overdue(outbound, timeout_us) &&
            !inbound_is_connected(peers, outbound->id)) {
            outbound_close(outbound, "the peer has not connected to this server");
        }
    }
}

static void reconnect(struct outbound *outbound)
{
    if (outbound->state == OUTBOUND_HANDSHAKE || outbound->state == OUTBOUND_UP) {
        outbound->backoff_us = OUTBOUND_BACKOFF_MIN_US;
        outbound_close(outbound, NULL);
    }
}

void peers_reconnect(struct peers *peers)
{
    for (size_t i = 0; i < peers->outbound_count; i++) {
        reconnect(&peers->outbounds[i]);
    }
}

void peers_reconnect_to(struct peers *peers, uint64_t id)
{
    struct outbound *outbound = peers_outbound(peers, id);
    if (outbound != NULL) {
        reconnect(outbound);
    }
}

void peers_change_delay(struct peers *peers)
{
    const uint64_t delay_us = (uint64_t)peers->node->config.timing.network_delay_ms * 1000;
    for (size_t i = 0; i < peers->outbound_count; i++) {
        peers->outbounds[i].out.delay_us = delay_us;
        peers->snapshot_sends[i].outbound.out.delay_us = delay_us;
    }
}

static bool takes_messages(const struct outbound *outbound)
{
    return outbound->state == OUTBOUND_UP &&
           send_buffer_size(&outbound->out) <=
               memory_share(&outbound->node->memory, SEND_BUFFER_MAX);
}

struct outbound *peers_outbound(struct peers *peers, uint64_t id)
{
    size_t slot = find_slot(peers, id);
    return slot == peers->outbound_count ? NULL : &peers->outbounds[slot];
}

bool peers_is_of_other_shard(const struct peers *peers, uint64_t id)
{
    /* The flag below needs a connection, so a split's new server checks its membership first. */
    const struct raft_member *member = node_member(&peers->node->core, id);
    if (member != NULL && member->child == 0 && new_servers_include_self(peers->node)) {
        return true;
    }
    const size_t slot = find_slot(peers, id);
    return slot < peers->outbound_count && peers->outbounds[slot].is_of_other_shard;
}

struct send_buffer *peers_send_buffer(struct peers *peers, uint64_t to)
{
    struct outbound *outbound = peers_outbound(peers, to);
    return outbound != NULL && takes_messages(outbound) ? &outbound->out : NULL;
}

struct send_buffer *peers_reply_buffer(struct peers *peers, uint64_t to)
{
    struct outbound *outbound = peers_outbound(peers, to);
    return outbound != NULL && outbound->state == OUTBOUND_UP ? &outbound->out : NULL;
}

uint64_t peers_response_backlog(const struct peers *peers)
{
    const uint64_t usual = memory_share(&peers->node->memory, SEND_BUFFER_MAX) + APPEND_SIZE_MAX;
    uint64_t size = 0;
    for (size_t i = 0; i < peers->outbound_count; i++) {
        size += minus(send_buffer_size(&peers->outbounds[i].out), usual) +
                peers->outbounds[i].large_responses.size;
    }
    return size;
}

/* A retransmission is sent even if the send buffer is full. Otherwise the follower would reject
 * every buffered append, and the leader would resend the same ones forever. */
static bool takes_raft_message(struct outbound *outbound, const struct raft_message *message)
{
    const struct raft_append_request *append = &message->append_request;
    if (message->type != RAFT_APPEND_REQUEST || append->entry_count == 0) {
        return takes_messages(outbound);
    }
    const bool is_repeated = append->prev_index < outbound->appended_index;
    outbound->appended_index = append->prev_index + append->entry_count;
    return is_repeated ? outbound->state == OUTBOUND_UP : takes_messages(outbound);
}

void peers_send(struct kvapp_node *node, const struct raft_message *message)
{
    struct outbound *outbound = peers_outbound(node->peers, message->to);
    if (outbound == NULL) {
        return;
    }
    if (message->type == RAFT_SNAPSHOT_REQUEST) {
        /* A connection that is leaving will be freed, so it must not open the snapshot file. */
        snapshot_send_start(&node->peers->snapshot_sends[outbound - node->peers->outbounds],
                            message, outbound->state == OUTBOUND_UP && !outbound->is_leaving);
    } else if (!takes_raft_message(outbound, message)) {
        outbound->failures++;
    } else if (message->type == RAFT_APPEND_REQUEST) {
        append_send(outbound, message);
    } else {
        cluster_clock_tell(&outbound->node->shared, message, &outbound->clock_sent_us,
                           &outbound->out);
        memory_reports_send(node, message, &outbound->memory_sent_us, &outbound->out);
        peer_message_encode(message, send_buffer_begin(&outbound->out));
        send_buffer_end(&outbound->out);
    }
}

/* The end of a small send needs no turn, unless something waits for it. */
static void flush_quietly(struct outbound *outbound)
{
    enum { QUIET_SIZE_MAX = 16 * 1024 /* far below the limits at which senders hold back */ };
    struct send_buffer *out = &outbound->out;
    const size_t size = send_buffer_size(out);
    if (!out->is_sending) {
        out->send.is_quiet = outbound->state == OUTBOUND_UP && size <= QUIET_SIZE_MAX &&
                             out->delay_us == 0 && !outbound->node->config.timing.paced;
    } else if (out->send.is_quiet && (size > out->in_flight.size || outbound->wants_tls)) {
        out->send.is_quiet = false;
        outbound->node->shared.more_work = true;
    }
    send_buffer_flush(out);
}

void peers_flush(struct peers *peers)
{
    forward_keep_alive(peers->node);
    if (peers->join.state == OUTBOUND_HANDSHAKE) {
        send_buffer_flush(&peers->join.out);
    }
    for (size_t i = 0; i < peers->outbound_count; i++) {
        struct outbound *outbound = &peers->outbounds[i];
        struct outbound *snapshot_outbound = &peers->snapshot_sends[i].outbound;
        if (outbound->pending_count > 0 && outbound->state == OUTBOUND_UP) {
            append_send_resume(outbound);
        }
        if (outbound->wants_tls) {
            outbound_switch_to_tls(outbound);
        }
        if (outbound->id != 0 && outbound->state != OUTBOUND_CLOSING) {
            large_responses_send(&outbound->large_responses, &outbound->out);
            flush_quietly(outbound);
        }
        if (outbound->id != 0 && snapshot_outbound->state != OUTBOUND_CLOSING) {
            send_buffer_flush(&snapshot_outbound->out);
        }
    }
}

static void stop(struct outbound *outbound)
{
    outbound->is_failure_logged = true; /* Log no failures that this server causes itself. */
    io_timer_cancel(outbound->node->io, &outbound->retry);
    outbound_close(outbound, "this server is shutting down");
}

void peers_stop(struct peers *peers)
{
    admission_stop(peers->node);
    snapshot_sends_stop(peers);
    strangers_stop(peers->strangers);
    reports_stop(&peers->reports);
    reports_stop(&peers->histories);
    reports_stop(&peers->witness_metrics);
    for (size_t i = 0; i < peers->outbound_count; i++) {
        if (peers->outbounds[i].id != 0) {
            stop(&peers->outbounds[i]);
            stop(&peers->snapshot_sends[i].outbound);
        }
    }
    if (peers->join.node != NULL) {
        stop(&peers->join);
    }
}

bool peers_closed(const struct peers *peers)
{
    for (size_t i = 0; i < peers->outbound_count; i++) {
        if (peers->outbounds[i].id != 0 && !is_closed(peers, i)) {
            return false;
        }
    }
    return peers->join.state == OUTBOUND_DOWN;
}

void peers_free(struct peers *peers)
{
    for (size_t i = 0; i < peers->outbound_count; i++) {
        if (peers->outbounds[i].id != 0) {
            free_slot(peers, i);
        }
    }
    if (peers->join.node != NULL) {
        outbound_done(&peers->join);
    }
    strangers_free(peers->strangers);
    forwards_done(&peers->forwards);
    reports_forget(&peers->reports);
    reports_forget(&peers->histories);
    reports_forget(&peers->witness_metrics);
    buf_done(&peers->protections);
    buf_done(&peers->machine_change);
    inbox_clear(peers, 0);
    free(peers);
}

struct peers *peers_new(struct kvapp_node *node)
{
    struct peers *peers = memory_new(1, sizeof *peers);
    peers->node = node;
    peers->strangers = strangers_new(node);
    list_init(&peers->inbound);
    reports_init(&peers->reports, node, REPORT_STATUS);
    reports_init(&peers->histories, node, REPORT_HISTORY);
    reports_init(&peers->witness_metrics, node, REPORT_METRICS);
    return peers;
}

bool peers_find(const struct peers *peers, uint64_t id, struct peer_view *ret_view)
{
    const size_t slot = find_slot(peers, id);
    *ret_view = (struct peer_view){0};
    if (id == 0 || slot == peers->outbound_count) {
        return false;
    }
    const struct outbound *outbound = &peers->outbounds[slot];
    const struct inbound *inbound = inbound_of(peers, id, PEER_MESSAGES);
    ret_view->is_reached = outbound->state == OUTBOUND_UP;
    ret_view->stream = outbound->state == OUTBOUND_UP ? outbound->stream : NULL;
    ret_view->address = outbound->state == OUTBOUND_UP ? outbound->address : NULL;
    ret_view->failures = outbound->failures;
    ret_view->round_trips = outbound->round_trips;
    ret_view->level = outbound->level;
    ret_view->is_witness = outbound->is_witness;
    ret_view->is_empty = inbound == NULL && admission_is_empty(outbound);
    ret_view->protocol = outbound->protocol;
    ret_view->snapshot_index = snapshot_send_index(&peers->snapshot_sends[slot]);
    ret_view->snapshot_percent = snapshot_send_percent(&peers->snapshot_sends[slot]);
    ret_view->has_transfer = peers->snapshot_sends[slot].state != SNAPSHOT_SEND_IDLE;
    ret_view->tls_error = outbound->tls_error[0] == '\0' ? NULL : outbound->tls_error;
    if (inbound != NULL) {
        ret_view->is_connected = true;
        ret_view->incarnation = inbound->incarnation;
        ret_view->priority = inbound->priority;
        ret_view->heard_us = inbound->received_us;
    }
    return true;
}

uint64_t peers_next_us(struct kvapp_node *node)
{
    uint64_t wake_us = UINT64_MAX;
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        const struct outbound *outbound = &node->peers->outbounds[i];
        wake_us = outbound->id == 0 ? wake_us : least(wake_us, send_buffer_next_us(&outbound->out));
    }
    return wake_us;
}

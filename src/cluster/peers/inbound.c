/*
 * Connections on which peers send. After the handshake, Raft's messages go into the inbox, where
 * they wait for the turn. A connection is closed if the handshake fails or a frame is malformed.
 *
 * A new membership is checked against all open connections. Otherwise a removed or replaced server
 * would keep the connection that an earlier handshake accepted.
 */
#include "cluster/peers/peers.h"

#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/peers/strangers.h"
#include "cluster/peers/wrong_port.h"
#include "cluster/waits/waits.h"
#include "io/tls.h"

#include "base/memory.h"
#include "cluster/feature.h"
#include "store/encoding/description.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    INBOUND_MAX = 64,
    INBOX_MAX = 32 * 1024 * 1024, /* bytes; above, connections are paused */
    HANDSHAKE_US = 10 * 1000 * 1000,
    SNAPSHOT_SILENCE_US = 4 * 1000 * 1000, /* blocks come several times a second */
    SILENT_ELECTIONS = 4, /* election timeouts after which a silent connection is closed */
    SILENT_ELECTIONS_MIN = 2,
    SILENCE_MS = 4000, /* A follower that can only receive must fail its health check in 5 s. */
};

static void on_closed(struct io_close *close)
{
    struct inbound *inbound = CONTAINER_OF(close, struct inbound, close);
    snapshot_receive_lost(inbound->node, inbound);
    inbound->node->peers->needs_update = true;
    inbound->node->peers->inbound_count--;
    inbound->node->peers->agent_count -= inbound->is_agent;
    list_remove(&inbound->link);
    frame_reader_done(&inbound->in);
    send_buffer_done(&inbound->out);
    buf_done(&inbound->protections);
    buf_done(&inbound->introduced);
    free(inbound);
}

static void start_close(struct inbound *inbound)
{
    if (!inbound->closing) {
        inbound->closing = true;
        admission_lost(inbound->node, inbound);
        if (inbound->from != 0 && inbound->purpose == PEER_MESSAGES) {
            forward_lost(inbound->node, inbound->from);
            inbox_drop_waits(inbound->node, inbound->from);
            waits_lost(inbound->node, inbound->from);
            /* If there is a newer connection, its first message replaces the subscriptions. */
            if (!inbound_is_connected(inbound->node->peers, inbound->from)) {
                features_on_peer_lost(inbound->node->front, inbound->from);
            }
        }
        io_timer_cancel(inbound->node->io, &inbound->deadline);
        io_stream_close(inbound->node->io, inbound->stream, &inbound->close);
    }
}

static void on_deadline(struct io_timer *timer)
{
    struct inbound *inbound = CONTAINER_OF(timer, struct inbound, deadline);
    struct io *io = inbound->node->io;
    if (snapshot_receive_is_busy(inbound->node, inbound)) {
        io_timer_set(io, timer, io_now_us(io) + SNAPSHOT_SILENCE_US);
    } else {
        start_close(inbound);
    }
}

static void sent(struct send_buffer *out, int64_t error)
{
    struct inbound *inbound = CONTAINER_OF(out, struct inbound, out);
    const bool is_refused = inbound->from == 0 && inbound->is_answered && !inbound->may_ask;
    if (error != 0 || (is_refused && send_buffer_size(out) == 0)) {
        start_close(inbound);
    } else {
        send_buffer_flush(out); /* A request may have overtaken the end of this send. */
    }
}

void inbound_close(struct peers *peers, uint64_t from, enum peer_purpose purpose)
{
    struct list *at = peers->inbound.next;
    while (at != &peers->inbound) {
        struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        at = at->next;
        if (inbound->from == from && inbound->purpose == purpose) {
            start_close(inbound);
        }
    }
}

/* A server that was joining during its handshake knew no membership then. Once it is a member, a
 * later membership without it removes it. */
static void note_membership(struct kvapp_node *node, struct inbound *inbound)
{
    if (inbound->membership_index == PEER_NO_MEMBERSHIP &&
        node_member(&node->core, inbound->from) != NULL) {
        inbound->membership_index = raft_membership(node->core.raft)->index;
    }
}

void inbound_recheck_members(struct kvapp_node *node)
{
    for (struct list *at = node->peers->inbound.next; at != &node->peers->inbound; at = at->next) {
        struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        note_membership(node, inbound);
        const struct peer_hello hello = {
            .from = inbound->from,
            .incarnation = inbound->incarnation,
            .membership_index = inbound->membership_index,
            .shard = inbound->shard,
        };
        if (inbound->from == 0 || inbound->closing) {
            continue;
        }
        char text[REFUSAL_TEXT_SIZE];
        const int err = handshake_check_member(node, &hello, text);
        if (err != 0 || inbound_check_trust(inbound, inbound->from, text) != 0) {
            TRACE(&node->trace, err == KV_ERR_WRONG_SHARD ? TRACE_DEBUG : TRACE_WARN,
                  "closing the connection from a server that is no longer accepted: %s", text);
            start_close(inbound);
        } else if (strangers_must_leave(inbound)) {
            start_close(inbound);
        }
    }
}

/* An agent that gets no response asks another server. Agents have their own limit, so that they
 * cannot crowd out the members. */
static int take_assignment_request(struct inbound *inbound, struct slice payload)
{
    struct kvapp_node *node = inbound->node;
    if ((!inbound->is_agent && node->peers->agent_count >= MACHINES_MAX) ||
        send_buffer_size(&inbound->out) > 0 || !assignment_reply(inbound, payload)) {
        start_close(inbound);
        return FRAME_READER_RETRY;
    }
    node->peers->agent_count += !inbound->is_agent;
    inbound->is_agent = true;
    io_timer_set(node->io, &inbound->deadline, io_now_us(node->io) + HANDSHAKE_US);
    return 0;
}

static int take_frame(void *context, const struct frame *frame)
{
    struct inbound *inbound = context;
    struct kvapp_node *node = inbound->node;
    inbound->frame_us = inbound->received_us;
    if (frame->type == FRAME_ASSIGNMENT_REQUEST && !inbound->is_answered) {
        return take_assignment_request(inbound, frame->payload);
    }
    if (inbound->from == 0 &&
        (inbound->is_agent ||
         (io_tls_is_on(inbound->stream) && io_tls_peer_identity(inbound->stream) == NULL))) {
        return KV_ERR_MALFORMED; /* Only an agent may have a pinned key instead of a certificate. */
    }
    if (frame->type == FRAME_SHARD_HELLO && !inbound->is_answered) {
        const int result = strangers_check_link(inbound);
        inbound->is_link = result == 0;
        return inbound->is_link ? FRAME_READER_RETRY : result;
    }
    if (inbound->from == 0) {
        return inbound->may_ask ? admission_receive(inbound, frame)
                                : handshake_receive(inbound, frame);
    }
    if (inbound->purpose == PEER_SNAPSHOT) {
        io_timer_set(node->io, &inbound->deadline, io_now_us(node->io) + SNAPSHOT_SILENCE_US);
        if (frame->type != FRAME_SNAPSHOT_OFFER) {
            return snapshot_receive_frame(inbound, frame);
        }
    } else if (frame->type == FRAME_PROTECTIONS) {
        return protections_received(inbound, frame->payload);
    } else if (frame->type == FRAME_INTRODUCTION) {
        return introductions_received(inbound, frame->payload);
    } else if (frame->type > RAFT_APPEND_RESPONSE && !inbox_accepts(frame->type)) {
        return KV_ERR_MALFORMED;
    }
    if (node->peers->inbox.size + node->peers->inbox_taken_size >
            memory_share(&node->memory, INBOX_MAX) ||
        (frame->type == FRAME_FORWARD_RESPONSE && frame->payload.size > LARGE_REPLY_SIZE &&
         memory_holds_writes(&node->memory))) {
        return FRAME_READER_RETRY;
    }
    inbox_put(inbound, frame);
    return 0;
}

/* `size`: how many of the unread bytes have just arrived */
static enum wrong_port_step redirect_client(struct inbound *inbound, size_t size)
{
    const struct kvapp_node *node = inbound->node;
    const struct wrong_port client = {
        .received = buf_slice(&inbound->in.unread),
        .is_first = size == inbound->in.unread.size,
        .client_address = node->config.client_address,
        .etcd_port = node->shared.options->etcd_port,
    };
    const enum wrong_port_step step = wrong_port_reply(&client, send_buffer_begin(&inbound->out));
    send_buffer_end(&inbound->out);
    if (step == WRONG_PORT_REPLY) {
        inbound->is_answered = true; /* `sent` closes the connection. */
        inbound->paused = true;
        io_receive_pause(node->io, inbound->stream);
    }
    send_buffer_flush(&inbound->out);
    return step;
}

static void refuse_bytes(struct inbound *inbound, size_t size, int error)
{
    const bool may_be_client = !inbound->is_answered && !inbound_wants_tls(inbound);
    const enum wrong_port_step step =
        may_be_client ? redirect_client(inbound, size) : WRONG_PORT_CLOSE;
    if (step == WRONG_PORT_WAIT) {
        return;
    }
    char peer[ADDRESS_SIZE_MAX];
    io_stream_peer(inbound->stream, peer);
    TRACE(&inbound->node->trace, TRACE_WARN,
          "closed the connection from %s to the peer port: %s%s%s", peer,
          inbound_wants_tls(inbound) ? "it uses TLS, but this server has no certificate"
                                     : kvapp_err_sentence(error),
          may_be_client ? "; clients must connect to " : "",
          may_be_client ? inbound->node->config.client_address : "");
    if (step == WRONG_PORT_CLOSE) {
        start_close(inbound);
    }
}

static void take_bytes(struct inbound *inbound, struct slice bytes)
{
    inbound->in.is_trusted = inbound->from != 0;
    int result = frame_reader_push(&inbound->in, bytes, take_frame, inbound);
    if (result < 0 && inbound_wants_tls(inbound) && inbound_may_use_tls(inbound)) {
        inbound_accept_tls(inbound);
    } else if (result < 0) {
        refuse_bytes(inbound, bytes.size, result);
    } else if (result == FRAME_READER_PAUSE && !inbound->paused && !inbound->closing) {
        inbound->paused = true;
        io_receive_pause(inbound->node->io, inbound->stream);
    } else if (inbound->in.unread.size > 0) {
        forward_note_partial_frame(inbound);
    }
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct inbound *inbound = CONTAINER_OF(receive, struct inbound, receive);
    if (inbound->closing) {
        return;
    }
    if (result < 0 || bytes.size == 0) {
        if (result == IO_ERR_TLS) {
            char peer[ADDRESS_SIZE_MAX];
            io_stream_peer(inbound->stream, peer);
            TRACE(&inbound->node->trace, TRACE_WARN, "TLS with the server at %s failed: %s", peer,
                  io_tls_error(inbound->stream));
        }
        start_close(inbound);
    } else {
        inbound->received_us = io_now_us(inbound->node->io);
        take_bytes(inbound, bytes);
    }
}

/* The other side sends nothing after its hello until it has a reply, so no bytes are lost. */
static void hand_over(struct inbound *inbound)
{
    struct frame hello;
    size_t size;
    CHECK(frame_decode(buf_slice(&inbound->in.unread), &hello, &size) == 0);
    io_timer_cancel(inbound->node->io, &inbound->deadline);
    if (features_take_link(inbound->node, inbound->stream, hello.payload)) {
        on_closed(&inbound->close);
    } else {
        start_close(inbound);
    }
}

void inbound_resume(struct kvapp_node *node)
{
    for (struct list *at = node->peers->inbound.next; at != &node->peers->inbound;) {
        struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        at = at->next;
        if (inbound->is_link && !inbound->closing) {
            hand_over(inbound);
            continue;
        }
        const bool is_refused = inbound->from == 0 && inbound->is_answered && !inbound->may_ask;
        if (inbound->paused && !inbound->closing && !is_refused &&
            !snapshot_receive_is_busy(node, inbound)) {
            inbound->paused = false;
            take_bytes(inbound, slice_of(NULL, 0));
            node->shared.more_work = true;
            if (!inbound->paused && !inbound->closing) {
                io_receive_start(node->io, inbound->stream, &inbound->receive);
            }
        }
    }
}

static void on_accepted(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    struct kvapp_node *node = CONTAINER_OF(accept, struct peers, accept)->node;
    if (stream == NULL) {
        TRACE(&node->trace, TRACE_WARN, "cannot accept a connection from another server: %s",
              io_error_sentence(error));
        return;
    }
    if (node->peers->inbound_count - node->peers->agent_count >= INBOUND_MAX) {
        io_stream_close(node->io, stream, NULL);
        return;
    }
    struct inbound *inbound = memory_new(1, sizeof *inbound);
    inbound->node = node;
    inbound->stream = stream;
    io_stream_resend_soon(node->io, stream);
    inbound->received_us = io_now_us(node->io);
    inbound->receive.on_done = on_received;
    inbound->close.on_done = on_closed;
    list_init(&inbound->link);
    send_buffer_init(&inbound->out, node->io, 0, sent);
    inbound->out.stream = stream;
    io_timer_init(&inbound->deadline, on_deadline);
    uint64_t delay_us = (uint64_t)node->config.timing.network_delay_ms * 4000;
    io_timer_set(node->io, &inbound->deadline, io_now_us(node->io) + HANDSHAKE_US + delay_us);
    list_push(&node->peers->inbound, &inbound->link);
    node->peers->inbound_count++;
    io_receive_start(node->io, stream, &inbound->receive);
}

int inbound_listen(struct kvapp_node *node, const struct io_addresses *addresses)
{
    node->peers->accept.on_done = on_accepted;
    return io_listen_all(node->io, addresses, &node->peers->accept, &node->peers->listeners);
}

struct inbound *inbound_of(const struct peers *peers, uint64_t from, enum peer_purpose purpose)
{
    for (struct list *at = peers->inbound.next; at != &peers->inbound; at = at->next) {
        struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        if (inbound->from == from && inbound->purpose == purpose && !inbound->closing) {
            return inbound;
        }
    }
    return NULL;
}

bool inbound_is_connected(const struct peers *peers, uint64_t from)
{
    return inbound_of(peers, from, PEER_MESSAGES) != NULL;
}

void inbound_reject(struct kvapp_node *node, uint64_t from, const char *reason)
{
    TRACE(&node->trace, TRACE_WARN, "rejected a message from node %" PRIu64 ": %s", from, reason);
    inbound_close(node->peers, from, PEER_MESSAGES);
}

/* Returns how long nothing has come, although the peer should have sent something. Followers send
 * nothing to each other, so only the time since this server lost its leader counts. */
static uint64_t silence_us(const struct inbound *inbound)
{
    const struct kvapp_node *node = inbound->node;
    uint64_t leaderless_us = 1000 * node->core.leaderless_ms;
    return io_now_us(node->io) -
           (leaderless_us > inbound->received_us ? leaderless_us : inbound->received_us);
}

/*
 * A leader or a candidate sends to every peer and expects replies. If none has come for several
 * election timeouts, this server closes the connection, so that the peer makes a new one: after an
 * outage, TCP may wait as long as the outage was before it sends again.
 *
 * A follower without a leader does the same, even if it may not campaign. Its peers may have closed
 * connections that it still takes for open. And if it was removed from the cluster, it learns that
 * only in a new handshake.
 */
void inbound_expire(struct kvapp_node *node)
{
    if (node->core.role == RAFT_FOLLOWER && raft_leader(node->core.raft) != 0) {
        return;
    }
    const uint64_t election_ms = node->config.timing.election_max_ms;
    const uint64_t timeout_ms = least(SILENT_ELECTIONS * election_ms,
                                      larger(SILENT_ELECTIONS_MIN * election_ms, SILENCE_MS));
    const uint64_t timeout_us = 1000 * timeout_ms;
    struct list *at = node->peers->inbound.next;
    while (at != &node->peers->inbound) {
        struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        at = at->next;
        if (inbound->from != 0 && inbound->purpose == PEER_MESSAGES && !inbound->paused &&
            !inbound->closing && silence_us(inbound) > timeout_us) {
            TRACE(&node->trace, TRACE_INFO,
                  "node %" PRIu64 " has been silent for %" PRIu64 " ms: closing its "
                  "connection, so that it reconnects",
                  inbound->from, timeout_ms);
            start_close(inbound);
        }
    }
    peers_reconnect_silent(node->peers, timeout_us);
}

void inbound_stop(struct peers *peers)
{
    struct list *at = peers->inbound.next;
    while (at != &peers->inbound) {
        struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        at = at->next;
        start_close(inbound);
    }
}

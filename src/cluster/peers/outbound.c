/*
 * A connection to a peer, on which this server sends. It is kept open.
 *
 *              retry timer              connected              accepted
 *     DOWN ─────────────────► CONNECTING ─────────► HANDSHAKE ─────────► UP
 *      ▲                          │                    │                 │
 *      └──────── back-off ◄───────┴──── CLOSING ◄──────┴─────────────────┘
 *
 * Messages to a peer that is not UP are dropped, since Raft sends them again.
 *
 * This server tries two addresses in turn: the one in the membership, and the one that the peer or
 * --cluster has named. A member may have moved before its new address was committed, or the new
 * address may be committed before it moves. Either way its vote may be needed to elect a leader.
 *
 * A snapshot transfer uses a separate connection, which does not reconnect (snapshot_send.c).
 */
#include "cluster/peers/peers.h"

#include "cluster/copied_directory.h"
#include "cluster/feature.h"
#include "cluster/members/membership.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/tls.h"
#include "cluster/waits/waits.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    BACKOFF_MAX_US = 250 * 1000,
    HANDSHAKE_US = 5 * 1000 * 1000,
};

/* The connection is closed or could not be made. Tries again later, and doubles the wait. */
static void back_off(struct outbound *outbound)
{
    struct kvapp_node *node = outbound->node;
    outbound->state = OUTBOUND_DOWN;
    outbound->failures++;
    if (outbound->purpose == PEER_SNAPSHOT) {
        snapshot_send_down(outbound);
        return;
    }
    if (node->shared.state == NODE_CLOSING || node->shared.state == NODE_ENDED ||
        outbound->is_leaving) {
        return;
    }
    if (outbound->purpose == PEER_JOIN) {
        admission_next(node);
    }
    io_timer_set(node->io, &outbound->retry, io_now_us(node->io) + outbound->backoff_us);
    outbound->backoff_us *= 2;
    if (outbound->backoff_us > BACKOFF_MAX_US) {
        outbound->backoff_us = BACKOFF_MAX_US;
    }
}

static void on_closed(struct io_close *close)
{
    struct outbound *outbound = CONTAINER_OF(close, struct outbound, close);
    outbound->stream = NULL;
    send_buffer_clear(&outbound->out);
    frame_reader_done(&outbound->in);
    back_off(outbound);
}

static void log_failure(struct outbound *outbound, const char *reason)
{
    if (outbound->purpose == PEER_JOIN && admission_failed(outbound->node, reason)) {
        return; /* admission.c says what this server waits for. */
    }
    if (!outbound->is_failure_logged) {
        outbound->is_failure_logged = true;
        if (outbound->purpose == PEER_JOIN) {
            TRACE(&outbound->node->trace, TRACE_WARN, "cannot join the server at %s: %s",
                  outbound->address, reason);
        } else {
            TRACE(&outbound->node->trace, TRACE_INFO, "cannot reach node %" PRIu64 " at %s: %s",
                  outbound->id, outbound->address, reason);
        }
    }
}

void outbound_close(struct outbound *outbound, const char *reason)
{
    if (outbound->state == OUTBOUND_CONNECTING) {
        io_dial_cancel(outbound->node->io, &outbound->dial);
    }
    if (outbound->state == OUTBOUND_CLOSING || outbound->stream == NULL) {
        return;
    }
    if (reason != NULL) {
        log_failure(outbound, reason);
    }
    if (outbound->purpose == PEER_MESSAGES) {
        forward_lost(outbound->node, outbound->id);
        waits_lost(outbound->node, outbound->id);
        features_on_peer_disconnected(outbound->node->front, outbound->id);
    }
    outbound_note_end(outbound);
    io_timer_cancel(outbound->node->io, &outbound->retry);
    append_send_drop(outbound);
    large_responses_clear(&outbound->large_responses);
    send_buffer_clear(&outbound->out);
    outbound->out.stream = NULL; /* Entries that are still read from the disk are not sent. */
    outbound->state = OUTBOUND_CLOSING;
    io_stream_close(outbound->node->io, outbound->stream, &outbound->close);
}

/* The peer refused this server. Logs each reason once. */
static int take_refusal(struct outbound *outbound, const struct peer_welcome *welcome)
{
    struct kvapp_node *node = outbound->node;
    if (outbound->refused != welcome->status) {
        outbound->refused = welcome->status;
        outbound->is_failure_logged = true;
        /* WRONG_SHARD is expected after a split. */
        TRACE(&node->trace, welcome->status == KV_ERR_WRONG_SHARD ? TRACE_INFO : TRACE_WARN,
              "the server at %s refused this server: %.*s", outbound->address,
              (int)welcome->text.size, (const char *)welcome->text.data);
    }
    if (welcome->cluster_id != node->cluster_id && outbound->purpose == PEER_MESSAGES &&
        welcome->status != KV_ERR_WRONG_SHARD) {
        other_cluster_note_server(node, welcome->cluster_id, outbound->address);
    }
    membership_refused(node, welcome);
    return welcome->status;
}

static void set_up(struct outbound *outbound, const struct peer_welcome *welcome)
{
    struct kvapp_node *node = outbound->node;
    io_timer_cancel(node->io, &outbound->retry);
    outbound->state = OUTBOUND_UP;
    outbound->protocol = welcome->protocol;
    outbound->state_since_us = io_now_us(node->io);
    outbound->backoff_us = OUTBOUND_BACKOFF_MIN_US;
    outbound->is_failure_logged = false;
    outbound->refused = 0;
    outbound->has_failed_tls = false;
    if (io_tls_is_on(outbound->stream) || node->tls->mode == KVAPP_TLS_OFF) {
        outbound->tls_error[0] = '\0';
    }
    if (outbound->purpose == PEER_SNAPSHOT) {
        snapshot_send_up(outbound);
        return;
    }
    TRACE(&node->trace, TRACE_INFO, "connected to node %" PRIu64 " at %s", outbound->id,
          outbound->address);
    struct snapshot_send *transfer =
        &node->peers->snapshot_sends[outbound - node->peers->outbounds];
    memcpy(transfer->outbound.member_address, outbound->address, sizeof outbound->address);
    snapshot_send_renew(transfer);
    protections_connected(outbound);
    revocations_send(outbound);
    outbound->introduced_index = 0;
    introductions_send(outbound);
    features_on_peer_connected(node->front, outbound->id);
}

static int take_frame(void *context, const struct frame *frame)
{
    struct outbound *outbound = context;
    struct kvapp_node *node = outbound->node;
    if (outbound->state == OUTBOUND_UP && outbound->purpose == PEER_SNAPSHOT) {
        return snapshot_send_frame(outbound, frame);
    }
    if (outbound->purpose == PEER_JOIN && frame->type == FRAME_ADMISSION_RESPONSE) {
        return admission_answered(node, frame->payload);
    }
    if (outbound->state != OUTBOUND_HANDSHAKE || frame->type != FRAME_PEER_WELCOME) {
        return KV_ERR_MALFORMED;
    }
    struct peer_welcome welcome;
    int err = peer_welcome_decode(frame->payload, &welcome);
    if (err != 0) {
        return err;
    }
    const char *distrust = node_tls_distrust(node->tls, outbound->stream);
    if (distrust != NULL) {
        (void)snprintf(outbound->tls_error, sizeof outbound->tls_error, "%s", distrust);
        return KV_ERR_REFUSED;
    }
    if (welcome.status != 0) {
        return take_refusal(outbound, &welcome);
    }
    if (outbound->purpose == PEER_JOIN) {
        io_timer_cancel(node->io, &outbound->retry);
        join_welcomed(node, &welcome);
        return 0;
    }
    if (welcome.cluster_id != node->cluster_id || welcome.id != outbound->id) {
        return KV_ERR_FOREIGN;
    }
    set_up(outbound, &welcome);
    return 0;
}

/* The most likely mistake is to name the other server's port for clients. */
static const char *frame_error_sentence(const struct outbound *outbound, int err)
{
    if (err == KV_ERR_REFUSED && outbound->tls_error[0] != '\0') {
        return outbound->tls_error;
    }
    return outbound->state == OUTBOUND_HANDSHAKE && err == KV_ERR_MALFORMED
               ? "that is not a peer port; use the other server's --bind address, not its client "
                 "address"
               : kvapp_err_sentence(err);
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct outbound *outbound = CONTAINER_OF(receive, struct outbound, receive);
    if (outbound->state == OUTBOUND_CLOSING) {
        return;
    }
    if (result == IO_ERR_TLS) {
        outbound_close_failed_tls(outbound);
    } else if (result < 0) {
        outbound_close(outbound, io_error_sentence(result));
    } else if (bytes.size == 0) {
        outbound_close(outbound, "the peer closed the connection");
    } else {
        int err = frame_reader_push(&outbound->in, bytes, take_frame, outbound);
        if (err < 0) {
            outbound_close(outbound, frame_error_sentence(outbound, err));
        }
    }
}

static void sent(struct send_buffer *out, int64_t error)
{
    struct outbound *outbound = CONTAINER_OF(out, struct outbound, out);
    if (error == IO_ERR_TLS) {
        outbound_close_failed_tls(outbound);
    } else if (error != 0) {
        outbound_close(outbound, io_error_sentence(error));
    } else if (outbound->purpose == PEER_SNAPSHOT && outbound->state == OUTBOUND_UP) {
        snapshot_send_sent(outbound);
    }
}

static void send_hello(struct outbound *outbound)
{
    const struct kvapp_node *node = outbound->node;
    bool joins = outbound->purpose == PEER_JOIN;
    const struct peer_hello hello = {
        .protocol_min = LEVEL_FLOOR,
        .protocol_max = (uint16_t)node->level.understood,
        .purpose = outbound->purpose,
        .cluster_id = joins ? 0 : node->cluster_id,
        .from = node->config.id,
        .to = joins ? 0 : outbound->id,
        .incarnation = node->incarnation,
        .membership_index = membership_own_index(node->membership),
        .priority = node->options.priority,
        .unheard = !inbound_is_connected(node->peers, outbound->id),
        .lost = !joins && raft_is_repairing(node->core.raft),
        .witness = node->config.is_witness,
        .shard = own_shard_option(node),
        .term = joins ? 0 : copied_directory_highest_term(node),
        .last_index = joins ? 0 : raft_last_index(node->core.raft),
        .address = slice_of_string(node->config.address),
    };
    peer_hello_encode(&hello, send_buffer_begin(&outbound->out));
    send_buffer_end(&outbound->out);
}

static void on_connected(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct outbound *outbound = CONTAINER_OF(dial, struct outbound, dial);
    struct kvapp_node *node = outbound->node;
    io_timer_cancel(node->io, &outbound->retry);
    if (stream == NULL) {
        outbound->tls_error[0] = '\0'; /* The peer may not even run. */
        if (!outbound->is_leaving) {
            log_failure(outbound, io_error_sentence(result));
        }
        back_off(outbound);
        return;
    }
    outbound->stream = stream;
    io_stream_resend_soon(node->io, stream);
    if (node->shared.state == NODE_CLOSING) {
        outbound_close(outbound, "this server is shutting down");
        return;
    }
    if (outbound->is_leaving && outbound->purpose == PEER_JOIN) { /* It was cancelled too late. */
        outbound_close(outbound, NULL);
        return;
    }
    outbound->out.stream = stream;
    outbound->state = OUTBOUND_HANDSHAKE;
    outbound->state_since_us = io_now_us(node->io);
    uint64_t paces_us =
        4000 * ((uint64_t)node->config.timing.network_delay_ms + node->config.timing.event_loop_ms);
    io_timer_set(node->io, &outbound->retry, io_now_us(node->io) + HANDSHAKE_US + paces_us);
    io_receive_start(node->io, stream, &outbound->receive);
    outbound_connected(outbound);
    send_hello(outbound);
}

void outbound_give_up(struct outbound *outbound, const char *reason)
{
    outbound->is_leaving = true;
    io_timer_cancel(outbound->node->io, &outbound->retry);
    outbound_close(outbound, reason);
}

/* The timer for the next attempt, for the handshake, or set by outbound_set_timeout. */
static void on_timer(struct io_timer *timer)
{
    struct outbound *outbound = CONTAINER_OF(timer, struct outbound, retry);
    switch (outbound->state) {
    case OUTBOUND_DOWN:
        outbound_connect(outbound);
        break;
    case OUTBOUND_CONNECTING:
        log_failure(outbound, io_dial_is_resolving(&outbound->dial)
                                  ? io_error_sentence(IO_ERR_NAME_SILENT)
                                  : "the peer does not accept the connection");
        io_dial_cancel(outbound->node->io, &outbound->dial);
        break;
    case OUTBOUND_UP:
        outbound_close(outbound, outbound->is_leaving ? "the peer is not a member"
                                                      : "the peer does not reply");
        break;
    default:
        outbound_close(outbound, "the peer did not reply to the handshake");
        break;
    }
}

void outbound_connect(struct outbound *outbound)
{
    struct kvapp_node *node = outbound->node;
    bool uses_reported = outbound->reported_address[0] != '\0' &&
                         strcmp(outbound->address, outbound->member_address) == 0;
    memcpy(outbound->address, uses_reported ? outbound->reported_address : outbound->member_address,
           sizeof outbound->address);
    if (outbound->purpose == PEER_MESSAGES && !other_cluster_may_call(node, outbound->address)) {
        outbound_set_timeout(outbound, OUTBOUND_BACKOFF_MIN_US);
        return;
    }
    outbound->state = OUTBOUND_CONNECTING;
    outbound->state_since_us = io_now_us(node->io);
    io_timer_set(node->io, &outbound->retry, io_now_us(node->io) + HANDSHAKE_US);
    io_dial_start(node->io, &outbound->dial, outbound->address);
}

void outbound_set_timeout(struct outbound *outbound, uint64_t us)
{
    io_timer_set(outbound->node->io, &outbound->retry, io_now_us(outbound->node->io) + us);
}

void outbound_init(struct outbound *outbound, struct kvapp_node *node, uint64_t id,
                   const char *address, enum peer_purpose purpose)
{
    *outbound = (struct outbound){
        .node = node,
        .id = id,
        .purpose = purpose,
        .backoff_us = OUTBOUND_BACKOFF_MIN_US,
        .dial.on_done = on_connected,
        .receive.on_done = on_received,
        .close.on_done = on_closed,
    };
    (void)snprintf(outbound->member_address, sizeof outbound->member_address, "%s", address);
    memcpy(outbound->address, outbound->member_address, sizeof outbound->address);
    io_timer_init(&outbound->retry, on_timer);
    /* A starting server has no timer that would send delayed messages. */
    const uint64_t delay_ms = purpose == PEER_JOIN ? 0 : node->config.timing.network_delay_ms;
    send_buffer_init(&outbound->out, node->io, delay_ms * 1000, sent);
}

void outbound_done(struct outbound *outbound)
{
    io_timer_cancel(outbound->node->io, &outbound->retry);
    append_send_done(outbound);
    large_responses_clear(&outbound->large_responses);
    frame_reader_done(&outbound->in);
    send_buffer_done(&outbound->out);
}

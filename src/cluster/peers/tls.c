/*
 * TLS between servers. Both sides present a certificate. The connecting side's certificate must
 * name a member's host: a client certificate, or another server's from the same CA, is not enough.
 * Only a new server accepts any host, because it does not know the members until it has joined. So
 * does one that is behind and has no leader, if its CA signs only this cluster's machines: all the
 * members that it knows may have been replaced.
 *
 * The connecting side decides whether to use TLS. With --tls allow it tries TLS first, and falls
 * back to plaintext. A plain connection switches to TLS while in use, so that no message is lost:
 *
 *     frame ─► frame ─► TLS handshake ─► frames inside TLS
 *
 * The switch happens when this server requires TLS, or when the peer has connected with TLS. The
 * receiver detects it by finding the first byte of a TLS handshake where a frame should begin.
 */
#include "cluster/peers/peers.h"

#include "base/fixed_text.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/tls.h"
#include "io/address.h"

#include <inttypes.h>
#include <stdio.h>

enum { CHANGE_US = 10 * 1000 * 1000 }; /* how long plain connections stay when TLS is required */

/* ---- the side that connects ---- */

static void start(struct outbound *outbound)
{
    struct kvapp_node *node = outbound->node;
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    CHECK(address_split(outbound->address, host, port));
    outbound->wants_tls = false;
    io_tls_connect(node->io, outbound->stream, node->tls->tls, host);
    io_receive_start(node->io, outbound->stream, &outbound->receive);
}

static bool begins_with_tls(const struct outbound *outbound)
{
    const struct kvapp_node *node = outbound->node;
    if (node->tls->mode != KVAPP_TLS_ALLOW) {
        return node->tls->mode == KVAPP_TLS_REQUIRE;
    }
    if (outbound->purpose != PEER_SNAPSHOT) {
        return !outbound->has_failed_tls;
    }
    /* A snapshot has no second attempt, so it uses what works for messages. */
    const struct outbound *messages = peers_outbound(node->peers, outbound->id);
    return messages != NULL && messages->stream != NULL && io_tls_is_on(messages->stream);
}

void outbound_connected(struct outbound *outbound)
{
    if (begins_with_tls(outbound)) {
        start(outbound);
    }
}

void outbound_close_failed_tls(struct outbound *outbound)
{
    const struct kvapp_node *node = outbound->node;
    const bool may_be_plain = node->tls->mode == KVAPP_TLS_ALLOW;
    if (outbound->state != OUTBOUND_CLOSING) {
        TRACE(&node->trace, may_be_plain ? TRACE_INFO : TRACE_WARN,
              "TLS with the server at %s failed%s: %s", outbound->address,
              may_be_plain ? ", retrying without TLS" : "", io_tls_error(outbound->stream));
    }
    outbound_close(outbound, NULL);
}

void outbound_note_end(struct outbound *outbound)
{
    const bool is_encrypted = io_tls_is_on(outbound->stream);
    const char *error = io_tls_error(outbound->stream);
    /* With TLS 1.3, this side has ended the handshake when the other one refuses its certificate.
     */
    const bool was_refused = outbound->state == OUTBOUND_HANDSHAKE && error[0] != '\0';
    outbound->wants_tls = false;
    if (is_encrypted && (was_refused || !io_tls_is_ready(outbound->stream))) {
        outbound->has_failed_tls = true;
        (void)snprintf(outbound->tls_error, sizeof outbound->tls_error, "%s", error);
    } else if (!is_encrypted && outbound->state == OUTBOUND_HANDSHAKE) {
        outbound->has_failed_tls = false;
    }
}

void outbound_switch_to_tls(struct outbound *outbound)
{
    if (outbound->node->tls->tls == NULL) {
        outbound->wants_tls = false;
    } else if (outbound->state == OUTBOUND_UP && !outbound->out.is_sending) {
        TRACE(&outbound->node->trace, TRACE_INFO,
              "switching the connection to node %" PRIu64 " to TLS", outbound->id);
        start(outbound);
    }
}

static void want_tls(struct outbound *outbound)
{
    outbound->wants_tls = outbound->node->tls->mode != KVAPP_TLS_OFF && outbound->stream != NULL &&
                          !io_tls_is_on(outbound->stream);
}

void peers_require_tls(struct kvapp_node *node)
{
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        if (node->peers->outbounds[i].id != 0) {
            want_tls(&node->peers->outbounds[i]);
        }
    }
    for (struct list *at = node->peers->inbound.next; at != &node->peers->inbound; at = at->next) {
        struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        if (inbound->from != 0 && inbound->purpose == PEER_MESSAGES && !inbound->closing &&
            !io_tls_is_on(inbound->stream)) {
            io_timer_set(node->io, &inbound->deadline, io_now_us(node->io) + CHANGE_US);
        }
    }
}

/* ---- the side that accepts ---- */

bool inbound_wants_tls(const struct inbound *inbound)
{
    const struct buf *unread = &inbound->in.unread;
    return unread->size > 0 && unread->data[0] == IO_TLS_FIRST_BYTE &&
           !io_tls_is_on(inbound->stream);
}

bool inbound_may_use_tls(const struct inbound *inbound)
{
    return inbound->node->tls->tls != NULL && !inbound->out.is_sending;
}

void inbound_accept_tls(struct inbound *inbound)
{
    struct kvapp_node *node = inbound->node;
    struct buf received = inbound->in.unread;
    inbound->in = (struct frame_reader){0};
    io_tls_accept(node->io, inbound->stream, node->tls->tls, IO_TLS_CLIENTS_SERVERS,
                  inbound->is_answered ? NULL : io_tls_pinning, buf_slice(&received));
    buf_done(&received);
    inbound->paused = false;
    io_receive_start(node->io, inbound->stream, &inbound->receive);
    if (inbound->from != 0) {
        io_timer_cancel(node->io, &inbound->deadline);
        inbound_uses_tls(inbound);
    }
}

void inbound_uses_tls(const struct inbound *inbound)
{
    struct outbound *outbound = peers_outbound(inbound->node->peers, inbound->from);
    if (outbound != NULL && !outbound->has_failed_tls) {
        want_tls(outbound);
    }
}

static bool is_for_host_of(const struct io_stream *stream, const char *address)
{
    char host[ADDRESS_SIZE_MAX];
    char port[PORT_TEXT_SIZE_MAX];
    return address_split(address, host, port) && io_tls_peer_has_name(stream, host);
}

bool inbound_is_at(const struct inbound *inbound, const char *address)
{
    return !io_tls_is_on(inbound->stream) || is_for_host_of(inbound->stream, address);
}

static bool names_a_member(const struct kvapp_node *node, const struct io_stream *stream)
{
    const struct raft_membership *members = logged_members(node);
    const struct address_list *listed = &node->config.members;
    for (size_t i = 0; i < members->count; i++) {
        if (is_for_host_of(stream, members->members[i].address)) {
            return true;
        }
    }
    for (size_t i = 0; i < listed->count; i++) {
        if (is_for_host_of(stream, listed->at[i].address)) {
            return true;
        }
    }
    return false;
}

/* Until its own addition arrives, a new server knows only past members, which may all have left. */
static bool is_joining(const struct kvapp_node *node)
{
    return membership_own_index(node->membership) == PEER_NO_MEMBERSHIP;
}

int inbound_check_trust(const struct inbound *inbound, uint64_t from,
                        char ret_text[REFUSAL_TEXT_SIZE])
{
    const char *distrust = node_tls_distrust(inbound->node->tls, inbound->stream);
    if (distrust == NULL) {
        return 0;
    }
    (void)snprintf(ret_text, REFUSAL_TEXT_SIZE, "node %" PRIu64 " needs a new certificate: %s",
                   from, distrust);
    return KV_ERR_VERSION;
}

/* Refuses with KV_ERR_VERSION, which every released version knows. The refused server logs it and
 * tries again; after some other errors it would stop. */
int inbound_check_tls(const struct inbound *inbound, const struct peer_hello *hello,
                      char ret_text[REFUSAL_TEXT_SIZE])
{
    const struct kvapp_node *node = inbound->node;
    if (!io_tls_is_on(inbound->stream)) {
        if (node->tls->mode != KVAPP_TLS_REQUIRE) {
            return 0;
        }
        (void)snprintf(ret_text, REFUSAL_TEXT_SIZE,
                       "node %" PRIu64 " requires TLS (--tls require), but node %" PRIu64
                       " connected without TLS",
                       node->config.id, hello->from);
        return KV_ERR_VERSION;
    }
    return inbound_check_trust(inbound, hello->from, ret_text);
}

int inbound_check_host(const struct inbound *inbound, const struct peer_hello *hello,
                       char ret_text[REFUSAL_TEXT_SIZE])
{
    const struct kvapp_node *node = inbound->node;
    const bool is_behind = hello->membership_index != PEER_NO_MEMBERSHIP &&
                           hello->membership_index > raft_membership(node->core.raft)->index;
    if (!io_tls_is_on(inbound->stream) || is_joining(node) ||
        names_a_member(node, inbound->stream) || introductions_include(inbound) ||
        (is_behind && node->tls->has_own_authority && raft_leader(node->core.raft) == 0)) {
        return 0;
    }
    char remedy[160] = "it must be valid for the host in that server's --bind";
    if (is_behind) {
        (void)snprintf(remedy, sizeof remedy,
                       "node %" PRIu64 " is behind. If all other members were replaced while it "
                       "was away, replace it too, with `kvapp client member replace`",
                       node->config.id);
    }
    return EXPLAINED(KV_ERR_VERSION, ret_text, REFUSAL_TEXT_SIZE,
                     "the certificate of node %" PRIu64
                     " (%s) does not match the host of any member: %s",
                     hello->from, io_tls_peer(inbound->stream), remedy);
}

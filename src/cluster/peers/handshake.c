/*
 * Decides which servers may connect to this one. The first frame on a peer connection, a hello,
 * must come from a server of this cluster, with a compatible version and the data directory that
 * the cluster knows. A refused server gets the reason, and the connection is closed.
 */
#include "cluster/peers/peers.h"

#include "base/fixed_text.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/peers/strangers.h"
#include "cluster/waits/waits.h"
#include "io/tls.h"

#include <inttypes.h>

/* ---- checks ---- */

bool handshake_awaits_first(const struct kvapp_node *node, uint64_t id)
{
    const struct raft_member *member = node_member(&node->core, id);
    return member != NULL && !member->voter && member->incarnation == 0;
}

/*
 * Whether the sender was removed, and an operator has given its id to a new server, which has not
 * connected yet. The sender has been a member before, and is not where the new one is expected.
 */
static bool has_lost_its_id(const struct kvapp_node *node, const struct peer_hello *hello)
{
    return handshake_awaits_first(node, hello->from) &&
           hello->membership_index != PEER_NO_MEMBERSHIP &&
           hello->membership_index < raft_membership(node->core.raft)->index &&
           !slice_equal(hello->address,
                        slice_of_string(node_member(&node->core, hello->from)->address));
}

int handshake_check_member(const struct kvapp_node *node, const struct peer_hello *hello,
                           char ret_text[REFUSAL_TEXT_SIZE])
{
    const struct raft_member *member = node_member(&node->core, hello->from);
    if (!new_servers_admit(node, hello->from, hello->shard)) {
        return EXPLAINED(member != NULL ? KV_ERR_FOREIGN : KV_ERR_WRONG_SHARD, ret_text,
                         REFUSAL_TEXT_SIZE,
                         "node %" PRIu64 " belongs to shard %" PRIu32 ", and node %" PRIu64
                         " to shard %" PRIu32 ": %s",
                         hello->from, hello->shard, node->config.id, own_shard_option(node),
                         member != NULL ? "check the option --shard"
                                        : "their split has ended, or has not begun");
    }
    if (membership_is_removed(&node->core, hello->from, hello->membership_index)) {
        return EXPLAINED(KV_ERR_REMOVED, ret_text, REFUSAL_TEXT_SIZE,
                         "node %" PRIu64 " was removed from the cluster by entry %" PRIu64,
                         hello->from, raft_membership(node->core.raft)->index);
    }
    /* A server that catches up also adopts the memberships of a cancelled split, whose ids the
     * next split has used again. */
    const bool is_superseded = hello->shard != 0 && hello->membership_index != PEER_NO_MEMBERSHIP &&
                               member != NULL &&
                               hello->membership_index > raft_membership(node->core.raft)->index;
    if (member != NULL && member->incarnation != 0 && member->incarnation != hello->incarnation &&
        !is_superseded) {
        return EXPLAINED(KV_ERR_FOREIGN, ret_text, REFUSAL_TEXT_SIZE,
                         "node %" PRIu64 " has a different data directory than before%s",
                         hello->from,
                         hello->last_index == 0
                             ? ", so it lacks the writes that it acknowledged. Mount its disk. If "
                               "that is lost, use `kvapp client member replace`, and start the "
                               "server with a new id and --join"
                             : ", and that directory has data. Check that every server has its own "
                               "disk mounted, and empty no directory before you know which data is "
                               "right");
    }
    return 0;
}

/*
 * Detects a data directory that is an older copy. The leader knows which committed entries a member
 * has acknowledged to it. A member's log never ends before these, unless the member knows that it
 * lost entries (hello->lost). Other servers have no match index for the member, so they cannot
 * check this.
 */
static int check_log(const struct kvapp_node *node, const struct peer_hello *hello,
                     char ret_text[REFUSAL_TEXT_SIZE])
{
    uint64_t match = raft_match_index(node->core.raft, hello->from);
    if (match == 0 || hello->purpose != PEER_MESSAGES || hello->term > raft_term(node->core.raft)) {
        return 0;
    }
    uint64_t required = match < node->core.commit_index ? match : node->core.commit_index;
    bool is_complete = hello->lost || hello->last_index >= required;
    if (hello->term == raft_term(node->core.raft) && is_complete) {
        return 0;
    }
    return EXPLAINED(
        KV_ERR_OUTDATED, ret_text, REFUSAL_TEXT_SIZE,
        "node %" PRIu64 " reconnected in term %" PRIu64 " with a log up to entry %" PRIu64
        ", but had acknowledged entry %" PRIu64 " in term %" PRIu64
        ": its data directory is an outdated copy. Use `kvapp client member replace`, and start "
        "the server with a new id and --join",
        hello->from, hello->term, hello->last_index, match, raft_term(node->core.raft));
}

/* Returns 0, or an error with its explanation. */
static int check_hello(const struct inbound *inbound, const struct peer_hello *hello,
                       char ret_text[REFUSAL_TEXT_SIZE])
{
    const struct kvapp_node *node = inbound->node;
    if (hello->protocol_min > LEVEL_NEWEST || hello->protocol_max < LEVEL_FLOOR) {
        return EXPLAINED(KV_ERR_VERSION, ret_text, REFUSAL_TEXT_SIZE,
                         "this server supports peer protocol %d to %d, not %u to %u: upgrade "
                         "through each release in turn, or stop all servers first",
                         LEVEL_FLOOR, LEVEL_NEWEST, hello->protocol_min, hello->protocol_max);
    }
    const uint32_t level = node->core.raft == NULL ? 0 : level_of(newest_members(node));
    if (hello->protocol_max < level) {
        return EXPLAINED(KV_ERR_VERSION, ret_text, REFUSAL_TEXT_SIZE,
                         "node %" PRIu64 " runs an older version of kvapp, which supports feature "
                         "level %u, but the cluster is at level %" PRIu32 ": upgrade that server",
                         hello->from, hello->protocol_max, level);
    }
    int err = inbound_check_tls(inbound, hello, ret_text);
    if (err != 0 || hello->purpose == PEER_JOIN) {
        return err; /* A server that asks which cluster to join is not a member yet. */
    }
    /* A server that has left, by a split or a removal, would fail the host check below. It needs to
     * hear that it has left, not that its certificate is wrong. A split changes the cluster id. */
    const int member_err = handshake_check_member(node, hello, ret_text);
    if (member_err == KV_ERR_WRONG_SHARD ||
        (member_err == KV_ERR_REMOVED && hello->cluster_id == node->cluster_id)) {
        return member_err;
    }
    err = inbound_check_host(inbound, hello, ret_text);
    if (err != 0) {
        return err;
    }
    if (hello->cluster_id != node->cluster_id) {
        return EXPLAINED(KV_ERR_FOREIGN, ret_text, REFUSAL_TEXT_SIZE,
                         "this server belongs to cluster %016" PRIx64 ", not %016" PRIx64
                         ": check that each server has the right disk, and the same --cluster list",
                         node->cluster_id, hello->cluster_id);
    }
    if (hello->to != node->config.id || hello->from == node->config.id) {
        return EXPLAINED(KV_ERR_FOREIGN, ret_text, REFUSAL_TEXT_SIZE,
                         "node %" PRIu64 " expects node %" PRIu64
                         " at this address, but this is node %" PRIu64,
                         hello->from, hello->to, node->config.id);
    }
    if (has_lost_its_id(node, hello)) {
        /* Not KV_ERR_REMOVED, which would stop a new server that is only being moved. */
        return EXPLAINED(KV_ERR_FOREIGN, ret_text, REFUSAL_TEXT_SIZE,
                         "the id %" PRIu64
                         " now belongs to a new server at %.150s: stop the old server if it was "
                         "removed, or else start it at that address",
                         hello->from, node_member(&node->core, hello->from)->address);
    }
    return member_err != 0 ? member_err : check_log(node, hello, ret_text);
}

/* ---- refused servers ---- */

/* Returns NULL if the server was never refused, or has been accepted since. */
static const struct refusal *find_refusal(const struct kvapp_node *node, uint64_t cluster_id,
                                          uint64_t from)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        const struct refusal *refusal = &node->peers->refusals[i];
        if (refusal->from == from && refusal->cluster_id == cluster_id) {
            return refusal;
        }
    }
    return NULL;
}

/* Returns the server's slot, or replaces the oldest refusal. */
static struct refusal *find_slot(struct kvapp_node *node, const struct peer_hello *hello)
{
    const struct refusal *known = find_refusal(node, hello->cluster_id, hello->from);
    if (known != NULL) {
        return &node->peers->refusals[known - node->peers->refusals];
    }
    struct refusal *refusal = &node->peers->refusals[node->peers->refusal_next];
    node->peers->refusal_next = (node->peers->refusal_next + 1) % MEMBERS_MAX;
    *refusal = (struct refusal){.cluster_id = hello->cluster_id, .from = hello->from};
    return refusal;
}

/* Logs a refusal only once, although the server tries again and again. */
static void note_refusal(struct kvapp_node *node, const struct peer_hello *hello, int err,
                         const char *text)
{
    struct refusal *refusal = find_slot(node, hello);
    if (refusal->err != err) {
        TRACE(&node->trace, TRACE_WARN, "refused a server: %s", text);
    }
    refusal->err = err;
    if (err == KV_ERR_FOREIGN && hello->cluster_id != node->cluster_id && node->core.raft != NULL) {
        char address[ADDRESS_SIZE_MAX];
        text_copy(address, sizeof address, hello->address);
        other_cluster_note_server(node, hello->cluster_id, address);
    }
}

static void forget_refusal(struct kvapp_node *node, const struct peer_hello *hello)
{
    if (find_refusal(node, hello->cluster_id, hello->from) != NULL) {
        *find_slot(node, hello) = (struct refusal){0};
    }
}

/* ---- the handshake ---- */

static void send_welcome(struct inbound *inbound, const struct peer_hello *hello, int err,
                         const char *text)
{
    const struct kvapp_node *node = inbound->node;
    const uint32_t own = node->level.understood;
    const uint32_t protocol = hello->protocol_max < own ? hello->protocol_max : own;
    const struct peer_welcome welcome = {
        .status = err,
        .protocol = err != 0 ? 0 : (uint16_t)protocol,
        .cluster_id = node->cluster_id,
        .id = node->config.id,
        .text = slice_of_string(text),
    };
    peer_welcome_encode(&welcome, send_buffer_begin(&inbound->out));
    send_buffer_end(&inbound->out);
    send_buffer_flush(&inbound->out);
    inbound->is_answered = true;
}

static void accept_peer(struct inbound *inbound, const struct peer_hello *hello)
{
    struct kvapp_node *node = inbound->node;
    /* A peer that connects again has lost its old connection, even if this end did not notice. */
    inbound_close(node->peers, hello->from, hello->purpose);
    inbound->from = hello->from;
    inbound->incarnation = hello->incarnation;
    inbound->membership_index = hello->membership_index;
    inbound->purpose = hello->purpose;
    inbound->priority = hello->priority;
    inbound->level = hello->protocol_max;
    inbound->is_witness = hello->witness;
    if (hello->purpose == PEER_MESSAGES) {
        io_timer_cancel(node->io, &inbound->deadline);
        char address[ADDRESS_SIZE_MAX];
        text_copy(address, sizeof address, hello->address);
        other_cluster_note_peer(node);
        peers_note_hello(inbound, hello, address);
        waits_lost(node, hello->from); /* Answers on its old connection may be lost. */
        if (io_tls_is_on(inbound->stream)) {
            inbound_uses_tls(inbound);
        }
    }
}

int handshake_receive(struct inbound *inbound, const struct frame *frame)
{
    struct kvapp_node *node = inbound->node;
    struct peer_hello hello;
    if (frame->type != FRAME_PEER_HELLO) {
        return KV_ERR_MALFORMED;
    }
    int err = peer_hello_decode(frame->payload, &hello);
    err = err != 0 ? err : strangers_check(inbound, &hello);
    if (err != 0) {
        return err;
    }
    const bool may_ask = hello.purpose == PEER_JOIN;
    if (node->core.raft == NULL && !(may_ask && node->peers->admission.is_asking)) {
        join_greeted(inbound, &hello);
        admission_greeted(inbound, &hello);
        return FRAME_READER_RETRY; /* This server is still starting. */
    }
    char text[REFUSAL_TEXT_SIZE] = "";
    err = check_hello(inbound, &hello, text);
    inbound->may_ask = err == 0 && may_ask;
    inbound->shard = hello.shard;
    send_welcome(inbound, &hello, err, text);
    if (err == 0) {
        forget_refusal(node, &hello);
    } else if (err != KV_ERR_WRONG_SHARD &&
               (err != KV_ERR_OUTDATED || !inbound_is_connected(node->peers, hello.from))) {
        /* Another shard's data does not concern this cluster. An outdated hello from a connected
         * member was only delayed by the network. */
        note_refusal(node, &hello, err, text);
    }
    if (err != 0) {
        io_receive_pause(node->io, inbound->stream);
        inbound->paused = true;
        return FRAME_READER_PAUSE;
    }
    if (hello.purpose != PEER_JOIN) { /* A joining server needs only the reply. */
        accept_peer(inbound, &hello);
    }
    return 0;
}

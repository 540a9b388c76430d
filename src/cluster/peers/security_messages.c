/* The messages by which servers tell each other whom they trust, and how they are protected. */
#include "cluster/peers/peers.h"

#include "base/fixed_text.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/protections/protections.h"
#include "cluster/tls.h"
#include "wire/peer_frames/report.h"

/* ---- protections ---- */

/*
 * Sends this server's protections (cluster/protections/protections.h) to the other servers: at the
 * start of each connection, and whenever they change. The receiver keeps them with the connection,
 * so it never compares the values of a process that has exited.
 */

static void send_own(struct outbound *outbound)
{
    if (outbound->state == OUTBOUND_UP) {
        buf_append_slice(send_buffer_begin(&outbound->out),
                         buf_slice(&outbound->node->peers->protections));
        send_buffer_end(&outbound->out);
        outbound->node->shared.more_work = true; /* The next turn flushes the buffer. */
    }
}

void protections_step(struct kvapp_node *node)
{
    struct peers *peers = node->peers;
    if (peers->protections_version == node->tls->version) {
        return;
    }
    peers->protections_version = node->tls->version;
    buf_clear(&peers->protections);
    protections_encode(node, &peers->protections);
    for (size_t i = 0; i < peers->outbound_count; i++) {
        if (peers->outbounds[i].id != 0) {
            send_own(&peers->outbounds[i]);
        }
    }
}

void protections_connected(struct outbound *outbound)
{
    /* Otherwise the next protections_step sends them. */
    if (outbound->node->peers->protections_version == outbound->node->tls->version) {
        send_own(outbound);
    }
}

int protections_received(struct inbound *inbound, struct slice payload)
{
    struct peer_protections message;
    const int err = peer_protections_decode(payload, &message);
    if (err == 0) {
        buf_clear(&inbound->protections);
        buf_append_slice(&inbound->protections, payload);
    }
    return err;
}

struct slice protections_of(const struct peers *peers, uint64_t id)
{
    const struct buf *own = &peers->protections;
    if (id == peers->node->config.id && own->size > 0) {
        return slice_of(own->data + FRAME_HEADER_SIZE, own->size - FRAME_HEADER_SIZE);
    }
    const struct inbound *inbound = inbound_of(peers, id, PEER_MESSAGES);
    return inbound == NULL ? slice_of(NULL, 0) : buf_slice(&inbound->protections);
}

/* ---- introductions ---- */

/*
 * With TLS or protected mode, a server accepts only the hosts of members. But a server that is
 * behind does not know the members that have joined since, and one of them may be the leader from
 * which it must catch up. So servers tell each other the addresses in their newest membership, and
 * a server that has been accepted can introduce others.
 */

void introductions_send(struct outbound *outbound)
{
    struct kvapp_node *node = outbound->node;
    const struct raft_logged_membership *newest = raft_membership(node->core.raft);
    if (outbound->state != OUTBOUND_UP ||
        (node->tls->mode == KVAPP_TLS_OFF && !node->options.protected_mode) ||
        outbound->introduced_index == newest->index || newest->membership.count == 0) {
        return;
    }
    struct buf addresses = {0};
    for (size_t i = 0; i < newest->membership.count; i++) {
        buf_print(&addresses, "%s%s", i == 0 ? "" : ",", newest->membership.members[i].address);
    }
    const struct introduction introduction = {newest->index, buf_slice(&addresses)};
    introduction_encode(&introduction, send_buffer_begin(&outbound->out));
    send_buffer_end(&outbound->out);
    buf_done(&addresses);
    outbound->introduced_index = newest->index;
    node->shared.more_work = true; /* The next turn flushes the buffer. */
}

int introductions_received(struct inbound *inbound, struct slice payload)
{
    struct introduction introduction;
    const int err = introduction_decode(payload, &introduction);
    if (err == 0) {
        inbound->introduced_index = introduction.index;
        buf_clear(&inbound->introduced);
        buf_append_slice(&inbound->introduced, introduction.addresses);
    }
    return err;
}

static bool lists(struct slice addresses, const struct inbound *stranger)
{
    for (size_t begin = 0, end = 0; end <= addresses.size; end++) {
        if (end == addresses.size || addresses.data[end] == ',') {
            char address[ADDRESS_SIZE_MAX];
            text_copy(address, sizeof address, slice_of(addresses.data + begin, end - begin));
            if (inbound_is_at(stranger, address)) {
                return true;
            }
            begin = end + 1;
        }
    }
    return false;
}

bool introductions_include(const struct inbound *stranger)
{
    const struct kvapp_node *node = stranger->node;
    const uint64_t own_index = raft_membership(node->core.raft)->index;
    for (struct list *at = node->peers->inbound.next; at != &node->peers->inbound; at = at->next) {
        const struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        if (!inbound->closing && inbound->introduced_index > own_index &&
            io_tls_is_on(inbound->stream) && lists(buf_slice(&inbound->introduced), stranger)) {
            return true;
        }
    }
    return false;
}

/* ---- revocations ---- */

/*
 * Servers tell each other all revoked keys that they know: at the start of each connection, and
 * whenever they learn of one. The log also has them, but a witness never applies it, and a member
 * that was down must refuse a leaked key before it has caught up.
 */

void revocations_send(struct outbound *outbound)
{
    struct kvapp_node *node = outbound->node;
    const struct revoked_keys keys = {buf_slice(&node->facts->revoked)};
    if (outbound->state == OUTBOUND_UP && keys.hashes.size > 0) {
        revoked_keys_encode(&keys, send_buffer_begin(&outbound->out));
        send_buffer_end(&outbound->out);
        node->shared.more_work = true; /* The next turn flushes the buffer. */
    }
}

int revocations_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct revoked_keys keys;
    const int err = revoked_keys_decode(payload, &keys);
    (void)from;
    if (err == 0) {
        own_facts_revoke(node->facts, keys.hashes);
    }
    return err;
}

static void recheck(struct outbound *outbound)
{
    const char *refusal = outbound->state != OUTBOUND_UP
                              ? NULL
                              : node_tls_distrust(outbound->node->tls, outbound->stream);
    if (refusal != NULL) {
        outbound_close(outbound, refusal);
    }
}

void revocations_apply(struct kvapp_node *node, bool has_new_keys)
{
    struct peers *peers = node->peers;
    for (size_t i = 0; i < peers->outbound_count; i++) {
        if (peers->outbounds[i].id == 0) {
            continue;
        }
        recheck(&peers->outbounds[i]);
        recheck(&peers->snapshot_sends[i].outbound);
        if (has_new_keys) {
            revocations_send(&peers->outbounds[i]);
        }
    }
    inbound_recheck_members(node);
}

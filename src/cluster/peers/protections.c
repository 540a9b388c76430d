/*
 * Sends this server's protections (cluster/protections/protections.h) to the other servers: at the
 * start of each connection, and whenever they change. The receiver keeps them with the connection,
 * so it never compares the values of a process that has exited.
 */
#include "cluster/peers/peers.h"

#include "cluster/node.h"
#include "cluster/protections/protections.h"
#include "wire/peer_frames/protections.h"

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
    if (peers->protections_version == node->tls.version) {
        return;
    }
    peers->protections_version = node->tls.version;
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
    if (outbound->node->peers->protections_version == outbound->node->tls.version) {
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

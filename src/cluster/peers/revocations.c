/*
 * Servers tell each other all revoked keys that they know: at the start of each connection, and
 * whenever they learn of one. The log also has them, but a witness never applies it, and a member
 * that was down must refuse a leaked key before it has caught up.
 */
#include "cluster/peers/peers.h"

#include "cluster/node.h"

void revocations_send(struct outbound *outbound)
{
    struct kvapp_node *node = outbound->node;
    const struct revoked_keys keys = {buf_slice(&node->facts.revoked)};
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
        own_facts_revoke(&node->facts, keys.hashes);
    }
    return err;
}

static void recheck(struct outbound *outbound)
{
    const char *refusal = outbound->state != OUTBOUND_UP
                              ? NULL
                              : node_tls_distrust(&outbound->node->tls, outbound->stream);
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

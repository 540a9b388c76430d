/*
 * With TLS or protected mode, a server accepts only the hosts of members. But a server that is
 * behind does not know the members that have joined since, and one of them may be the leader from
 * which it must catch up. So servers tell each other the addresses in their newest membership, and
 * a server that has been accepted can introduce others.
 */
#include "cluster/peers/peers.h"

#include "base/fixed_text.h"
#include "cluster/node.h"

void introductions_send(struct outbound *outbound)
{
    struct kvapp_node *node = outbound->node;
    const struct raft_logged_membership *newest = raft_membership(node->core.raft);
    if (outbound->state != OUTBOUND_UP ||
        (node->tls.mode == KVAPP_TLS_OFF && !node->options.protected_mode) ||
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

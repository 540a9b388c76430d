/*
 * Checks that all members have the same state. The leader regularly sends the digest of its state
 * to every member. A follower whose digest differs at the same entry opens a dispute
 * (dispute.h).
 *
 *     leader     applied ─► state_digest_send ─► sent after the append with the same commit index
 *     follower   state_digest_receive ─► kept until this entry is applied ─► state_digest_compare
 *
 * A leader only applies committed entries, so a digest is valid whichever term it arrives in. It is
 * sent together with the commit index of its entry, or later, so few followers have applied more by
 * then; those ignore it. In an idle cluster the digest is repeated for members that have come back
 * and applied everything.
 */
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/state_machine/dispute.h"

enum {
    DIGEST_ENTRIES = 1024, /* After this many entries the leader sends the next digest. */
    DIGEST_MS = 1000,      /* the longest time between two digests */
};

void state_digest_send(struct kvapp_node *node)
{
    struct digests *digests = node->digest;
    if (node->core.role != RAFT_LEADER) {
        return;
    }
    const uint64_t index = kv_applied_index(node->machine.kv);
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (index == 0 ||
        (index < digests->sent_index + DIGEST_ENTRIES && now_ms < digests->sent_ms + DIGEST_MS)) {
        return;
    }
    const struct state_digest digest = {.index = index, .digest = kv_digest(node->machine.kv)};
    digests->sent_index = index;
    digests->sent_ms = now_ms;
    const struct raft_membership *membership = logged_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        /* The entries of a split's child differ from its parent's after the cut. */
        if (member->child != 0 && index > new_servers_limit(node->new_servers, member->child)) {
            continue;
        }
        struct send_buffer *out = shared_send_buffer(&node->shared, member->id);
        if (out != NULL) {
            dispute_announce(node, member->id);
            state_digest_encode(&digest, send_buffer_begin(out));
            send_buffer_end(out);
        }
    }
}

int state_digest_receive(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct digests *digests = node->digest;
    struct state_digest digest;
    int err = state_digest_decode(payload, &digest);
    /* A newer digest does not replace the stored one: a follower that lags behind would never
     * compare any. */
    if (err == 0 && digests->held.index == 0) {
        digests->held = digest;
        digests->held_from = from;
        digests->held_term = raft_term(node->core.raft);
    }
    return err;
}

void state_digest_compare(struct kvapp_node *node)
{
    struct digests *digests = node->digest;
    const uint64_t index = digests->held.index;
    if (index == 0 || kv_applied_index(node->machine.kv) < index) {
        return;
    }
    digests->held.index = 0;
    if (kv_applied_index(node->machine.kv) > index) {
        return;
    }
    if (kv_digest(node->machine.kv) == digests->held.digest) {
        dispute_note_match(node, digests->held_from, index);
    } else {
        dispute_note_mismatch(node, digests->held_from, digests->held_term, index);
    }
}

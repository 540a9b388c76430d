/*
 * Checks that all members have the same state. The leader regularly sends the digest of its state
 * to every member. A follower whose digest differs at the same entry stops before it serves
 * anything from its state.
 *
 *     leader     applied ─► state_digest_send ─► sent after the append with the same commit index
 *     follower   state_digest_receive ─► kept until this entry is applied ─► state_digest_matches
 *
 * A leader only applies committed entries, so a digest is valid whichever term it arrives in. It is
 * sent together with the commit index of its entry, or later, so few followers have applied more by
 * then; those ignore it. In an idle cluster the digest is repeated for members that have come back
 * and applied everything.
 *
 * No quorum decides which server is right. The follower that differs stops, and when it is started
 * again, the others rebuild its state. Until then it neither votes nor campaigns
 * (src/raft/repair.c). So if the leader is wrong, all its followers stop, it loses its quorum, and
 * the cluster halts. Witnesses would keep its quorum, so with them a mismatch opens a dispute
 * instead (dispute.h).
 */
#include "node/node.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    DIGEST_ENTRIES = 1024, /* After this many entries the leader sends the next digest. */
    DIGEST_MS = 1000,      /* the longest time between two digests */
};

void state_digest_send(struct kvapp_node *node)
{
    struct digests *digests = &node->digest;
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
        if (member->child != 0 && index > new_servers_limit(&node->new_servers, member->child)) {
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
    struct digests *digests = &node->digest;
    struct state_digest digest;
    int err = state_digest_decode(payload, &digest);
    /* A newer digest does not replace the stored one: a follower that lags behind would never
     * compare any. */
    if (err == 0 && digests->held.index == 0) {
        digests->held = digest;
        digests->held_from = from;
    }
    return err;
}

static void fail(struct kvapp_node *node, uint64_t own)
{
    const struct digests *digests = &node->digest;
    char sentence[sizeof node->error];
    (void)snprintf(sentence, sizeof sentence,
                   "state digest mismatch at entry %" PRIu64 ": this server has %016" PRIx64
                   ", but the leader, node %" PRIu64 ", has %016" PRIx64
                   ". This server is shutting down. After a restart, it moves its log and "
                   "snapshots aside and recovers from the other servers. If several servers stop "
                   "with this error, leave them stopped and compare the digests with `kvapp client "
                   "status` and, for snapshots, `kvapp inspect`",
                   digests->held.index, own, digests->held_from, digests->held.digest);
    node_fail(node, KV_ERR_DIVERGED, sentence);
}

bool state_digest_matches(struct kvapp_node *node)
{
    struct state_digest *held = &node->digest.held;
    if (held->index == 0 || kv_applied_index(node->machine.kv) < held->index) {
        return true;
    }
    const uint64_t own = kv_digest(node->machine.kv);
    const bool is_comparable = kv_applied_index(node->machine.kv) == held->index;
    if (is_comparable && own == held->digest) {
        dispute_note_match(node, node->digest.held_from, held->index);
    } else if (is_comparable && !dispute_note_mismatch(node, node->digest.held_from, held->index)) {
        fail(node, own);
        return false;
    }
    held->index = 0;
    return true;
}

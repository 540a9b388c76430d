/*
 * Finds the highest value that a quorum has reached. Votes, match indexes, heartbeat rounds, leases
 * and the times of the last replies all use it.
 *
 * Any two majorities of one membership share a server; all of Raft's proofs rest on that. A joint
 * membership (§6) has two sets of voters, and the result is the lower of their two values. Learners
 * are in neither set. Nor is a leader that is about to be removed, so it does not count itself
 * (thesis 4.2.2).
 */
#include "raft/internal.h"

#include "base/assert.h"
#include "base/mutation.h"

uint64_t quorum_value(const uint64_t *values, size_t count)
{
    CHECK(count > 0 && count <= RAFT_MEMBERS_MAX);
    uint64_t sorted[RAFT_MEMBERS_MAX]; /* in descending order */
    for (size_t i = 0; i < count; i++) {
        size_t at = i;
        while (at > 0 && sorted[at - 1] < values[i]) {
            sorted[at] = sorted[at - 1];
            at--;
        }
        sorted[at] = values[i];
    }
    size_t majority = count / 2 + 1;
    if (MUTATION(quorum_of_half) && count > 1) {
        majority = count / 2;
    }
    return sorted[majority - 1];
}

/* The field of struct peer to compare. */
enum field { FIELD_VOTE, FIELD_MATCH, FIELD_ROUND, FIELD_LEASE, FIELD_HEARD };

static uint64_t value_of(const struct peer *peer, enum field field)
{
    switch (field) {
    case FIELD_VOTE:
        return peer->granted;
    case FIELD_MATCH:
        return peer->progress.match;
    case FIELD_ROUND:
        return peer->progress.round;
    case FIELD_LEASE:
        return peer->progress.lease_until_ms;
    case FIELD_HEARD:
        return peer->progress.last_contact_ms;
    }
    UNREACHABLE();
}

/* This server has the value `own`, and so does the server `ally`; 0: there is none. */
static uint64_t quorum_with(const struct raft *raft, enum field field, uint64_t own, uint64_t ally)
{
    uint64_t values[RAFT_MEMBERS_MAX] = {0};
    uint64_t values_old[RAFT_MEMBERS_MAX] = {0};
    size_t count = 0;
    size_t count_old = 0;
    for (size_t i = 0; i < raft->peer_count; i++) {
        const struct peer *peer = &raft->peers[i];
        uint64_t value = own;
        if (field == FIELD_VOTE || (!peer_is_self(raft, peer) && peer->id != ally)) {
            value = value_of(peer, field);
        }
        if (peer->voter || MUTATION(count_learners)) {
            values[count++] = value;
        }
        if (peer->voter_old) {
            values_old[count_old++] = value;
        }
    }
    uint64_t reached = quorum_value(values, count);
    if (count_old == 0 || MUTATION(ignore_old_voters)) {
        return reached;
    }
    uint64_t reached_old = quorum_value(values_old, count_old);
    return reached_old < reached ? reached_old : reached;
}

static uint64_t quorum_of(const struct raft *raft, enum field field, uint64_t own)
{
    return quorum_with(raft, field, own, 0);
}

bool quorum_voted(const struct raft *raft)
{
    return quorum_of(raft, FIELD_VOTE, 0) == 1;
}

uint64_t quorum_match(const struct raft *raft)
{
    return quorum_of(raft, FIELD_MATCH, raft->durable.index);
}

uint64_t quorum_round(const struct raft *raft)
{
    return quorum_of(raft, FIELD_ROUND, UINT64_MAX);
}

uint64_t quorum_round_with(const struct raft *raft, uint64_t id)
{
    return quorum_with(raft, FIELD_ROUND, UINT64_MAX, id);
}

uint64_t quorum_lease_until(const struct raft *raft)
{
    return quorum_of(raft, FIELD_LEASE, UINT64_MAX);
}

uint64_t quorum_last_contact_ms(const struct raft *raft, uint64_t now_ms)
{
    return quorum_of(raft, FIELD_HEARD, now_ms);
}

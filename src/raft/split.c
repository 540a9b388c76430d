/*
 * A split divides one log into two. The new servers of the child copy the parent's log as learners,
 * up to an entry N that the driver chooses. Then each of them makes the *cut*: it appends the
 * child's first membership at N+1, where the parent has another entry.
 *
 *     parent   ... N-1, N, N+1, N+2 ...     terms of generation G
 *     child             └─ N+1, N+2 ...     terms of generation G+1
 *
 * No leader creates that entry, but all new servers create the same one, in a term that has no
 * leader. Only a server with the entry is a voter, so every leader of the child has it. That is why
 * a server may append it whatever it has voted for. src/shards/split/README.md has the driver's
 * rules.
 */
#include "raft/internal.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/mutation.h"
#include "kvapp/err.h"

uint64_t split_last_to_send(const struct raft *raft, const struct peer *peer)
{
    const struct raft_config *config = &raft->config;
    return peer->child == 0 || config->send_limit == NULL
               ? raft->log.last
               : least(raft->log.last, config->send_limit(config->fit_context, peer->child));
}

int split_check_cut(const struct raft *raft, const struct raft_cut *cut)
{
    const struct raft_member *self =
        raft_find_member(&memberships_newest(&raft->memberships)->membership, raft->config.id);
    return self != NULL && self->child != 0 && raft->log.last == cut->index ? 0 : KV_ERR_INVALID;
}

void split_cut(struct raft *raft, const struct raft_cut *cut)
{
    CHECK(raft->role == RAFT_FOLLOWER);
    const uint64_t parent_term = log_terms_at(&raft->log, cut->index);
    const uint64_t term = MUTATION(shared_terms) ? parent_term
                                                 : ((parent_term >> RAFT_GENERATION_SHIFT) + 1)
                                                       << RAFT_GENERATION_SHIFT;
    if (raft->commit_index < cut->index) {
        commit_to(raft, cut->index);
    }
    raft->verified = raft->commit_index;
    if (raft->term < term) {
        role_adopt_term(raft, term, raft->config.id);
        election_reset_timer(raft);
    }
    struct raft_store *store = &raft->effects->store;
    membership_of_child(&memberships_newest(&raft->memberships)->membership, &store->membership);
    CHECK(log_terms_append(&raft->log, term, 1));
    effects_store_entries(raft, raft->log.last);
    store->flags |= RAFT_STORE_MEMBERSHIP;
    membership_change_append(raft, raft->log.last, &store->membership);
    /* As after a transfer, the others vote although they have just heard from a leader. */
    if (cut->campaigns && raft->term == term && self_may_start_election(raft)) {
        role_start_election(raft, true);
    }
}

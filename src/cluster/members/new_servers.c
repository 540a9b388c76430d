#include "cluster/members/new_servers.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/node.h"

bool new_servers_allow_snapshot(const struct kvapp_node *node, uint64_t id, uint64_t index)
{
    const struct raft_member *member = node_member(&node->core, id);
    return member == NULL || member->child == 0 ||
           index <= new_servers_limit(&node->new_servers, member->child) || MUTATION(late_snapshot);
}

bool new_servers_include_self(const struct kvapp_node *node)
{
    const struct raft_member *self = node_member(&node->core, node->config.id);
    return self != NULL && self->child != 0;
}

void new_servers_leave_parent(struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    const uint64_t parent = raft_term_at(raft, raft_last_index(raft)) >> RAFT_GENERATION_SHIFT;
    node->new_servers.generation_min = MUTATION(shared_terms) ? 0 : parent + 1;
}

bool new_servers_ignore(const struct kvapp_node *node, const struct raft_message *message)
{
    return message->term >> RAFT_GENERATION_SHIFT <
           larger(raft_term(node->core.raft) >> RAFT_GENERATION_SHIFT,
                  node->new_servers.generation_min);
}

/* A server that is catching up also adopts old memberships, in which its id may belong to another
 * server. */
bool new_servers_admit(const struct kvapp_node *node, uint64_t id, uint32_t shard)
{
    if (shard == own_shard_option(node)) {
        return true;
    }
    const struct raft_member *self = node_member(&node->core, node->config.id);
    const struct raft_member *other = node_member(&node->core, id);
    const bool is_founder = raft_membership(node->core.raft)->index == 0;
    const bool is_established =
        self != NULL && self->child == 0 && (self->incarnation == node->incarnation || is_founder);
    return !is_established || (other != NULL && other->child != 0 && other->child == shard);
}

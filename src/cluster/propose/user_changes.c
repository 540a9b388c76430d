#include "cluster/propose/user_changes.h"

#include "base/mutation.h"
#include "base/rules_lease.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "store/records/trust.h"
#include "store/records/users.h"
#include "store/slots/records.h"

static void tell_leader(struct kvapp_node *node, uint64_t index)
{
    struct send_buffer *out = shared_send_buffer(&node->shared, node->core.leader);
    if (out != NULL) {
        users_applied_encode(index, send_buffer_begin(out));
        send_buffer_end(out);
    }
}

bool user_changes_applied(struct kvapp_node *node, uint64_t index)
{
    const struct map *map = kv_map(node_kv(node));
    const uint64_t digest = users_digest(map);
    const uint64_t other_digest = kv_etcd_users_digest(map) + trust_digest(map);
    if (digest == node->user_changes->digest && other_digest == node->user_changes->other_digest) {
        return false;
    }
    node->user_changes->other_digest = other_digest;
    node->user_changes->digest = digest;
    if (node->core.role == RAFT_LEADER) {
        reads_announce_commit(node, index);
    } else {
        tell_leader(node, index);
    }
    return true;
}

int user_changes_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    const struct raft_membership *membership = newest_members(node);
    uint64_t index = 0;
    const int err = users_applied_decode(payload, &index);
    for (size_t i = 0; err == 0 && i < membership->count; i++) {
        if (membership->members[i].id == from) {
            node->user_changes->followers[i].id = from;
            node->user_changes->followers[i].absent_ms = 0;
            node->user_changes->followers[i].index = index;
        }
    }
    return err;
}

/* Notes which followers this leader does not hear. An earlier leader may have heard them, so the
 * time counts only within one term. */
static void watch_followers(struct kvapp_node *node)
{
    struct user_changes *changes = node->user_changes;
    const struct raft_membership *membership = newest_members(node);
    const uint64_t term = raft_term(node->core.raft);
    for (size_t i = 0; i < membership->count; i++) {
        const uint64_t id = membership->members[i].id;
        struct peer_view peer;
        const bool is_heard = shared_find_peer(&node->shared, id, &peer) && peer.is_connected &&
                              io_now_us(node->io) - peer.heard_us <
                                  1000 * (uint64_t)node->config.timing.election_max_ms;
        if (changes->followers[i].id != id) {
            changes->followers[i].id = id;
            changes->followers[i].index = changes->followers[i].absent_ms = 0;
        }
        if (is_heard) {
            changes->followers[i].absent_ms = 0;
        } else if (changes->followers[i].absent_ms == 0 || changes->term != term) {
            changes->followers[i].absent_ms = shared_now_ms(&node->shared);
        }
    }
    changes->term = term;
}

/* Whether the member at this place may serve clients by the rules that it has. */
static bool may_have_lease(const struct kvapp_node *node, size_t place)
{
    const uint64_t id = node->user_changes->followers[place].id;
    const uint64_t absent_ms = node->user_changes->followers[place].absent_ms;
    return id != node->config.id && !member_is_witness(node, id) &&
           (absent_ms == 0 || shared_now_ms(&node->shared) <
                                  absent_ms + rules_lease_ms(node->config.timing.heartbeat_ms));
}

void user_changes_step(struct kvapp_node *node)
{
    struct user_changes *changes = node->user_changes;
    const bool holds = !list_empty(&changes->held.all);
    if (holds || (node_leads(node) && (changes->digest != 0 || changes->other_digest != 0))) {
        watch_followers(node);
    }
    if (!holds) {
        return;
    }
    uint64_t oldest = UINT64_MAX; /* the first entry that a follower may lack */
    for (size_t i = 0; i < newest_members(node)->count; i++) {
        if (changes->followers[i].index < oldest && may_have_lease(node, i)) {
            oldest = changes->followers[i].index + 1;
        }
    }
    held_replies_release(&changes->held, oldest);
}

void user_changes_stop(struct kvapp_node *node)
{
    held_replies_release(&node->user_changes->held, UINT64_MAX);
}

static uint64_t own_digest(const struct kvapp_node *node)
{
    const struct map *map = kv_map(node_kv(node));
    return map == NULL ? node->user_changes->digest : users_digest(map);
}

bool user_changes_rejects(const struct kvapp_node *node, const struct request *request,
                          struct slice bytes)
{
    struct command command;
    if (!node->user_changes->has_initial_admin || own_digest(node) != 0 ||
        command_decode(bytes, &command) != 0 || !users_are_changed_by(&command) ||
        (command_is_call(command.operation) &&
         (command.number == INITADMIN_NUMBER || command.number == SHARD_NUMBER))) {
        return false;
    }
    request_fail(request, KV_ERR_BUSY, NULL);
    return true;
}

bool user_changes_are_known(const struct kvapp_node *node, uint64_t digest)
{
    const uint64_t own = own_digest(node);
    /* A new leader may not have applied all that its predecessor has answered. A cluster without
     * users does not wait for that. */
    const bool is_current = own == 0 || node->core.applied_term == raft_term(node->core.raft);
    return (digest == own && is_current) || MUTATION(trust_old_users);
}

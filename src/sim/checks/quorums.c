#include "sim/checks/quorums.h"

#include "cluster/founding.h"
#include "raft/membership.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/operator.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- one membership ---- */

const struct record *quorums_newest_membership(const struct reference_log *log,
                                               const struct server *server)
{
    const struct view *view = &server->view;
    if (view->membership_count > 0) {
        return view->memberships[view->membership_count - 1];
    }
    return server->founder || view->told_members ? &log->initial : NULL;
}

struct sets {
    uint32_t voters;
    uint32_t voters_old;
    uint32_t members;
};

static struct sets sets_of(const struct raft_membership *membership)
{
    struct sets sets = {0};
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        uint32_t bit = 1u << (member->id - 1);
        sets.members |= bit;
        sets.voters |= member->voter ? bit : 0;
        sets.voters_old |= member->voter_old ? bit : 0;
    }
    return sets;
}

static bool is_majority(uint32_t voters, uint32_t servers)
{
    return 2 * __builtin_popcount(voters & servers) > __builtin_popcount(voters);
}

bool quorums_has_majority(const struct raft_membership *membership, uint32_t servers)
{
    struct sets sets = sets_of(membership);
    return is_majority(sets.voters, servers) &&
           (!membership->joint || is_majority(sets.voters_old, servers));
}

bool quorums_tolerates(const struct raft_membership *membership, uint32_t broken)
{
    struct sets sets = sets_of(membership);
    int count = __builtin_popcount(sets.members & broken);
    return 2 * count < __builtin_popcount(sets.voters) &&
           (!membership->joint || 2 * count < __builtin_popcount(sets.voters_old));
}

/* ---- the cluster ---- */

uint32_t quorums_broken_disks(const struct cluster *cluster)
{
    uint32_t broken = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        broken |= server->may_be_damaged || server->wiped ? 1u << i : 0;
    }
    return broken;
}

bool quorums_is_minority(const struct cluster *cluster, uint32_t servers)
{
    const struct simulation *simulation = cluster->simulation;
    /* While a change of the members has an unknown outcome, the next membership is unknown, too. */
    bool bears = !operator_has_unknown_outcome(simulation->operators) &&
                 quorums_tolerates(simulation->reference_log->membership->membership, servers);
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        const struct record *newest = quorums_newest_membership(simulation->reference_log, server);
        bears = bears && (server->retired || server->wiped || newest == NULL ||
                          quorums_tolerates(newest->membership, servers));
    }
    return bears;
}

/* A new cluster needs every listed server until step 4 of cluster/founding.h has committed. */
static bool is_founded(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        if (node != NULL && node->core.commit_index > 0 && !node->config.is_witness &&
            raft_membership(node->core.raft)->index > 0 && !founding_is_unfinished(node)) {
            return true;
        }
    }
    return false;
}

bool quorums_may_damage(const struct cluster *cluster, const struct server *victim)
{
    const struct simulation *simulation = cluster->simulation;
    return simulation->options->beyond ||
           (simulation->reference_log->membership->index > 0 && is_founded(cluster) &&
            quorums_is_minority(cluster, quorums_broken_disks(cluster) | 1u << victim->number));
}

static bool knows(const struct reference_log *log, const struct server *server, uint64_t id)
{
    const struct record *newest = quorums_newest_membership(log, server);
    if (newest == NULL) {
        return true; /* The server knows no members, so it cannot form a quorum. */
    }
    const struct raft_member *member = raft_find_member(newest->membership, id);
    /* Compare the entry itself, not its index: an entry of a past leader may still be truncated. */
    return reference_log_has_committed(log, newest) && newest->index <= server->view.durable &&
           (member == NULL || member->incarnation != 0);
}

bool quorums_may_wipe(const struct cluster *cluster, const struct server *victim)
{
    const struct reference_log *log = cluster->simulation->reference_log;
    uint64_t id = victim->number + 1;
    uint32_t wiped = 1u << victim->number;
    bool known = true;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *other = &cluster->servers[i];
        if (other->wiped && !other->retired) {
            wiped |= 1u << i;
        } else if (other != victim && !other->retired) {
            known = known && knows(log, other, id);
        }
    }
    return known && !victim->wiped && !victim->retired &&
           raft_find_member(log->membership->membership, id) != NULL &&
           quorums_tolerates(log->initial.membership, wiped) && quorums_may_damage(cluster, victim);
}

bool quorums_is_upgraded(const struct cluster *cluster)
{
    bool upgraded = cluster->simulation->reference_log->membership->membership->level > LEVEL_FLOOR;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct view *view = &cluster->servers[i].view;
        upgraded = upgraded ||
                   (view->membership_count > 0 &&
                    view->memberships[view->membership_count - 1]->membership->level > LEVEL_FLOOR);
    }
    return upgraded;
}

const char *quorums_member_list(const struct cluster *cluster, char text[QUORUMS_LIST_SIZE])
{
    const struct raft_membership *membership =
        cluster->simulation->reference_log->membership->membership;
    size_t size = 0;
    for (size_t i = 0; i < membership->count && size < QUORUMS_LIST_SIZE; i++) {
        size += (size_t)snprintf(text + size, QUORUMS_LIST_SIZE - size, "%s%" PRIu64 "=%s",
                                 i == 0 ? "" : ",", membership->members[i].id,
                                 membership->members[i].address);
    }
    CHECK(size < QUORUMS_LIST_SIZE);
    return text;
}

#include "cluster/level.h"

#include "base/mutation.h"
#include "cluster/node.h"

#include <inttypes.h>
#include <stdio.h>

uint32_t level_of(const struct raft_membership *membership)
{
    return membership->level == 0 ? LEVEL_FIRST : membership->level;
}

const char level_floor_sentence[] =
    "this server serves no clients until it has feature level 11: if other servers run kvapp 0.8, "
    "run `kvapp client upgrade finish`; otherwise start a majority with this version";

STATIC_CHECK(LEVEL_FLOOR == 11, "level_floor_sentence names the level and its release");

bool level_is_below_floor(const struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    return node->level.used < LEVEL_FLOOR && raft != NULL && raft_membership(raft)->index > 0 &&
           level_of(newest_members(node)) < LEVEL_FLOOR;
}

/* Going from LEVEL_FIRST straight to LEVEL_REDIS_8 is how a log shows a new cluster, also to 0.8
 * (founding_note_members). It would change the Redis version, and wait for every member. */
uint32_t level_toward_floor(const struct raft_membership *membership)
{
    return level_of(membership) == LEVEL_FIRST ? LEVEL_REDIS_8 - 1 : LEVEL_FLOOR;
}

uint32_t level_of_peer(const struct kvapp_node *node, uint64_t id)
{
    struct peer_view peer;
    if (id == node->config.id) {
        return node->level.understood;
    }
    return shared_find_peer(&node->shared, id, &peer) ? peer.level : 0;
}

bool level_is_spoken_by(const struct shared *shared, uint64_t id, uint32_t level)
{
    struct peer_view peer;
    return shared_find_peer(shared, id, &peer) && peer.is_reached && peer.protocol >= level;
}

/* Returns the highest level that all members understand; 0 if one member's level is not known. */
static uint32_t level_understood(const struct kvapp_node *node,
                                 const struct raft_membership *membership)
{
    uint32_t lowest = LEVEL_NEWEST;
    for (size_t i = 0; i < membership->count; i++) {
        const uint32_t known = level_of_peer(node, membership->members[i].id);
        lowest = known < lowest ? known : lowest;
    }
    return MUTATION(raise_unasked) ? LEVEL_NEWEST : lowest;
}

uint32_t level_of_known_members(const struct kvapp_node *node)
{
    const struct raft_membership *membership = newest_members(node);
    uint32_t lowest = node->level.understood;
    for (size_t i = 0; i < membership->count; i++) {
        const uint64_t id = membership->members[i].id;
        uint32_t known = level_of_peer(node, id);
        struct peer_view peer;
        if (known == 0 && shared_find_peer(&node->shared, id, &peer) && peer.is_reached) {
            known = peer.protocol; /* It has not connected yet, but has accepted a connection. */
        }
        lowest = known != 0 && known < lowest ? known : lowest;
    }
    return lowest;
}

bool level_explain(const struct kvapp_node *node, const struct raft_member *member, uint32_t needed,
                   char *sentence, size_t sentence_size)
{
    uint32_t known = level_of_peer(node, member->id);
    if (known >= needed) {
        return false;
    }
    if (known == 0) {
        (void)snprintf(sentence, sentence_size,
                       "node %" PRIu64 " at %s has not connected since the leader started, so its "
                       "version is unknown: start it, or remove it",
                       member->id, member->address);
        return true;
    }
    (void)snprintf(sentence, sentence_size,
                   "node %" PRIu64
                   " at %s runs an older version of kvapp, which supports feature level %" PRIu32
                   ", not %" PRIu32 ": upgrade it first",
                   member->id, member->address, known, needed);
    return true;
}

int level_raise(struct kvapp_node *node, uint32_t level, char *sentence, size_t sentence_size)
{
    struct raft_membership wanted = raft_membership(node->core.raft)->membership;
    if (wanted.joint) {
        return KV_ERR_BUSY;
    }
    if (level_understood(node, &wanted) < level) {
        size_t i = 0;
        while (i < wanted.count &&
               !level_explain(node, &wanted.members[i], level, sentence, sentence_size)) {
            i++;
        }
        return KV_ERR_REFUSED;
    }
    wanted.level = level;
    return step_change_members(node, &wanted);
}

bool level_is_rising(const struct kvapp_node *node)
{
    return node->level.used != LEVEL_NEWEST && node->level.used < level_of(newest_members(node));
}

void level_step(struct kvapp_node *node)
{
    if (!node->level.stale) {
        return;
    }
    const struct raft_logged_membership *newest = raft_membership(node->core.raft);
    if (newest->index > node->core.commit_index) {
        return; /* The membership is not committed, so another leader may still replace it. */
    }
    node->level.stale = false;
    const uint32_t committed = level_of(&newest->membership);
    if (committed == node->level.used) {
        return;
    }
    CHECK(committed > node->level.used);
    node->level.used = committed;
    node->shared.more_work = true;                 /* Writes may have waited for it. */
    storage_use_sector_layout(node->core.storage); /* Only LEVEL_FIRST lacks it. */
    TRACE(&node->trace, TRACE_INFO, "the cluster is at feature level %" PRIu32, committed);
}

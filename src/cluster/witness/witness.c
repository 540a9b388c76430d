#include "cluster/witness/witness.h"

#include "base/mutation.h"
#include "base/number.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/quarantine/quarantine.h"

#include <inttypes.h>
#include <stdio.h>

void witness_log_start(struct kvapp_node *node)
{
    TRACE(&node->trace, TRACE_INFO,
          "running as a witness at %s: this server votes and stores the log, but serves no clients",
          node->config.address);
}

/* It tries the data members in turn, since one may be unable to campaign. A held member first gets
 * the snapshot that it needs. */
void witness_hand_over_step(struct kvapp_node *node)
{
    if (!leadership_may_pass(node)) {
        return;
    }
    const struct raft *raft = node->core.raft;
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count && !MUTATION(witness_keeps_leading); i++) {
        const size_t at = (node->witness->next_position + i) % membership->count;
        const struct raft_member *member = &membership->members[at];
        if (leadership_could_pass_to(node, member) &&
            !quarantine_has_snapshot_for(node, member->id) &&
            raft_match_index(raft, member->id) == raft_last_index(raft)) {
            node->witness->next_position = at + 1;
            (void)leadership_pass_to(node, member->id);
            return;
        }
    }
}

uint64_t node_state_size(const struct kvapp_node *node)
{
    return node->config.is_witness ? node->witness->copies.leader.state_size
                                   : kv_memory(node_kv(node));
}

/* ---- the role ---- */

/*
 * Decides at startup whether a server is a witness. Usually the option says so, and an operator
 * converts a member by changing it. There are two exceptions:
 *
 *   - A former witness that cannot hold the data stays one. As a data voter it would make a cache
 *     evict its keys, and a store refuse writes. The sizes that it last heard are in FACTS.
 *   - The only member of a cluster is a data member, as after `kvapp recover`.
 *
 * The server chooses its role, not the leader, because released versions convert a member by its
 * option, even without a leader.
 */

enum {
    /* A smaller server is only meant as a data member if the others are as small. */
    DATA_MEMBER_CAPACITY_MIN = 96 * 1024 * 1024,
    CHANGE_PARTS = 8, /* A size is saved again when it has changed by this part, */
    CHANGE_MIN = 1024 * 1024,
    SAVE_MS = 1000, /* but not more often than this. */
    SENTENCE_SIZE = 512,
};

static bool has_changed(uint64_t saved, uint64_t size)
{
    return larger(saved, size) - least(saved, size) > larger(saved / CHANGE_PARTS, CHANGE_MIN);
}

void role_note_sizes(struct kvapp_node *node, const struct copy_response *response)
{
    const struct own_facts *facts = node->facts;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const uint64_t size = response->state_size + response->index_size;
    const uint64_t max = least(response->state_max, UINT64_MAX / 2) + response->index_size;
    if (now_ms >= node->witness->role.save_ms &&
        (facts->state_max == 0 || has_changed(facts->state_size, size) ||
         has_changed(facts->state_max, max))) {
        node->witness->role.save_ms = now_ms + SAVE_MS;
        own_facts_set_sizes(node->facts, size, larger(max, 1));
    }
}

static bool is_too_small(const struct own_facts *facts, uint64_t capacity)
{
    return memory_is_too_small(capacity, facts->state_size, 0, facts->state_max) ||
           (capacity < DATA_MEMBER_CAPACITY_MIN && capacity < facts->state_max / 2);
}

void role_choose(struct kvapp_node *node, bool is_alone)
{
    struct witness_role *role = &node->witness->role;
    char sentence[SENTENCE_SIZE];
    if (is_alone && node->config.is_witness) {
        node->config.is_witness = false;
        TRACE(&node->trace, TRACE_WARN,
              "this server is the only member, so it ignores --witness and loads the data; once "
              "the cluster has other members, a restart makes it a witness again");
    } else if (!is_alone && !node->config.is_witness && node->facts->state_max != 0) {
        role->capacity = memory_capacity_at_start(node);
        role->lacks_memory = node->config.is_witness = is_too_small(node->facts, role->capacity);
    }
    if (role_explain(node, sentence, sizeof sentence)) {
        TRACE(&node->trace, TRACE_WARN, "%s", sentence);
    }
    if (!node->config.is_witness) {
        own_facts_set_sizes(node->facts, 0, 0);
    }
}

bool role_explain(const struct kvapp_node *node, char *text, size_t size)
{
    char capacity[SIZE_TEXT];
    char needed[SIZE_TEXT];
    if (!node->witness->role.lacks_memory) {
        return false;
    }
    (void)snprintf(text, size,
                   "node %" PRIu64
                   " was started without --witness, but stays a witness: it has memory for only %s "
                   "of data, far less than the data members, and the cluster holds %s. Set the "
                   "option again, or restart it with more memory to convert it",
                   node->config.id, number_describe_size(node->witness->role.capacity, capacity),
                   number_describe_size(node->facts->state_size, needed));
    return true;
}

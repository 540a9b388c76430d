/*
 * Reasons for the design that founding.h describes:
 *
 * If the reported Redis version followed the feature level, an upgrade would change a cluster's
 * replies. A flag in the membership would be invisible to tools that replay only commands.
 */
#include "cluster/founding.h"

#include "base/mutation.h"
#include "cluster/node.h"
#include "store/commands/call.h"

/* ---- permission ---- */

bool founding_may_prepare(const struct kvapp_node *node)
{
    return !node->config.founds_manually || node->founding->is_asked || MUTATION(found_unasked);
}

bool founding_is_prepared(const struct kvapp_node *node)
{
    return founding_lacks_members(node) && raft_last_index(node->core.raft) == 0;
}

bool founding_abstains(const struct kvapp_node *node)
{
    return node->config.founds_manually && founding_is_prepared(node) &&
           node->founding->permitted_id != node->cluster_id && !MUTATION(found_unasked) &&
           !MUTATION(reuse_ticket);
}

/* A candidate with entries needs no permission. It knows this server's incarnation, and so refuses
 * its vote after a loss of data, unless an operator has forced a new server into the voters. */
bool founding_ignores(const struct kvapp_node *node, const struct raft_message *message)
{
    return message->type == RAFT_VOTE_REQUEST && message->vote_request.last_index == 0 &&
           raft_last_index(node->core.raft) == 0 && !raft_is_repairing(node->core.raft) &&
           (!founding_is_prepared(node) || founding_abstains(node));
}

/* ---- the first entries ---- */

bool founding_lacks_members(const struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    return raft != NULL && raft_membership(raft)->index == 0 &&
           raft_membership(raft)->membership.count > 0 && !raft_is_repairing(raft);
}

static bool lacks_setting(const struct kvapp_node *node)
{
    return node->founding->is_logged && !node->founding->is_skipped && !node->config.is_witness &&
           !kv_setting(node_kv(node), SETTING_REDIS_COMPATIBILITY)->is_stored;
}

bool founding_is_unfinished(const struct kvapp_node *node)
{
    return founding_lacks_members(node) || lacks_setting(node);
}

uint64_t founding_awaited_voter(const struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    if (node->core.role != RAFT_LEADER || !lacks_setting(node) || MUTATION(serve_unrecorded)) {
        return 0;
    }
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if (member->voter && member->id != node->config.id &&
            (member->incarnation == 0 ||
             raft_match_index(raft, member->id) < raft_membership(raft)->index)) {
            return member->id;
        }
    }
    return 0;
}

static bool awaits_member(const struct raft_membership *membership)
{
    bool awaits = false;
    for (size_t i = 0; i < membership->count; i++) {
        awaits |= membership->members[i].incarnation == 0;
    }
    return awaits;
}

/* An upgraded cluster has recorded its members at an older level, or has passed through one on its
 * way to the floor (level_toward_floor). A restored one starts with a snapshot. */
void founding_note_members(struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    uint64_t before = raft_base_index(raft);
    uint64_t raised = raft_membership(raft)->index;
    node->founding->is_logged = false;
    if (before > 0 || level_of(newest_members(node)) < LEVEL_REDIS_8 ||
        level_of(raft_membership_at(raft, before)) != LEVEL_FIRST) {
        return;
    }
    while (before + 1 < raised) {
        const uint64_t middle = before + (raised - before) / 2;
        if (level_of(raft_membership_at(raft, middle)) == LEVEL_FIRST) {
            before = middle;
        } else {
            raised = middle;
        }
    }
    node->founding->is_logged = awaits_member(raft_membership_at(raft, before)) &&
                                level_of(raft_membership_at(raft, raised)) >= LEVEL_REDIS_8;
    node->founding->level_term = raft_term_at(raft, raised);
}

bool founding_is_due(const struct kvapp_node *node)
{
    return founding_is_unfinished(node) &&
           node->founding->staged_term != raft_term(node->core.raft);
}

bool founding_take_command(struct kvapp_node *node, struct buf *ret_command)
{
    const struct raft *raft = node->core.raft;
    const uint64_t term = raft_term(raft);
    const uint64_t applied = kv_applied_index(node_kv(node));
    if (founding_lacks_members(node) || founding_awaited_voter(node) != 0 ||
        (node->founding->level_term != term &&
         (applied < raft_base_index(raft) || raft_term_at(raft, applied) != term))) {
        return false;
    }
    const struct command_row *row = command_row_named(slice_of_string("kv.config"));
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string(setting_name(SETTING_REDIS_COMPATIBILITY)));
    buf_put_sized(&arguments,
                  slice_of_string(setting_compatibility_text(founding_is_redis_8(node))));
    struct command command = command_call(row, 0, buf_slice(&arguments));
    command.number = call_number(row, reader_of(command.arguments), 0);
    command_encode(&command, ret_command);
    buf_done(&arguments);
    node->founding->staged_term = term;
    return true;
}

/* ---- the Redis version ---- */

void founding_keep_version(struct kvapp_node *node)
{
    node->founding->was_redis_8 = founding_is_redis_8(node);
}

bool founding_is_redis_8(const struct kvapp_node *node)
{
    if (node_kv(node) == NULL || node->shared.has_dropped_state) {
        return node->founding->was_redis_8;
    }
    const struct setting *setting = kv_setting(node_kv(node), SETTING_REDIS_COMPATIBILITY);
    if (setting->is_stored) {
        return setting->number == COMPATIBLE_WITH_8_4;
    }
    return !node->founding->prefers_redis_7 &&
           (node->founding->is_logged || founding_lacks_members(node));
}

/*
 * Reasons for the design that founding.h describes:
 *
 * If the reported Redis version followed the feature level, an upgrade would change a cluster's
 * replies. A flag in the membership would be invisible to tools that replay only commands.
 */
#include "node/founding.h"

#include "node/node.h"
#include "state/commands/call.h"

static bool awaits_member(const struct raft_membership *membership)
{
    bool awaits = false;
    for (size_t i = 0; i < membership->count; i++) {
        awaits |= membership->members[i].incarnation == 0;
    }
    return awaits;
}

void founding_note_members(struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    uint64_t before = raft_base_index(raft);
    uint64_t raised = raft_membership(raft)->index;
    node->founding.is_logged = false;
    /* A restored cluster also awaits its members, but it starts with a snapshot. */
    if ((before > 0 && !node->level.founding && !node->options.has_shard) ||
        level_of(newest_members(node)) < LEVEL_REDIS_8 ||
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
    node->founding.is_logged = awaits_member(raft_membership_at(raft, before)) &&
                               level_of(raft_membership_at(raft, raised)) >= LEVEL_REDIS_8;
    node->founding.level_term = raft_term_at(raft, raised);
}

/* Whether the cluster is about to take the first step, as far as this server knows. */
static bool expects_level(const struct kvapp_node *node)
{
    if (node->core.raft == NULL || level_awaited_founder(node) == NULL) {
        return false;
    }
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        const uint32_t known = level_of_peer(node, membership->members[i].id);
        if (known != 0 && known < LEVEL_REDIS_8) {
            return false;
        }
    }
    return true;
}

void founding_keep_version(struct kvapp_node *node)
{
    node->founding.was_redis_8 = founding_is_redis_8(node);
}

bool founding_is_redis_8(const struct kvapp_node *node)
{
    if (node_kv(node) == NULL || node->shared.has_dropped_state) {
        return node->founding.was_redis_8;
    }
    const struct setting *setting = kv_setting(node_kv(node), SETTING_REDIS_COMPATIBILITY);
    if (setting->is_stored) {
        return setting->number == COMPATIBLE_WITH_8_4;
    }
    return !node->founding.prefers_redis_7 && (node->founding.is_logged || expects_level(node));
}

bool founding_is_due(const struct kvapp_node *node)
{
    return node->founding.is_logged && !node->founding.is_skipped &&
           !kv_setting(node_kv(node), SETTING_REDIS_COMPATIBILITY)->is_stored &&
           node->founding.staged_term != raft_term(node->core.raft);
}

bool founding_take_command(struct kvapp_node *node, struct buf *ret_command)
{
    const struct raft *raft = node->core.raft;
    const uint64_t term = raft_term(raft);
    const uint64_t applied = kv_applied_index(node_kv(node));
    if (node->founding.level_term != term &&
        (applied < raft_base_index(raft) || raft_term_at(raft, applied) != term)) {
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
    node->founding.staged_term = term;
    return true;
}

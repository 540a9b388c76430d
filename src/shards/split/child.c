/* A new server's part: it reports its progress to the parent's leader, and starts the child. */
#include "shards/split/driver.h"

#include "base/amounts.h"
#include "cluster/disk/small_disk.h"
#include "cluster/feature.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"

#include <inttypes.h>

/* Returns the last entry from which this server could serve immediately. */
static uint64_t progress(struct kvapp_node *node)
{
    if (split_awaits_idle_disk(node) || catch_up_awaits_snapshot(node) ||
        storage_snapshot_is_missing(node->core.storage) || raft_is_repairing(node->core.raft)) {
        return 0;
    }
    if (!node->config.is_witness &&
        (node->shared.has_dropped_state || snapshot_is_loading(node->load) ||
         features_are_rebuilding(node, node->config.id))) {
        return 0;
    }
    return node_progress(node);
}

static void report(struct kvapp_node *node)
{
    struct split *split = split_of(node);
    const uint64_t index = progress(node);
    const uint64_t capacity = node->config.is_witness ? UINT64_MAX : memory_capacity(&node->memory);
    const enum split_notice_kind kind =
        raft_is_repairing(node->core.raft) ? SPLIT_REPAIRING : SPLIT_PROGRESS;
    split->disk_capacity = larger(split->disk_capacity, small_disk_read_capacity(node));
    split_send(node, split->prober,
               (struct split_notice){kind, index, capacity, split->disk_capacity});
    split->prober = index >= split->probed_index ? 0 : split->prober;
}

void split_child_take_probe(struct kvapp_node *node, uint64_t from, uint64_t index)
{
    split_of(node)->prober = from;
    split_of(node)->probed_index = index;
    report(node);
}

void split_child_step(struct kvapp_node *node)
{
    if (progress(node) >= split_of(node)->probed_index) {
        report(node);
    }
}

static bool is_first_data_member(const struct kvapp_node *node)
{
    const struct raft_membership *membership = logged_members(node);
    for (size_t i = 0; i < membership->count; i++) {
        if (membership->members[i].child != 0 && !membership->members[i].witness) {
            return membership->members[i].id == node->config.id;
        }
    }
    return false;
}

void split_child_take_release(struct kvapp_node *node, const struct split_notice *notice)
{
    if (!new_servers_include_self(node)) {
        return;
    }
    new_servers_leave_parent(node);
    const struct raft_cut cut = {notice->index, notice->value, is_first_data_member(node)};
    if (inputs_cut(node, cut)) {
        TRACE(&node->trace, TRACE_INFO,
              "the split is committed: this server continues in shard %" PRIu32
              " after entry %" PRIu64,
              own_shard_option(node), notice->index);
    }
}

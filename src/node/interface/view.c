#include "node/interface/view.h"

#include "node/health.h"
#include "node/node.h"

struct group_view view_of(const struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    struct group_view view = {
        .has_keys = node->machine.kv != NULL && !node->load.has_dropped_state,
        .cluster_id = node->cluster_id,
        .leader_changes = node->core.leader_change_count,
        .leaderless_ms = node->core.leaderless_ms,
        .uptime_ms = (io_now_us(node->io) - node->started_us) / 1000,
        .is_held = quarantine_is_held(&node->quarantine),
        .drops_entries = node->disk_full.has_ignored_entries,
        .holds_replies = !list_empty(&node->waits.queue.held.all),
        .receives_snapshot = node->shared.callbacks->is_receiving_snapshot(node),
    };
    if (raft != NULL) {
        view.is_recovered = true;
        view.role = raft_role_name(raft_role(raft));
        view.term = raft_term(raft);
        view.commit_index = node->core.commit_index;
        view.applied_index = kvapp_node_applied_index(node);
        view.last_index = raft_last_index(raft);
        view.members_index = raft_membership(raft)->index;
        view.follows_log = !view.drops_entries && !view.receives_snapshot && !view.is_held &&
                           node->load.kv == NULL && !state_machine_lacks_memory(&node->machine);
    }
    return view;
}

enum node_state view_state(const struct kvapp_node *node)
{
    return node->shared.state;
}

bool view_is_leader(const struct kvapp_node *node)
{
    return core_role(&node->core) == RAFT_LEADER;
}

uint64_t view_leader(const struct kvapp_node *node)
{
    return node->core.leader;
}

bool view_is_new_cluster(const struct kvapp_node *node)
{
    return node->level.founding;
}

uint32_t view_level(const struct kvapp_node *node)
{
    return node->level.used;
}

uint64_t view_time_ms(struct kvapp_node *node)
{
    return cluster_clock_now_ms(&node->clock);
}

bool view_is_full(struct kvapp_node *node)
{
    return disk_full_is_reached(&node->disk_full);
}

uint64_t view_expiry_us(const struct kvapp_node *node)
{
    return disk_full_expiry_us(&node->disk_full);
}

uint64_t view_leader_deadline_ms(const struct kvapp_node *node, uint64_t asked_ms)
{
    return leader_deadline_ms(&node->core, asked_ms);
}

/* ---- the keys ---- */

const struct kv *view_keys(const struct kvapp_node *node)
{
    return node->machine.kv;
}

const struct map *view_map(const struct kvapp_node *node)
{
    return node->machine.kv == NULL || node->load.has_dropped_state ? NULL
                                                                    : kv_map(node->machine.kv);
}

void view_query(struct kvapp_node *node, const struct command *read, struct reply *ret_reply)
{
    kv_query(node->machine.kv, read, REPLY_SIZE_MAX, ret_reply);
}

struct freshness view_freshness(const struct kvapp_node *node)
{
    const bool is_replayed = replay_is_done(&node->replay);
    return (struct freshness){is_replayed, replay_is_awaited(&node->replay), node->reads.fresh_ms};
}

bool view_has_suspects(const struct kvapp_node *node)
{
    return quarantine_has_suspects(&node->quarantine);
}

bool view_is_suspect(struct kvapp_node *node, const struct raw_request *words)
{
    return quarantine_refuses_words(&node->quarantine, words);
}

/* ---- members ---- */

const struct raft_membership *view_members(const struct kvapp_node *node)
{
    return node->core.raft == NULL ? NULL : &raft_membership(node->core.raft)->membership;
}

const struct raft_membership *view_committed_members(const struct kvapp_node *node)
{
    const struct core *core = &node->core;
    return core->raft == NULL ? NULL : raft_membership_at(core->raft, core->commit_index);
}

const struct raft_member *view_member(const struct kvapp_node *node, uint64_t id)
{
    return node->core.raft == NULL || id == 0 ? NULL : node_member(&node->core, id);
}

uint32_t view_level_of(const struct kvapp_node *node, uint64_t id)
{
    return id == node->config.id ? node->level.understood : level_of_peer(&node->level, id);
}

bool view_speaks(const struct kvapp_node *node, uint64_t id, uint32_t level)
{
    return level_is_spoken_by(&node->shared, id, level);
}

struct member_view view_of_member(const struct kvapp_node *node, uint64_t id)
{
    struct member_view member = {
        .takes_part = health_takes_part(&node->shared, id),
        .is_reachable = peer_is_reachable(&node->core, id),
        .match_index = raft_match_index(node->core.raft, id),
    };
    (void)shared_find_peer(&node->shared, id, &member.peer);
    return member;
}

/* ---- statistics ---- */

struct view_stats view_stats(const struct kvapp_node *node)
{
    struct view_stats stats = {
        .has_log = node->core.storage != NULL,
        .keys = node->apply.keys,
        .write_phases = &node->write_phases,
        .snapshot_ms = node->snapshot.taken_ms,
        .snapshots_taken = node->snapshot.taken_count,
        .snapshots_sent = node->snapshot.sent_count,
        .snapshots_received = node->snapshot.received_count,
        .elections = node->core.raft == NULL ? 0 : raft_election_count(node->core.raft),
        .led_since_ms = node->membership.led_since_ms,
        .reads_out_of_memory = node->reads.starved.refused,
        .is_taking_snapshot = node->snapshot.state != SNAPSHOT_IDLE,
        .has_snapshot_failed = node->snapshot.has_failed,
        .is_disk_full = node->disk_full.is_full,
    };
    if (node->core.storage != NULL) {
        storage_stats(node->core.storage, &stats.log);
        stats.snapshot_index = storage_snapshot_newest(node->core.storage);
    }
    return stats;
}

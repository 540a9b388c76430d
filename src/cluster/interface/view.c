#include "cluster/interface/view.h"

#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/founding.h"
#include "cluster/health/health.h"
#include "cluster/known_members.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/waits/waits.h"
#include "cluster/writes/commit_stall.h"
#include "cluster/writes/write_phases.h"
#include "store/commands/command_table.h"

struct group_view view_of(const struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    struct group_view view = {
        .state = node->shared.state,
        .role_code = (uint8_t)core_role(&node->core),
        .has_keys =
            node_kv(node) != NULL && !node->shared.has_dropped_state && !node->config.is_witness,
        .is_witness = node->config.is_witness,
        .has_stalled = commit_stall_refuses(node),
        .cluster_id = node->cluster_id,
        .leader_changes = node->core.leader_change_count,
        .leaderless_ms = node->core.leaderless_ms,
        .uptime_ms = (io_now_us(node->io) - node->started_us) / 1000,
        .is_held = quarantine_is_held(node->quarantine),
        .drops_entries = disk_full_drops_entries(node->disk_full),
        .holds_replies = waits_hold_replies(node->waits),
        .receives_snapshot = node->shared.callbacks->is_receiving_snapshot(node),
    };
    if (raft != NULL) {
        view.is_recovered = true;
        view.role = raft_role_name(raft_role(raft));
        view.term = raft_term(raft);
        view.leading_witness = node->core.leader == 0 ? raft_leader(raft) : 0;
        view.commit_index = node->core.commit_index;
        view.applied_index = kvapp_node_applied_index(node);
        view.last_index = raft_last_index(raft);
        view.members_index = raft_membership(raft)->index;
        view.follows_log = !view.drops_entries && !view.receives_snapshot && !view.is_held &&
                           !snapshot_is_loading(node->load) &&
                           !state_machine_lacks_memory(&node->machine);
    }
    return view;
}

bool view_is_serving(const struct kvapp_node *node)
{
    return node->shared.state == NODE_SERVING;
}

bool view_is_leader(const struct kvapp_node *node)
{
    return node_leads(node);
}

uint64_t view_term(const struct kvapp_node *node)
{
    return raft_term(node->core.raft);
}

uint64_t view_leader(const struct kvapp_node *node)
{
    return node->core.leader;
}

const char *view_outage(const struct kvapp_node *node)
{
    if (level_is_below_floor(node)) {
        return level_floor_sentence;
    }
    return dispute_is_open(node) ? dispute_sentence : NULL;
}

const char *view_waiting(const struct kvapp_node *node)
{
    const bool is_waiting =
        node->shared.state == NODE_STARTING && node->founding->waiting[0] != '\0';
    return is_waiting ? node->founding->waiting : NULL;
}

uint32_t view_level(const struct kvapp_node *node)
{
    return node->level.used > LEVEL_FLOOR ? node->level.used : LEVEL_FLOOR;
}

bool view_is_redis_8(const struct kvapp_node *node)
{
    return founding_is_redis_8(node);
}

const char *view_redis_version(const struct kvapp_node *node)
{
    const char *chosen = node->config.redis_version;
    return chosen[0] != '\0' ? chosen : redis_version_text(founding_is_redis_8(node));
}

const char *view_setting(const struct kvapp_node *node, enum setting_id id)
{
    return id == SETTING_REDIS_COMPATIBILITY ? setting_compatibility_text(founding_is_redis_8(node))
                                             : kv_setting(node_kv(node), id)->text;
}

uint64_t view_time_ms(struct kvapp_node *node)
{
    return cluster_clock_now_ms(node);
}

uint64_t view_leader_deadline_ms(const struct kvapp_node *node, uint64_t asked_ms)
{
    return leader_deadline_ms(node, asked_ms);
}

/* ---- the keys ---- */

const struct kv *view_keys(const struct kvapp_node *node)
{
    return node_kv(node);
}

const struct map *view_map(const struct kvapp_node *node)
{
    return node_kv(node) == NULL || node->shared.has_dropped_state ? NULL : kv_map(node_kv(node));
}

const struct map *view_lease_map(const struct kvapp_node *node)
{
    const bool is_readable = node_kv(node) != NULL && !node->shared.has_dropped_state &&
                             !state_machine_lacks_memory(&node->machine);
    return is_readable ? kv_map_unchecked(node_kv(node)) : NULL;
}

bool view_logged_entry(const struct kvapp_node *node, uint64_t index,
                       struct logged_entry *ret_entry)
{
    struct slice encoded;
    if (index <= raft_base_index(node->core.raft) ||
        storage_get(node->core.storage, index, &encoded) != 0) {
        return false;
    }
    const struct slice payload =
        slice_of(encoded.data + ENTRY_HEADER_SIZE, entry_size_at(encoded.data) - ENTRY_HEADER_SIZE);
    *ret_entry = (struct logged_entry){
        .time_ms = get_u64(encoded.data + ENTRY_TIME_OFFSET),
        .command = entry_command((enum entry_kind)encoded.data[ENTRY_KIND_OFFSET], payload)};
    return true;
}

void view_query(struct kvapp_node *node, const struct command *read, struct reply *ret_reply)
{
    kv_query(node_kv(node), read, REPLY_SIZE_MAX, ret_reply);
}

struct freshness view_freshness(const struct kvapp_node *node)
{
    const bool is_replayed = replay_is_done(node->replay);
    return (struct freshness){.is_replayed = is_replayed,
                              .delays_status = !is_replayed && replay_delays_status(node),
                              .fresh_ms = node->shared.fresh_ms};
}

struct lag view_lag(const struct kvapp_node *node)
{
    return (struct lag){
        .is_replay_awaited = replay_is_awaited(node),
        .is_caught_up = node_is_caught_up(node) && !reads_need_leader(node),
        .late_since_ms = reads_late_since_ms(node),
    };
}

bool view_has_suspects(const struct kvapp_node *node)
{
    return quarantine_has_suspects(node->quarantine);
}

const char *view_refusal(struct kvapp_node *node, const struct raw_request *words)
{
    return quarantine_refuses_words(node->quarantine, words) ? quarantine_refusal_sentence : NULL;
}

/* ---- members ---- */

struct member_view view_of_member(const struct kvapp_node *node, uint64_t id)
{
    struct member_view view = {.id = id, .is_reachable = peer_is_reachable(node, id)};
    (void)shared_find_peer(&node->shared, id, &view.peer);
    view.takes_part = view.peer.is_reached && view.peer.is_connected;
    view.level = id == node->config.id ? node->level.understood : view.peer.level;
    view.is_witness = member_is_witness(node, id);
    if (node->core.raft == NULL || id == 0) {
        return view;
    }
    view.match_index = raft_match_index(node->core.raft, id);
    const struct raft_member *member = node_member(&node->core, id);
    if (member != NULL) {
        view.address = member->address;
        view.has_started = member->incarnation != 0;
        view.is_voter = member->voter;
        view.is_learner = member->keep_learner;
    }
    return view;
}

const char *view_leader_address(const struct kvapp_node *node)
{
    const struct member_view leader = view_of_member(node, node->core.leader);
    const bool is_far_behind = leader.address == NULL || catch_up_awaits_snapshot(node) ||
                               node->shared.callbacks->is_receiving_snapshot(node);
    return is_far_behind && leader.peer.is_reached ? leader.peer.address : leader.address;
}

struct members view_new_servers(const struct kvapp_node *node)
{
    struct members servers = {0};
    for (size_t i = 0; node->core.hides_new_servers && i < logged_members(node)->count; i++) {
        const struct raft_member *member = &logged_members(node)->members[i];
        if (member->child != 0) {
            servers.at[servers.count++] = view_of_member(node, member->id);
        }
    }
    return servers;
}

struct members view_members(const struct kvapp_node *node)
{
    const struct core *core = &node->core;
    struct members members = {0};
    if (core->raft == NULL) {
        return members;
    }
    const struct raft_membership *newest = newest_members(node);
    for (size_t i = 0; i < newest->count; i++) {
        members.at[members.count++] = view_of_member(node, newest->members[i].id);
        members.voter_count += newest->members[i].voter;
    }
    const struct raft_membership *committed = raft_membership_at(core->raft, core->commit_index);
    for (size_t i = 0; i < committed->count; i++) {
        members.committed_voter_count += committed->members[i].voter;
    }
    return members;
}

bool view_is_quorum(const struct kvapp_node *node, const uint64_t *ids, size_t count)
{
    const struct raft_membership *newest = newest_members(node);
    int lead = 0; /* the voters among the servers, minus the other voters */
    int old_lead = 0;
    bool is_joint = false;
    for (size_t i = 0; i < newest->count; i++) {
        const struct raft_member *member = &newest->members[i];
        int vote = -1;
        for (size_t k = 0; k < count; k++) {
            vote = ids[k] == member->id ? 1 : vote;
        }
        lead += member->voter ? vote : 0;
        old_lead += member->voter_old ? vote : 0;
        is_joint = is_joint || member->voter_old;
    }
    return lead > 0 && (old_lead > 0 || !is_joint);
}

/* ---- space ---- */

struct space view_space(const struct kvapp_node *node)
{
    const bool leads = node_leads(node) && node->core.storage != NULL;
    return (struct space){
        .is_full = leads && disk_full_is_reached(node),
        .expiry_us = leads ? disk_full_expiry_us(node) : 0,
        .growth_left = memory_growth_left(&node->memory),
        .system_left = memory_system_left(&node->memory),
        .capacity = memory_capacity(&node->memory),
    };
}

struct memory_usage view_memory_usage(const struct kvapp_node *node)
{
    return memory_usage_now(node);
}

struct memory_view view_memory(const struct kvapp_node *node)
{
    return (struct memory_view){
        .max = memory_configured_max(&node->memory),
        .can_evict = memory_can_evict(&node->memory),
    };
}

size_t view_reply_room(struct kvapp_node *node)
{
    return memory_reply_room(&node->memory);
}

void view_note_large_request(struct kvapp_node *node)
{
    memory_note_large_request(&node->memory);
}

/* ---- statistics ---- */

struct view_stats view_stats(const struct kvapp_node *node)
{
    struct view_stats stats = {
        .has_log = node->core.storage != NULL,
        .keys = state_machine_key_counts(&node->machine),
        .blocked_callers = waits_blocked_count(node->waits),
        .elections = node->core.raft == NULL ? 0 : raft_election_count(node->core.raft),
        .led_since_ms = node->core.led_since_ms,
        .reads_out_of_memory = reads_refused_count(node->reads),
        .is_disk_full = disk_is_full(node->disk_full),
    };
    quarantine_put_stats(node->quarantine, &stats);
    snapshot_put_stats(node->snapshot, &stats);
    write_phases_put_stats(node->write_phases, &stats);
    if (node->core.storage != NULL) {
        struct storage_stats log;
        storage_stats(node->core.storage, &log);
        stats.log =
            (struct log_counts){log.writes, log.syncs, log.entries, log.bytes, log.write_durations};
        stats.disk_needed = node_kv(node) == NULL ? 0 : small_disk_needed(node);
        stats.snapshot_index = storage_snapshot_newest(node->core.storage);
    }
    return stats;
}

#include "cluster/snapshots/catch_up.h"

#include "base/number.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/snapshots/snapshots.h"
#include "io/share.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    SENTENCE_SIZE = 400,
    RENEW_MS = 10 * 1000, /* Each request costs the leader a snapshot. */
    REQUEST_MS = 1000,
    ABSENCE_MS = 3 * REQUEST_MS, /* The leader may disregard a server that lags by more. */
    PATIENCE_MS = 30 * 1000,
};

static bool is_learner(const struct kvapp_node *node)
{
    const struct raft_member *self = node_member(&node->core, node->config.id);
    return self == NULL || !self->voter;
}

static uint64_t data_size(const struct copy_response *leader)
{
    return leader->state_size + leader->index_size;
}

static bool exceeds_memory(const struct kvapp_node *node, uint64_t size)
{
    const struct copy_response *leader = &node->catch_up->leader;
    return leader->is_learner && memory_is_too_small(memory_capacity(&node->memory), size,
                                                     leader->index_size, leader->state_max);
}

/* Whether this server is smaller than the voters only because it shares its machine. Their limit
 * can dip for a moment, and a cache that has shrunk for this server would then stay that small. */
static bool limits_cache(const struct kvapp_node *node)
{
    const struct copy_response *leader = &node->catch_up->leader;
    const uint64_t others = io_memory_of_others(node->io, memory_share_of_machine(&node->memory));
    return others != 0 && leader->is_cache &&
           memory_is_like_voters(memory_capacity(&node->memory) + others, leader->index_size,
                                 larger(leader->state_max, leader->peak_size));
}

/* ---- a server that keeps taking entries ---- */

static bool has_shrunk(const struct kvapp_node *node)
{
    return memory_would_be_relieved(&node->memory, data_size(&node->catch_up->leader));
}

static bool has_large_peak(const struct kvapp_node *node)
{
    const struct copy_response *leader = &node->catch_up->leader;
    return leader->peak_size + leader->index_size > memory_state_ceiling(&node->memory);
}

/* Without a leader that responds, only the log can bring this server up to date. */
static bool may_wait(const struct kvapp_node *node)
{
    const uint64_t since_ms = larger(node->catch_up->heard_ms, node->serving_us / 1000);
    return node->core.role != RAFT_LEADER && shared_now_ms(&node->shared) < since_ms + PATIENCE_MS;
}

static bool is_returning(const struct kvapp_node *node)
{
    return kv_applied_index(node_kv(node)) < node->catch_up->missed_index;
}

/* The leader forgets a peak after two snapshots, so a state that has shrunk counts as one, too. */
bool catch_up_stops_before(struct kvapp_node *node, uint64_t time_ms)
{
    const bool was_missed = is_returning(node) || time_ms + ABSENCE_MS < cluster_clock_now_ms(node);
    const bool is_risky = !node->catch_up->leader.has_limits ||
                          (was_missed && (has_large_peak(node) || has_shrunk(node)));
    const bool stops = is_risky && may_wait(node);
    node->catch_up->stopped_index = stops ? kv_applied_index(node_kv(node)) + 1 : 0;
    return stops;
}

static bool has_stopped(const struct kvapp_node *node)
{
    return node->catch_up->stopped_index > kv_applied_index(node_kv(node)) &&
           !kv_is_suspended(node_kv(node)) && !node->shared.has_dropped_state;
}

bool catch_up_forbids_leading(const struct kvapp_node *node)
{
    return node->catch_up->leader.has_limits && may_wait(node) &&
           (has_stopped(node) || (is_returning(node) && has_large_peak(node)));
}

static bool is_stuck(const struct kvapp_node *node)
{
    return node->catch_up->leader.has_limits &&
           (has_stopped(node) || snapshot_load_has_waited(node->load));
}

/* Compacting the log up to the new snapshot makes apply.c load it. */
static void replace_state(struct kvapp_node *node)
{
    struct catch_up *catch_up = node->catch_up;
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    if (node->core.role == RAFT_LEADER ||
        kv_applied_index(node_kv(node)) >= catch_up->replacement_index) {
        catch_up->replacement_index = 0;
    } else if (newest >= catch_up->replacement_index && newest <= node->core.commit_index &&
               newest <= raft_durable_index(node->core.raft)) {
        catch_up->replacement_index = 0;
        compaction_force(node, newest);
    }
}

/* ---- requests ---- */

bool catch_up_explain(const struct kvapp_node *node, char *text, size_t size)
{
    const struct catch_up *catch_up = node->catch_up;
    char capacity[SIZE_TEXT];
    char needed[SIZE_TEXT];
    if (catch_up->replacement_index != 0) {
        (void)snprintf(text, size,
                       "node %" PRIu64
                       " had too little memory for the data that it has missed, and "
                       "is getting a snapshot now that the data fits",
                       node->config.id);
        return true;
    }
    if (!catch_up->is_too_small && !is_stuck(node)) {
        return false;
    }
    (void)snprintf(text, size,
                   "node %" PRIu64
                   " has memory for only %s of data, but the cluster holds %s%s, so "
                   "it %sfalls behind: %s; it then catches up automatically",
                   node->config.id, number_describe_size(memory_capacity(&node->memory), capacity),
                   number_describe_size(data_size(&catch_up->leader), needed),
                   catch_up->leader.index_size == 0 ? "" : " with its indexes",
                   catch_up->leader.is_learner ? "stays a learner and " : "",
                   catch_up->leader.is_cache && (limits_cache(node) || !catch_up->leader.is_learner)
                       ? "the cache evicts keys for it"
                       : "add memory, delete keys, or make it a witness");
    return true;
}

static void judge_memory(struct kvapp_node *node, bool is_first)
{
    struct catch_up *catch_up = node->catch_up;
    char sentence[SENTENCE_SIZE];
    catch_up->is_too_small = exceeds_memory(node, catch_up->leader.state_size);
    catch_up->skips_log = catch_up->leader.is_learner &&
                          (catch_up->skips_log || catch_up->is_too_small ||
                           (is_first && exceeds_memory(node, catch_up->leader.peak_size)));
    const bool has_problem = catch_up_explain(node, sentence, sizeof sentence);
    if (has_problem && !catch_up->has_warned) {
        TRACE(&node->trace, TRACE_WARN, "%s", sentence);
    }
    catch_up->has_warned = has_problem;
}

/* Whether this server needs a newer snapshot than it has asked for, and that would fit. */
static bool needs_new_snapshot(const struct kvapp_node *node)
{
    const struct catch_up *catch_up = node->catch_up;
    const struct discard *discard = &node->snapshot->discard;
    if (discard->needed != 0) {
        return !catch_up->is_too_small && catch_up->leader.snapshot_size <= discard->room &&
               discard->committed > raft_last_index(node->core.raft) &&
               shared_now_ms(&node->shared) >= catch_up->wanted_ms;
    }
    return catch_up->skips_log && !catch_up->is_too_small && catch_up->wanted_index == 0;
}

/* Returns an entry that no snapshot of the leader covers, unless it has the present state. */
static uint64_t ask_for_snapshot(struct kvapp_node *node)
{
    node->catch_up->wanted_ms = shared_now_ms(&node->shared) + RENEW_MS;
    node->catch_up->request_ms = 0;
    TRACE(&node->trace, TRACE_INFO, "the data fits again: asking the leader for a snapshot");
    return larger(node->snapshot->discard.committed, raft_last_index(node->core.raft) + 1);
}

void catch_up_hear(struct kvapp_node *node, const struct copy_response *response)
{
    struct catch_up *catch_up = node->catch_up;
    const bool is_first = !catch_up->leader.has_limits;
    catch_up->leader = *response;
    if (is_first || shared_now_ms(&node->shared) > catch_up->heard_ms + ABSENCE_MS) {
        catch_up->missed_index = node->snapshot->discard.committed;
    }
    catch_up->heard_ms = shared_now_ms(&node->shared);
    own_facts_set_share_size(node->facts, response->share_size);
    judge_memory(node, is_first);
    if (catch_up->is_too_small) {
        catch_up->wanted_index = 0;
    } else if (needs_new_snapshot(node)) {
        catch_up->wanted_index = ask_for_snapshot(node);
    } else if (catch_up->replacement_index == 0 && is_stuck(node) && has_shrunk(node) &&
               data_size(response) <=
                   memory_capacity(&node->memory) + memory_share(&node->memory, UINT32_MAX)) {
        catch_up->replacement_index = ask_for_snapshot(node);
    }
}

static void send_request(struct kvapp_node *node, struct send_buffer *out)
{
    const struct catch_up *catch_up = node->catch_up;
    const uint64_t index = node->shared.callbacks->is_receiving_snapshot(node)
                               ? 0
                               : larger(catch_up->wanted_index, catch_up->replacement_index);
    const struct copy_request request = {
        .index = index,
        .is_urgent = index != 0,
        .share_size = level_is_spoken_by(&node->shared, node->core.leader, LEVEL_ROOM)
                          ? memory_share_of_machine(&node->memory)
                          : 0,
        .limits_cache = limits_cache(node),
    };
    copy_request_encode(&request, send_buffer_begin(out));
    send_buffer_end(out);
}

void catch_up_step(struct kvapp_node *node)
{
    struct catch_up *catch_up = node->catch_up;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (catch_up->wanted_index != 0 &&
        (raft_last_index(node->core.raft) >= catch_up->wanted_index ||
         !(catch_up->skips_log || disk_is_full(node->disk_full)))) {
        catch_up->wanted_index = 0;
        catch_up->skips_log = false;
    }
    if (catch_up->replacement_index != 0) {
        replace_state(node);
    }
    if (node->core.leader == 0 || node->core.leader == node->config.id) {
        return;
    }
    catch_up->found_ms = catch_up->found_ms == 0 ? now_ms : catch_up->found_ms;
    const bool is_waiting = is_learner(node) || catch_up->skips_log ||
                            catch_up->replacement_index != 0 || disk_is_full(node->disk_full) ||
                            memory_is_overfull(&node->memory);
    const uint64_t pause_ms = is_waiting ? node->config.timing.heartbeat_ms : REQUEST_MS;
    if (catch_up->request_ms != 0 && now_ms < catch_up->request_ms + pause_ms) {
        return;
    }
    struct send_buffer *out = shared_send_buffer(&node->shared, node->core.leader);
    if (out != NULL) {
        send_request(node, out);
        catch_up->request_ms = now_ms;
    }
}

/* A witness that leads answers no request, and may need this server, if it has become a voter. */
bool catch_up_awaits_snapshot(const struct kvapp_node *node)
{
    return node->catch_up->skips_log && node->core.leader == raft_leader(node->core.raft);
}

bool catch_up_awaits_sizes(const struct kvapp_node *node)
{
    const struct catch_up *catch_up = node->catch_up;
    return !catch_up->leader.has_limits && catch_up->found_ms != 0 &&
           shared_now_ms(&node->shared) < catch_up->found_ms + REQUEST_MS && is_learner(node);
}

bool catch_up_refuses_offer(const struct kvapp_node *node, uint64_t index)
{
    const uint64_t wanted = node->catch_up->wanted_index;
    return catch_up_awaits_snapshot(node) && (wanted == 0 || index < wanted);
}

/*
 * A witness cannot take snapshots, so it copies the leader's in order to compact its log.
 *
 *     witness ── CopyRequest, with each heartbeat ──► leader
 *             ◄─ CopyResponse: the size of the state ─┤
 *             ◄─ a snapshot, if one was requested ────┘
 *
 * A copy is due when the log after the newest snapshot is larger than that file, so copies at most
 * double the traffic. The witness then waits for the leader's next regular snapshot. If disk space
 * is short or a file is damaged, the request is urgent, and the leader takes a snapshot for it.
 *
 * A log that has used the copy's disk space can never be compacted. So the witness reserves that
 * space for as long as it takes, unless the leader replies that the copy is blocked.
 */
#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/witness/witness.h"

/* The log after the newest snapshot stays below this size, since its index takes memory. */
static const uint64_t LOG_SIZE_MAX = 48ULL * 1024 * 1024 * 1024;

enum { RENEW_MS = 10 * 1000 }; /* Each renewal costs the leader a snapshot. */

/* ---- the witness ---- */

static void ask_if_space_is_short(struct kvapp_node *node)
{
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    const uint64_t stored = node_stored_index(node);
    if ((disk_is_full(node->disk_full) || small_disk_needs_snapshot(node->small_disk)) &&
        snapshot_wanted(node->snapshot) <= newest && stored > newest &&
        storage_compact_frees(node->core.storage, stored)) {
        /* The leader may already have a snapshot that frees half of the log, or be taking one. */
        const uint64_t middle = stored - (stored - newest) / 2;
        snapshot_want(node->snapshot,
                      storage_compact_frees(node->core.storage, middle) ? middle : stored);
        node->witness->copies.request_ms = 0;
    }
}

struct copy_request copies_request_for_log(uint64_t newest, uint64_t log_size, uint64_t due_size)
{
    const bool is_urgent = log_size >= LOG_SIZE_MAX;
    return (struct copy_request){.index = is_urgent || log_size >= due_size ? newest + 1 : 0,
                                 .is_urgent = is_urgent};
}

static struct copy_request next_request(const struct kvapp_node *node)
{
    const struct storage *storage = node->core.storage;
    const uint64_t newest = storage_snapshot_newest(storage);
    if (storage_snapshot_is_missing(storage)) {
        const uint64_t next = raft_last_index(node->core.raft) + 1;
        return (struct copy_request){.index = larger(snapshot_wanted(node->snapshot), next),
                                     .is_urgent = true};
    }
    if (scrub_found_damage(node) || snapshot_wanted(node->snapshot) > newest) {
        return (struct copy_request){.index = larger(snapshot_wanted(node->snapshot), newest + 1),
                                     .is_urgent = true};
    }
    const uint64_t due_size =
        larger(node->options.snapshot_bytes, storage_snapshot_newest_size(storage));
    return copies_request_for_log(newest, storage_log_size(storage, newest + 1), due_size);
}

static void compact_after_copy(struct kvapp_node *node)
{
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    const uint64_t unreadable = compaction_unreadable_index(node->compaction);
    if (newest != node->witness->copies.compacted_index ||
        (unreadable > 0 && unreadable <= newest)) {
        node->witness->copies.compacted_index = newest;
        compaction_run(node);
    }
}

/* Any entry may unblock the copy, so the leader's reply is valid only until the log grows. */
static bool is_blocked(const struct kvapp_node *node)
{
    const struct snapshot_copies *copies = &node->witness->copies;
    return copies->leader.is_blocked && copies->response_index == raft_last_index(node->core.raft);
}

void copies_step(struct kvapp_node *node)
{
    struct snapshot_copies *copies = &node->witness->copies;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (node->shared.callbacks->is_receiving_snapshot(node)) {
        return;
    }
    if (copies->leader.state_size == 0) {
        copies->leader.state_size = storage_snapshot_newest_size(node->core.storage);
    }
    if (MUTATION(witness_takes_snapshot)) {
        snapshot_compact(node);
        snapshot_take(node);
    }
    compact_after_copy(node);
    ask_if_space_is_short(node);
    if (copies->leader.is_blocked && !is_blocked(node)) {
        copies->leader.is_blocked = false;
    } else if (now_ms < copies->request_ms) {
        return;
    }
    struct send_buffer *out = shared_send_buffer(&node->shared, node->core.leader);
    if (out != NULL) {
        const struct copy_request request = next_request(node);
        copy_request_encode(&request, send_buffer_begin(out));
        send_buffer_end(out);
        copies->request_ms = now_ms + node->config.timing.heartbeat_ms;
    } else {
        copies->responder = 0;
    }
}

/* The leader's newest snapshot has found no room here, but the data has shrunk since. */
static void renew_if_smaller(struct kvapp_node *node)
{
    struct snapshot_copies *copies = &node->witness->copies;
    const struct discard *discard = snapshot_discard_of(node->snapshot);
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (discard->needed != 0 && copies->leader.has_limits &&
        copies->leader.snapshot_size <= discard->room && now_ms >= copies->renew_ms) {
        copies->renew_ms = now_ms + RENEW_MS;
        snapshot_want(node->snapshot, discard->committed);
    }
}

int copies_take_response(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct snapshot_copies *copies = &node->witness->copies;
    struct copy_response response;
    const int err = copy_response_decode(payload, &response);
    if (err != 0) {
        return err;
    }
    discard_note_stored(snapshot_discard(node->snapshot), response.stored_index);
    if (!node->config.is_witness) {
        catch_up_hear(node, &response);
        return 0;
    }
    copies->leader = response;
    copies->responder = from;
    copies->response_index = raft_last_index(node->core.raft);
    renew_if_smaller(node);
    role_note_sizes(node, &response);
    return 0;
}

bool copies_are_pending(const struct kvapp_node *node)
{
    const struct snapshot_copies *copies = &node->witness->copies;
    if (node->shared.callbacks->is_receiving_snapshot(node)) {
        return true;
    }
    const bool has_response = copies->responder != 0 && copies->responder == node->core.leader;
    /* A restarted witness cannot ask until it learns what is committed. */
    return snapshot_wanted(node->snapshot) > storage_snapshot_newest(node->core.storage)
               ? !is_blocked(node)
               : small_disk_needs_snapshot(node->small_disk) && !has_response;
}

/* ---- the leader ---- */

/* Whether this server has a snapshot with the entry, or can take one without a further commit. If
 * not, the witness must keep accepting entries, because the quorum may depend on it. */
static bool can_provide(const struct kvapp_node *node, uint64_t index)
{
    if (storage_snapshot_newest(node->core.storage) >= index) {
        return true;
    }
    const uint64_t reachable =
        quarantine_is_active(node->quarantine) ? node_progress(node) : node->core.commit_index;
    return !snapshot_has_failed(node->snapshot) &&
           (!snapshot_is_idle(node->snapshot) || (index <= reachable && snapshot_is_allowed(node)));
}

/* Returns the last entry that all voters except `id` have stored. */
static uint64_t stored_by_others(const struct kvapp_node *node, uint64_t id)
{
    const struct raft_membership *membership = newest_members(node);
    uint64_t index = raft_durable_index(node->core.raft);
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if ((member->voter || member->voter_old) && member->id != id &&
            member->id != node->config.id) {
            index = least(index, raft_match_index(node->core.raft, member->id));
        }
    }
    return least(index, node->core.commit_index);
}

int copies_take_request(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct copy_request request;
    const int err = copy_request_decode(payload, &request);
    /* The send buffer of a member that takes no entries may be full. */
    struct send_buffer *out = node->shared.callbacks->reply_buffer(node->peers, from);
    const struct raft_member *member = node_member(&node->core, from);
    if (err != 0 || !node_leads(node) || node->shared.state != NODE_SERVING || member == NULL) {
        return err;
    }
    if (member->child == 0) {
        memory_reports_hear_share(node, from, &request);
    }
    if (request.is_urgent && request.index > raft_last_index(node->core.raft)) {
        snapshot_log_empty_write(node); /* Only a newer snapshot can replace a damaged one. */
    } else if (request.is_urgent ||
               (request.index > 0 &&
                request.index <= storage_snapshot_newest(node->core.storage))) {
        (void)snapshot_offer_to(node, from, request.index);
    }
    if (out != NULL && !node->shared.has_dropped_state) {
        const bool tells_room = level_is_spoken_by(&node->shared, from, LEVEL_ROOM);
        const struct copy_response response = {
            .state_size = kv_memory(node_kv(node)),
            .is_cache = memory_is_cache(&node->memory),
            .is_blocked = request.is_urgent && !can_provide(node, request.index),
            .has_limits = true,
            .is_learner = !member->voter && !member->voter_old,
            .snapshot_size = small_disk_snapshot_size(node),
            .peak_size = snapshot_state_peak(node->snapshot),
            .state_max = memory_reports_max_of_others(node, from),
            .stored_index = stored_by_others(node, from),
            .index_size = tells_room ? memory_of_whole_indexes(&node->memory) : 0,
            .share_size = tells_room ? node->facts->share_size : 0,
        };
        copy_response_encode(&response, send_buffer_begin(out));
        send_buffer_end(out);
    }
    return 0;
}

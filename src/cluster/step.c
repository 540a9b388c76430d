/*
 * Gives events to the Raft core and carries out its effects: entries and votes are staged, messages
 * are sent, reads are confirmed. One flush at the end of a turn writes everything that was staged.
 */
#include "cluster/step.h"

#include "cluster/cluster_clock.h"
#include "cluster/decisions.h"
#include "cluster/known_members.h"
#include "cluster/latency_monitor.h"
#include "cluster/node.h"
#include "log/snapshot.h"
#include "raft/membership.h"
#include "wire/peer_frames/membership.h"

#include <inttypes.h>

/* ---- effects ---- */

/* Stages the entries of a received append, from index `first` on. Their checksums were verified. */
static void stage_received(struct kvapp_node *node, struct decisions *decisions,
                           struct slice entries, uint64_t first, uint64_t count)
{
    size_t at = 0;
    uint64_t time_ms = 0;
    CHECK(count > 0);
    while (count > 0) {
        CHECK(at + ENTRY_HEADER_SIZE <= entries.size);
        const uint8_t *entry = entries.data + at;
        size_t size = entry_size_at(entry);
        CHECK(at + size <= entries.size);
        if (get_u64(entry + 8) >= first) {
            CHECK(get_u64(entry + 8) == storage_last_index(node->core.storage) + 1);
            storage_append_encoded(node->core.storage, slice_of(entry, size));
            if (entry[ENTRY_KIND_OFFSET] == ENTRY_DECISION) {
                CHECK(decisions_add(
                          decisions, get_u64(entry + ENTRY_INDEX_OFFSET),
                          slice_of(entry + ENTRY_HEADER_SIZE, size - ENTRY_HEADER_SIZE)) == 0);
            }
            time_ms = get_u64(entry + ENTRY_TIME_OFFSET);
            count--;
        }
        at += size;
    }
    cluster_clock_set(node->clock, io_now_us(node->io), time_ms);
}

/* Creates and stages the entry that the core asks for: a no-op or a membership. */
static void stage_made(struct kvapp_node *node, const struct raft_event *event)
{
    const struct raft_store *store = &node->core.effects.store;
    bool is_membership = (store->flags & RAFT_STORE_MEMBERSHIP) != 0;
    struct buf payload = {0};
    if (is_membership) {
        membership_encode(&store->membership, &payload);
    }
    const struct entry entry = {
        .index = store->append_first,
        .term = raft_term_at(node->core.raft, store->append_first),
        .time_ms = event->type == RAFT_CUT ? event->cut.time_ms : cluster_clock_now_ms(node),
        .kind = is_membership ? ENTRY_MEMBERSHIP : ENTRY_NOOP,
        .payload = buf_slice(&payload),
    };
    storage_append(node->core.storage, &entry);
    buf_done(&payload);
}

static void stage(struct kvapp_node *node, struct decisions *decisions,
                  const struct raft_event *event, struct slice entries)
{
    struct core *core = &node->core;
    const struct raft_store *store = &core->effects.store;
    if (store->flags == 0) {
        return;
    }
    if ((store->flags & RAFT_STORE_RESET) != 0) {
        storage_reset(core->storage, store->reset_index, store->reset_term);
        decisions_truncate(decisions, 0);
    }
    if ((store->flags & RAFT_STORE_TRUNCATE) != 0) {
        CHECK(store->truncate_from > core->commit_index);
        storage_truncate(core->storage, store->truncate_from);
        decisions_truncate(decisions, store->truncate_from);
    }
    if ((store->flags & (RAFT_STORE_NOOP | RAFT_STORE_MEMBERSHIP)) != 0) {
        stage_made(node, event);
    } else if ((store->flags & RAFT_STORE_ENTRIES) != 0 && event->type == RAFT_RECEIVED) {
        stage_received(node, decisions, entries, store->append_first, store->append_count);
    }
    if ((store->flags & RAFT_STORE_VOTE) != 0) {
        storage_vote(core->storage, store->term, store->voted_for);
    }
    CHECK(storage_last_index(core->storage) == raft_last_index(core->raft));
    CHECK(store->ticket > core->tickets.staged);
    core->tickets.staged = store->ticket;
    core->tickets.newest = store->ticket;
}

static void take_leader(struct kvapp_node *node, uint64_t id)
{
    const uint64_t term = node->core.effects.term;
    if (node->core.leader == 0) {
        latency_note(node->latency, LATENCY_ELECTION,
                     1000 * (shared_now_ms(&node->shared) - node->core.leaderless_ms));
    }
    node->core.leader = id;
    const struct raft_member *leader = node_member(&node->core, id);
    if (id == 0) {
        node->core.leaderless_ms = shared_now_ms(&node->shared);
        TRACE(&node->trace, TRACE_INFO, "no leader is known in term %" PRIu64, term);
    } else if (leader == NULL) {
        TRACE(&node->trace, TRACE_INFO, "the leader of term %" PRIu64 " is node %" PRIu64, term,
              id);
    } else {
        TRACE(&node->trace, TRACE_INFO, "the leader of term %" PRIu64 " is node %" PRIu64 " at %s",
              term, id, leader->address);
    }
}

/* Handles a new role, term or leader. */
static void take_role(struct kvapp_node *node)
{
    const struct raft_effects *effects = &node->core.effects;
    const bool was_leader = node->core.role == RAFT_LEADER;
    const uint64_t leader = member_is_witness(node, effects->leader) ? 0 : effects->leader;
    node->core.role = effects->role;
    if (leader != node->core.leader) {
        take_leader(node, leader);
    }
    if (leader != effects->leader) {
        TRACE(&node->trace, TRACE_INFO,
              "node %" PRIu64 ", a witness, leads term %" PRIu64
              " until a data member has caught up",
              effects->leader, effects->term);
    }
    if (effects->leader != 0) {
        storage_quarantine(node->core.storage);
    }
    if (leader != 0) {
        node->core.leader_change_count += effects->term != node->core.leader_term;
        node->core.leader_term = effects->term;
    }
    if (!was_leader && effects->role == RAFT_LEADER) {
        node->core.led_since_ms = shared_now_ms(&node->shared);
    }
    if (was_leader && effects->role != RAFT_LEADER) {
        node->shared.callbacks->on_leadership_lost(node);
    }
}

/* Keeps followers from applying an entry before they have the quarantine's decisions about it. */
static void limit_commit_indexes(struct raft_effects *effects, const struct decisions *decisions)
{
    for (size_t i = 0; i < effects->message_count; i++) {
        struct raft_append_request *append = &effects->messages[i].append_request;
        if (effects->messages[i].type == RAFT_APPEND_REQUEST) {
            const uint64_t limit =
                decisions_commit_limit(decisions, append->prev_index + append->entry_count);
            append->commit_index = append->commit_index < limit ? append->commit_index : limit;
        }
    }
}

void step_note_members(struct core *core, uint64_t own_id)
{
    const struct raft_membership *logged = &raft_membership(core->raft)->membership;
    const struct raft_member *self = raft_find_member(logged, own_id);
    core->own_members = (struct raft_membership){.joint = logged->joint, .level = logged->level};
    for (size_t i = 0; i < logged->count; i++) {
        if (logged->members[i].child == 0) {
            core->own_members.members[core->own_members.count++] = logged->members[i];
        }
    }
    core->hides_new_servers =
        core->own_members.count < logged->count && (self == NULL || self->child == 0);
}

int step_handle(struct kvapp_node *node, const struct raft_event *event, struct slice entries)
{
    int err = raft_step(node->core.raft, event, &node->core.effects);
    if (err != 0) {
        return err;
    }
    const struct raft_effects *effects = &node->core.effects;
    if (effects->membership_changed) {
        step_note_members(&node->core, node->config.id);
    }
    stage(node, node->core.decisions, event, entries);
    if (node->core.decisions->count > 0) {
        limit_commit_indexes(&node->core.effects, node->core.decisions);
    }
    for (size_t i = 0; i < effects->message_count; i++) {
        node->shared.callbacks->send(node, &effects->messages[i]);
    }
    if (effects->role_changed) {
        take_role(node);
    }
    if (effects->read_tag != 0) {
        node->shared.callbacks->on_read_index(node, effects->read_tag, effects->read_index);
    }
    if (effects->repaired) {
        storage_repaired(node->core.storage);
    }
    CHECK(effects->commit_index >= node->core.commit_index);
    node->core.commit_index = effects->commit_index;
    node->core.wake_ms = effects->wake_ms;
    if (effects->membership_changed || effects->removed) {
        node->shared.callbacks->on_membership_changed(node);
    }
    return 0;
}

/* ---- events ---- */

int step_event(struct kvapp_node *node, struct raft_event event)
{
    event.now_ms = shared_now_ms(&node->shared);
    return step_handle(node, &event, slice_of(NULL, 0));
}

void step_compacted(struct kvapp_node *node, uint64_t index)
{
    const struct raft_event event = {
        .type = RAFT_COMPACTED,
        .compacted = {.snapshot_index = storage_snapshot_newest(node->core.storage),
                      .compacted_index = index},
    };
    CHECK(step_event(node, event) == 0);
}

void step_discarded(struct kvapp_node *node, uint64_t index)
{
    const struct raft_event event = {
        .type = RAFT_COMPACTED,
        .compacted = {.snapshot_index = index, .compacted_index = index},
    };
    CHECK(step_event(node, event) == 0);
    storage_snapshot_discard(node->core.storage, index);
}

void step_snapshot_received(struct kvapp_node *node, const struct storage_snapshot_meta *meta,
                            const struct raft_membership *membership, uint64_t time_ms)
{
    const struct raft_event event = {
        .type = RAFT_INSTALLED,
        .installed = {.index = meta->index, .term = meta->term, .membership = membership}};
    /* This server may lead before it has loaded the state, which has the exact time. */
    cluster_clock_reach(node->clock, io_now_us(node->io), time_ms);
    if (step_event(node, event) != 0) {
        node_fail(node, KV_ERR_DAMAGED,
                  "the received snapshot contradicts the committed log: the data of this server or "
                  "of the sender is damaged");
    }
}

void step_snapshot_sent(struct kvapp_node *node, uint64_t id, uint64_t index, bool ok)
{
    const struct raft_event event = {.type = RAFT_SNAPSHOT_ENDED,
                                     .snapshot_ended = {.id = id, .index = index, .ok = ok}};
    CHECK(step_event(node, event) == 0);
}

int step_transfer(struct kvapp_node *node, uint64_t to)
{
    const struct raft_event event = {.type = RAFT_TRANSFER_ASKED, .transfer_to = to};
    return step_event(node, event);
}

int step_change_members(struct kvapp_node *node, const struct raft_membership *wanted)
{
    struct raft_membership known = *wanted;
    const struct raft_membership *logged = logged_members(node);
    for (size_t i = 0; i < logged->count; i++) {
        const struct raft_member *kept = raft_find_member(wanted, logged->members[i].id);
        if (logged->members[i].child == 0 || (kept != NULL && kept->child != 0)) {
            continue;
        }
        if (kept != NULL || known.count == RAFT_MEMBERS_MAX) {
            return KV_ERR_REFUSED;
        }
        known.members[known.count++] = logged->members[i];
    }
    /* An operator may promote a learner before membership_log_facts has seen it. */
    for (size_t i = 0; i < known.count; i++) {
        struct raft_member *member = &known.members[i];
        const struct raft_member *before = node_member(&node->core, member->id);
        if (member->voter && member->incarnation == 0 && before != NULL && !before->voter) {
            struct peer_view peer;
            (void)shared_find_peer(&node->shared, member->id, &peer);
            member->incarnation = peer.incarnation;
        }
    }
    const struct raft_event event = {.type = RAFT_MEMBERSHIP_PROPOSED, .membership = &known};
    return step_event(node, event);
}

void step_down(struct kvapp_node *node)
{
    const struct raft_event event = {.type = RAFT_STEP_DOWN_ASKED};
    /* An error means that this server does not lead any more. */
    (void)step_event(node, event);
}

void step_flush(struct kvapp_node *node)
{
    if (node->core.tickets.staged != 0) {
        storage_flush(node->core.storage, node->core.tickets.staged);
        latency_flushed(node->latency, node->core.tickets.staged);
        node->core.tickets.staged = 0;
    }
}

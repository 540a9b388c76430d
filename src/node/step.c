/*
 * Gives events to the Raft core and carries out its effects: entries and votes are staged, messages
 * are sent, reads are confirmed. One flush at the end of a turn writes everything that was staged.
 */
#include "node/node.h"

#include "protocol/peer/membership.h"
#include "raft/membership.h"

#include <inttypes.h>

enum {
    UNREADABLE_MS = 20 * 1000
}; /* how long a server that could not read its log waits for a leader */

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
    cluster_clock_set(&node->clock, io_now_us(node->io), time_ms);
}

/* Creates and stages the entry that the core asks for: a no-op or a membership. */
static void stage_made(struct kvapp_node *node)
{
    const struct raft_store *store = &node->core.effects.store;
    bool is_membership = (store->flags & RAFT_STORE_MEMBERSHIP) != 0;
    struct buf payload = {0};
    if (is_membership) {
        membership_encode(&store->membership, &payload);
    }
    const struct entry entry = {
        .index = store->append_first,
        .term = store->term,
        .time_ms = cluster_clock_now_ms(node),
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
        stage_made(node);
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
        latency_note(&node->latency, LATENCY_ELECTION,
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
        node->membership.led_since_ms = shared_now_ms(&node->shared);
    }
    if (was_leader && effects->role != RAFT_LEADER) {
        /* Committed entries will still be applied here, and their clients get replies then. */
        pending_writes_lose_leadership(node, node->core.commit_index + 1);
        reads_fail(node);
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

/* `entries` are the encoded entries of a received append. */
static int handle(struct kvapp_node *node, const struct raft_event *event, struct slice entries)
{
    int err = raft_step(node->core.raft, event, &node->core.effects);
    if (err != 0) {
        return err;
    }
    const struct raft_effects *effects = &node->core.effects;
    stage(node, &node->quarantine.decisions, event, entries);
    if (node->quarantine.decisions.count > 0) {
        limit_commit_indexes(&node->core.effects, &node->quarantine.decisions);
    }
    for (size_t i = 0; i < effects->message_count; i++) {
        node->shared.callbacks->send(node, &effects->messages[i]);
    }
    if (effects->role_changed) {
        take_role(node);
    }
    if (effects->read_tag != 0) {
        reads_set_index(node, effects->read_tag, effects->read_index);
    }
    if (effects->repaired) {
        storage_repaired(node->core.storage);
    }
    CHECK(effects->commit_index >= node->core.commit_index);
    node->core.commit_index = effects->commit_index;
    node->core.wake_ms = effects->wake_ms;
    if (effects->membership_changed || effects->removed) {
        membership_changed(node);
    }
    return 0;
}

/* ---- events ---- */

int step_event(struct kvapp_node *node, struct raft_event event)
{
    event.now_ms = shared_now_ms(&node->shared);
    return handle(node, &event, slice_of(NULL, 0));
}

void step_start(struct kvapp_node *node)
{
    membership_require_incarnations(node->core.raft);
    node->core.wake_ms = 0;
    step_time(node);
}

/* Stops this server if its log or snapshot cannot be read and no leader can replace it. The next
 * start tries to read it again: other servers may have the same problem, and a disk that fails for
 * a while must not cost a log. */
static void stop_if_unreadable(struct kvapp_node *node, uint64_t now_ms)
{
    if (raft_leader(node->core.raft) == 0 && now_ms - node->core.leaderless_ms >= UNREADABLE_MS &&
        storage_is_unreadable(node->core.storage)) {
        node_fail(node, KV_ERR_IO,
                  "the log or a snapshot cannot be read, and no leader is reachable to replace it: "
                  "this server is shutting down, and will try to read it again after a restart");
    }
}

/* A server that lacks the memory to apply the log should not become leader, unless a majority lacks
 * it: then the quarantine needs a leader. */
static bool cannot_lead(const struct kvapp_node *node)
{
    return state_machine_lacks_memory(&node->machine) && !node->quarantine.blocks_cluster;
}

bool step_time(struct kvapp_node *node)
{
    uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms < node->core.wake_ms) {
        return false;
    }
    const struct raft_event event = {
        .type = node->shared.callbacks->must_abstain(node) || cannot_lead(node) ? RAFT_ABSTAINED
                                                                                : RAFT_TICKED,
    };
    CHECK(step_event(node, event) == 0);
    membership_log_incarnations(node);
    stop_if_unreadable(node, now_ms);
    return true;
}

void step_stored(struct kvapp_node *node)
{
    if (node->core.tickets.stored == 0) {
        return;
    }
    const struct raft_event event = {.type = RAFT_STORED, .ticket = node->core.tickets.stored};
    latency_stored(&node->latency, node->core.tickets.stored);
    node->core.tickets.reported = node->core.tickets.stored;
    node->core.tickets.stored = 0;
    CHECK(step_event(node, event) == 0);
}

/* Checks that the entries of an append are those that its message announces, each with a valid
 * checksum. Notes the memberships among them. */
static int check_entries(struct kvapp_node *node, const struct raft_append_request *append,
                         struct slice entries)
{
    uint64_t index = append->prev_index;
    size_t at = 0;
    for (size_t i = 0; i < append->run_count; i++) {
        for (uint64_t n = 0; n < append->runs[i].count; n++) {
            struct entry entry;
            size_t size = 0;
            int err = entry_decode(slice_of(entries.data + at, entries.size - at), &entry, &size);
            if (err != 0) {
                return err;
            }
            index++;
            if (entry.index != index || entry.term != append->runs[i].term) {
                return KV_ERR_MALFORMED;
            }
            if (entry.kind == ENTRY_MEMBERSHIP) {
                err = membership_note_received(node, &entry);
            } else if (entry.kind == ENTRY_DECISION) {
                struct decision decision;
                err = decision_decode(entry.payload, entry.index, &decision);
            }
            if (err != 0) {
                return err;
            }
            at += size;
        }
    }
    return at == entries.size ? 0 : KV_ERR_MALFORMED;
}

int step_message(struct kvapp_node *node, const struct raft_message *message, struct slice entries)
{
    if (message->type == RAFT_APPEND_REQUEST) {
        discard_note_commit(&node->snapshot.discard, message->append_request.commit_index);
    }
    if ((message->type == RAFT_TIMEOUT_NOW && cannot_lead(node)) ||
        node->shared.callbacks->must_ignore(node, message) ||
        disk_full_ignores(node, entries.size)) {
        return 0;
    }
    if (message->type == RAFT_APPEND_REQUEST) {
        buf_clear(&node->membership.received);
        int err = check_entries(node, &message->append_request, entries);
        if (err != 0) {
            return err;
        }
    }
    const uint64_t now_us = io_now_us(node->io);
    struct raft_event event = {
        .type = RAFT_RECEIVED,
        .now_ms = now_us / 1000,
        .message = message,
    };
    if (message->type == RAFT_APPEND_REQUEST) {
        const struct buf *noted = &node->membership.received;
        event.memberships = (const void *)noted->data;
        event.membership_count = noted->size / sizeof *event.memberships;
    } else if (message->type == RAFT_APPEND_RESPONSE && message->append_response.success) {
        const uint64_t index = message->append_response.match_index;
        write_phases_acknowledged(&node->write_phases,
                                  (struct acknowledgement){message->from, index, now_us});
    }
    const int err = handle(node, &event, entries);
    if (err == 0 && message->type == RAFT_APPEND_REQUEST) {
        replay_note_append(node, message);
        if (message->from == node->core.leader) {
            node->core.appended_ms = event.now_ms;
        }
    }
    return err;
}

void step_compacted(struct kvapp_node *node, uint64_t index)
{
    const struct raft_event event = {
        .type = RAFT_COMPACTED,
        .compacted = {.snapshot_index = storage_snapshot_newest(node->core.storage),
                      .compacted_index = index},
    };
    CHECK(step_event(node, event) == 0);
    storage_compact(node->core.storage, index + 1);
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
    cluster_clock_reach(&node->clock, io_now_us(node->io), time_ms);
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
    /* An operator may promote a learner before membership_log_incarnations has seen it. */
    struct raft_membership known = *wanted;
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
        latency_flushed(&node->latency, node->core.tickets.staged);
        node->core.tickets.staged = 0;
    }
}

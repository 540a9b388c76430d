#include "cluster/raft_inputs/inputs.h"

#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/founding.h"
#include "cluster/latency_monitor.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/propose/propose.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/writes/pending_writes.h"
#include "cluster/writes/write_phases.h"
#include "raft/membership.h"
#include "wire/peer_frames/membership.h"

/* how long a server that could not read its log waits for a leader */
enum { UNREADABLE_MS = 20 * 1000 };

void inputs_start(struct kvapp_node *node)
{
    membership_require_incarnations(node->core.raft);
    node->core.wake_ms = 0;
    inputs_time(node);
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
    return (state_machine_lacks_memory(&node->machine) &&
            !quarantine_blocks_cluster(node->quarantine)) ||
           catch_up_forbids_leading(node) || discard_forbids_votes(node) ||
           cluster_clock_forbids_leading(node);
}

bool inputs_time(struct kvapp_node *node)
{
    uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms < node->core.wake_ms) {
        return false;
    }
    const struct raft_event event = {
        .type = founding_abstains(node) || cannot_lead(node) ? RAFT_ABSTAINED : RAFT_TICKED,
    };
    CHECK(step_event(node, event) == 0);
    membership_log_facts(node);
    stop_if_unreadable(node, now_ms);
    return true;
}

void inputs_stored(struct kvapp_node *node)
{
    if (node->core.tickets.stored == 0) {
        return;
    }
    const struct raft_event event = {.type = RAFT_STORED, .ticket = node->core.tickets.stored};
    latency_stored(node->latency, node->core.tickets.stored);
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

int inputs_message(struct kvapp_node *node, const struct raft_message *message,
                   struct slice entries)
{
    if (new_servers_ignore(node, message)) {
        return 0;
    }
    if (message->type == RAFT_APPEND_REQUEST) {
        discard_note_commit(snapshot_discard(node->snapshot), message->append_request.commit_index);
    }
    if ((message->type == RAFT_TIMEOUT_NOW && cannot_lead(node)) ||
        founding_ignores(node, message) ||
        (message->type == RAFT_VOTE_REQUEST && discard_forbids_votes(node)) ||
        (entries.size > 0 && catch_up_awaits_snapshot(node) && !quarantine_needs_decision(node)) ||
        (entries.size > 0 && catch_up_awaits_sizes(node)) ||
        disk_full_ignores(node, entries.size)) {
        return 0;
    }
    if (message->type == RAFT_APPEND_REQUEST) {
        buf_clear(membership_received(node->membership));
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
        const struct buf *noted = membership_received(node->membership);
        event.memberships = (const void *)noted->data;
        event.membership_count = noted->size / sizeof *event.memberships;
    } else if (message->type == RAFT_APPEND_RESPONSE && message->append_response.success) {
        const uint64_t index = message->append_response.match_index;
        write_phases_acknowledged(node->write_phases,
                                  (struct acknowledgement){message->from, index, now_us});
    }
    const int err = step_handle(node, &event, entries);
    if (err == 0 && message->type == RAFT_APPEND_REQUEST) {
        replay_note_append(node, message);
    }
    return err;
}

bool inputs_cut(struct kvapp_node *node, struct raft_cut cut)
{
    if (catch_up_awaits_snapshot(node) || disk_full_ignores(node, STORAGE_MEMBERSHIP_SIZE_MAX)) {
        return false;
    }
    cut.campaigns = cut.campaigns && !cannot_lead(node);
    if (step_event(node, (struct raft_event){.type = RAFT_CUT, .cut = cut}) != 0) {
        return false;
    }
    cluster_clock_reach(node->clock, io_now_us(node->io), cut.time_ms);
    return true;
}

void inputs_on_leadership_lost(struct kvapp_node *node)
{
    /* Committed entries will still be applied here, and their clients get replies then. */
    pending_writes_lose_leadership(node, node->core.commit_index + 1);
    propose_lose_leadership(node->proposer);
    reads_fail(node);
}

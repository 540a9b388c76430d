/*
 * Reasons for the design that replay.h describes:
 *
 * Raft does not store the commit index, and a server may apply committed entries before they are on
 * its own disk. So the log shows neither what may be applied nor what was applied. The crash record
 * has both indexes, but is never synced, because that would add a disk write to each read of a new
 * value.
 */
#include "cluster/state_machine/replay.h"

#include "base/hash.h"
#include "base/mutation.h"
#include "cluster/node.h"
#include "cluster/quarantine/crash_record.h"

#include <inttypes.h>

enum { STATUS_DELAY_MS = 1000 };

const char replay_sentence[] =
    "this server has not caught up since it started: use another server, or wait for a leader";

/* The seed keeps a mark from being used with another data directory. */
static uint64_t checksum_of(const struct replay_mark *mark, uint64_t cluster_id,
                            uint64_t incarnation)
{
    return hash_bytes_seeded(mark, offsetof(struct replay_mark, checksum),
                             cluster_id ^ incarnation);
}

bool replay_mark_is_valid(const struct replay_mark *mark, uint64_t cluster_id, uint64_t incarnation)
{
    return mark->commit_index != 0 && mark->checksum == checksum_of(mark, cluster_id, incarnation);
}

/*
 * A server applies committed entries before they are durable here. So the recovered log may lack
 * them, or have other entries in their place. The term must be durable too, or the server could
 * follow an old leader that lacks them. The log has to reach the commit index and not only the
 * applied one, since the entries between them may void earlier ones.
 */
static bool log_has_mark(const struct kvapp_node *node, const struct replay_mark *mark)
{
    const struct raft *raft = node->core.raft;
    return mark->applied_index > node->core.commit_index && mark->term <= raft_term(raft) &&
           raft_term_at(raft, mark->commit_index) == mark->commit_term;
}

void replay_start(struct kvapp_node *node)
{
    struct replay *replay = node->replay;
    const struct crash_record *record = node->machine.record;
    const struct replay_mark *mark = &record->mark;
    replay->is_done = MUTATION(serve_before_replay);
    replay->goal_index = UINT64_MAX;
    replay->started_ms = shared_now_ms(&node->shared);
    replay->started_index = node->core.commit_index;
    replay->milestones = (struct milestones){.trace = &node->trace, .task = "replaying the log"};
    /* A former witness has no state to return to, so it waits for a leader like a new member. */
    if (mark->applied_index == 0 ||
        !replay_mark_is_valid(mark, node->cluster_id, node->incarnation)) {
        return;
    }
    if ((record->doubts & DOUBT_OWN) == 0) {
        replay->goal_index = record->finished_index;
    }
    if (log_has_mark(node, mark) && !MUTATION(serve_before_replay)) {
        replay->marked_index = mark->applied_index;
        TRACE(&node->trace, TRACE_INFO, "replaying the log up to entry %" PRIu64,
              mark->applied_index);
        const struct raft_event event = {.type = RAFT_COMMIT_RECALLED,
                                         .commit_index = mark->applied_index};
        CHECK(step_event(node, event) == 0);
    }
}

static void write_mark(struct kvapp_node *node, uint64_t applied_index)
{
    struct replay_mark *mark = &node->machine.record->mark;
    mark->applied_index = applied_index;
    mark->commit_index = node->core.commit_index;
    mark->commit_term = raft_term_at(node->core.raft, mark->commit_index);
    mark->term = raft_term(node->core.raft);
    mark->checksum = checksum_of(mark, node->cluster_id, node->incarnation);
}

/* After a restart, the mark is ahead of Raft's commit index until a leader is heard from. */
void replay_step_witness(struct kvapp_node *node)
{
    const struct replay_mark *mark = &node->machine.record->mark;
    if (node->core.commit_index > mark->commit_index ||
        !replay_mark_is_valid(mark, node->cluster_id, node->incarnation)) {
        write_mark(node, 0);
    }
}

static void note_leader(struct kvapp_node *node, uint64_t commit_index)
{
    if (node->replay->first_term == 0 && node->core.leader != 0) {
        node->replay->first_term = raft_term(node->core.raft);
        node->replay->first_commit_index = commit_index;
    }
}

void replay_note_append(struct kvapp_node *node, const struct raft_message *append)
{
    note_leader(node, append->append_request.commit_index);
}

void replay_step(struct kvapp_node *node)
{
    note_leader(node, node->core.commit_index);
    /* The fronts cannot read the users of such a state, so they may still have older ones. */
    if (node->shared.has_dropped_state || kv_is_suspended(node->machine.kv)) {
        return;
    }
    const uint64_t applied_index = kv_applied_index(node->machine.kv);
    node->replay->is_done = node->replay->is_done || applied_index >= node->replay->goal_index ||
                            node->shared.fresh_ms != UINT64_MAX;
    /* Without a mark, a new member that restarts while it catches up still needs a leader. */
    if (!node->replay->is_done) {
        const uint64_t first = node->replay->started_index;
        milestones_note(&node->replay->milestones, io_now_us(node->io), applied_index - first,
                        node->core.recovered_index - first);
    } else if (node->machine.record->mark.applied_index != applied_index) {
        write_mark(node, applied_index);
    }
}

bool replay_is_awaited(const struct kvapp_node *node)
{
    return shared_now_ms(&node->shared) < leader_deadline_ms(node, node->replay->started_ms);
}

bool replay_delays_status(const struct kvapp_node *node)
{
    const struct replay *replay = node->replay;
    return !replay->is_done && kvapp_node_applied_index(node) < replay->marked_index &&
           shared_now_ms(&node->shared) < replay->started_ms + STATUS_DELAY_MS;
}

bool replay_is_old(const struct replay *replay, const struct entry *entry)
{
    return replay->first_term == 0 || entry->term < replay->first_term ||
           entry->index <= replay->first_commit_index;
}

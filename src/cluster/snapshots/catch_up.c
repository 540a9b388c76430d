#include "cluster/snapshots/catch_up.h"

#include "base/number.h"
#include "cluster/disk/disk_full.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/snapshots/snapshots.h"

#include <inttypes.h>
#include <stdio.h>

enum { SENTENCE_SIZE = 400, RENEW_MS = 10 * 1000 /* Each request costs the leader a snapshot. */ };

static bool is_learner(const struct kvapp_node *node)
{
    const struct raft_member *self = node_member(&node->core, node->config.id);
    return self == NULL || !self->voter;
}

static bool exceeds_memory(const struct kvapp_node *node, uint64_t size)
{
    const struct copy_response *leader = &node->catch_up->leader;
    return leader->is_learner &&
           memory_is_too_small(memory_capacity(&node->memory), size, leader->state_max);
}

bool catch_up_explain(const struct kvapp_node *node, char *text, size_t size)
{
    char capacity[SIZE_TEXT];
    char needed[SIZE_TEXT];
    if (!node->catch_up->is_too_small) {
        return false;
    }
    (void)snprintf(text, size,
                   "node %" PRIu64
                   " has memory for only %s of data, but the cluster holds %s, so it stays a "
                   "learner and falls behind: add memory, delete keys, or make it a witness; it "
                   "then catches up automatically",
                   node->config.id, number_describe_size(memory_capacity(&node->memory), capacity),
                   number_describe_size(node->catch_up->leader.state_size, needed));
    return true;
}

static void judge_memory(struct kvapp_node *node, bool is_first)
{
    struct catch_up *catch_up = node->catch_up;
    const bool was_too_small = catch_up->is_too_small;
    char sentence[SENTENCE_SIZE];
    catch_up->is_too_small = exceeds_memory(node, catch_up->leader.state_size);
    catch_up->skips_log = catch_up->leader.is_learner &&
                          (catch_up->skips_log || catch_up->is_too_small ||
                           (is_first && exceeds_memory(node, catch_up->leader.peak_size)));
    if (!was_too_small && catch_up_explain(node, sentence, sizeof sentence)) {
        TRACE(&node->trace, TRACE_WARN, "%s", sentence);
    }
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

void catch_up_hear(struct kvapp_node *node, const struct copy_response *response)
{
    struct catch_up *catch_up = node->catch_up;
    const bool is_first = !catch_up->leader.has_limits;
    catch_up->leader = *response;
    judge_memory(node, is_first);
    if (catch_up->is_too_small) {
        catch_up->wanted_index = 0;
    } else if (needs_new_snapshot(node)) {
        catch_up->wanted_index =
            larger(node->snapshot->discard.committed, raft_last_index(node->core.raft) + 1);
        catch_up->wanted_ms = shared_now_ms(&node->shared) + RENEW_MS;
        catch_up->request_ms = 0;
        TRACE(&node->trace, TRACE_INFO, "the data fits again: asking the leader for a snapshot");
    }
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
    if (now_ms < catch_up->request_ms || node->core.leader == 0 ||
        !(is_learner(node) || catch_up->skips_log || disk_is_full(node->disk_full))) {
        return;
    }
    struct send_buffer *out = shared_send_buffer(&node->shared, node->core.leader);
    if (out != NULL) {
        const bool wants =
            catch_up->wanted_index != 0 && !node->shared.callbacks->is_receiving_snapshot(node);
        const struct copy_request request = {.index = wants ? catch_up->wanted_index : 0,
                                             .is_urgent = wants};
        copy_request_encode(&request, send_buffer_begin(out));
        send_buffer_end(out);
        catch_up->request_ms = now_ms + node->config.timing.heartbeat_ms;
    }
}

/* A witness that leads answers no request, and may need this server, if it has become a voter. */
bool catch_up_awaits_snapshot(const struct kvapp_node *node)
{
    return node->catch_up->skips_log && node->core.leader == raft_leader(node->core.raft);
}

bool catch_up_refuses_offer(const struct kvapp_node *node, uint64_t index)
{
    const uint64_t wanted = node->catch_up->wanted_index;
    return catch_up_awaits_snapshot(node) && (wanted == 0 || index < wanted);
}

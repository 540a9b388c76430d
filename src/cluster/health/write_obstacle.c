#include "cluster/health/write_obstacle.h"

#include "base/fixed_text.h"
#include "base/mutation.h"
#include "cluster/disk/disk_full.h"
#include "cluster/health/health.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/writes/commit_stall.h"

#include <inttypes.h>
#include <stdio.h>

enum { LOOK_MS = 200, VALID_MS = 2000 };

/* The obstacles that concern the quorum, not one member. */
static bool explain_quorum(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE])
{
    if (commit_stall_explain(node, ret_text, HEALTH_SENTENCE_SIZE)) {
        return true;
    }
    if (disk_full_quorum(node->disk_full) == PEER_DISK_HAS_SPACE) {
        return false;
    }
    (void)snprintf(ret_text, HEALTH_SENTENCE_SIZE,
                   "writes are refused, because too few connected voters have disk space: free "
                   "some space, and start any server that is down");
    return true;
}

static bool explain(const struct kvapp_node *node, char ret_text[HEALTH_SENTENCE_SIZE])
{
    uint64_t member;
    if (explain_quorum(node, ret_text)) {
        return true;
    }
    if (disk_is_full(node->disk_full)) {
        (void)snprintf(ret_text, HEALTH_SENTENCE_SIZE,
                       "writes are refused, because the disk of node %" PRIu64
                       ", the leader, is full: free some space",
                       node->config.id);
        return true;
    }
    return memory_look(&node->memory, &member, ret_text, HEALTH_SENTENCE_SIZE) == MEMORY_FULL;
}

void write_obstacle_step(struct kvapp_node *node)
{
    struct write_obstacle *obstacle = node->write_obstacle;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms < obstacle->look_ms || !node_leads(node)) {
        return;
    }
    const bool had_obstacle = obstacle->leader == node->config.id && obstacle->sentence[0] != '\0';
    obstacle->look_ms = now_ms + LOOK_MS;
    obstacle->leader = node->config.id;
    if (!explain(node, obstacle->sentence)) {
        obstacle->sentence[0] = '\0';
    }
    const struct obstacle_notice notice = {.is_stall = commit_stall_refuses(node),
                                           .text = slice_of_string(obstacle->sentence)};
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count && (had_obstacle || notice.text.size > 0); i++) {
        const uint64_t id = membership->members[i].id;
        /* The send buffer of a member that stores nothing may be full. */
        struct send_buffer *out = node->shared.callbacks->reply_buffer(node->peers, id);
        if (out != NULL) {
            obstacle_notice_encode(&notice, send_buffer_begin(out));
            send_buffer_end(out);
        }
    }
}

int write_obstacle_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct write_obstacle *obstacle = node->write_obstacle;
    struct obstacle_notice notice;
    const int err = obstacle_notice_decode(payload, &notice);
    if (err != 0 || from != node->core.leader || MUTATION(ignore_leader_obstacle)) {
        return err;
    }
    obstacle->leader = from;
    obstacle->valid_until_ms =
        shared_now_ms(&node->shared) + VALID_MS + node->config.timing.election_max_ms;
    text_copy(obstacle->sentence, sizeof obstacle->sentence, notice.text);
    commit_stall_hear(node->commit_stall, from, notice.is_stall ? obstacle->valid_until_ms : 0);
    return 0;
}

void write_obstacle_find(const struct kvapp_node *node, struct health *health)
{
    const struct write_obstacle *obstacle = node->write_obstacle;
    char text[HEALTH_SENTENCE_SIZE];
    if (node_leads(node)) {
        if (explain_quorum(node, text)) {
            health_add(health, HEALTH_WRITES_BLOCKED, node->config.id, "%s", text);
        }
    } else if (obstacle->leader == node->core.leader && obstacle->sentence[0] != '\0' &&
               shared_now_ms(&node->shared) < obstacle->valid_until_ms) {
        health_add(health, HEALTH_WRITES_BLOCKED, obstacle->leader, "%s", obstacle->sentence);
    }
}

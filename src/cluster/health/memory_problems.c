/* The health problems of a data member's memory: full, low, too small, and evictions. */
#include "cluster/health/problems.h"

#include "base/number.h"
#include "cluster/health/health.h"
#include "cluster/known_members.h"
#include "cluster/memory/eviction.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/snapshots/catch_up.h"

#include <inttypes.h>

enum {
    PRESSED_MS = 1000,      /* Shorter memory pressure is ordinary backpressure. */
    EVICTED_MS = 60 * 1000, /* An eviction is reported for this long. */
};

static void check_memory(const struct kvapp_node *node, struct health *health)
{
    const struct memory_account *memory = &node->memory;
    char text[HEALTH_SENTENCE_SIZE];
    uint64_t member = 0;
    if (state_machine_lacks_memory(&node->machine)) {
        health_add(health, HEALTH_MEMORY_FULL, node->config.id,
                   "node %" PRIu64 " does not have enough memory to apply log entry %" PRIu64
                   ": add memory; the server then resumes automatically or after a restart",
                   node->config.id, kv_applied_index(node_kv(node)) + 1);
        return;
    }
    /* A learner's limit stops no writes. */
    const struct raft_member *self = node_member(&node->core, node->config.id);
    const enum memory_left left = self != NULL && !self->voter && !node_leads(node)
                                      ? MEMORY_ENOUGH
                                      : memory_look(memory, &member, text, sizeof text);
    if (left != MEMORY_ENOUGH) {
        health_add(health, left == MEMORY_FULL ? HEALTH_MEMORY_FULL : HEALTH_MEMORY_LOW, member,
                   "%s", text);
    } else if (memory_was_pressed(memory) &&
               io_now_us(node->io) >= memory_pressed_since_us(memory) + 1000 * PRESSED_MS) {
        memory_advise(MEMORY_CLIENTS, memory_of_clients(memory), text, sizeof text);
        health_add(
            health, HEALTH_MEMORY_LOW, node->config.id,
            "node %" PRIu64
            " does not have enough memory for large requests and replies, so they are delayed; %s",
            node->config.id, text);
    }
}

/* A cache whose members are all full is healthy. */
static void check_evictions(const struct kvapp_node *node, struct health *health)
{
    const struct memory_report *nearest = &memory_reports(&node->memory)->nearest;
    const uint64_t evicted_ms = eviction_last_ms(node->eviction);
    char size[SIZE_TEXT];
    char other[SIZE_TEXT];
    if (evicted_ms == 0 || shared_now_ms(&node->shared) > evicted_ms + EVICTED_MS) {
        return;
    }
    const uint64_t others = memory_reports_max_of_others(node, nearest->id);
    if (nearest->memory.kind == PEER_MEMORY_DISK) {
        health_add(health, HEALTH_EARLY_EVICTION, nearest->id,
                   "keys are evicted before memory is full, because a majority of the disks, such "
                   "as that of node %" PRIu64 ", has room for snapshots of only %s: add disk space",
                   nearest->id, number_describe_size(nearest->memory.state_max, size));
    } else if (others != UINT64_MAX && nearest->memory.state_max < others / 2) {
        health_add(health, HEALTH_EARLY_EVICTION, nearest->id,
                   "keys are evicted because node %" PRIu64
                   " has memory for only %s of data, while the other members have room for %s: "
                   "give it more memory, or make it a witness",
                   nearest->id, number_describe_size(nearest->memory.state_max, size),
                   number_describe_size(others, other));
    }
}

void memory_problems_find(const struct kvapp_node *node, struct health *health)
{
    char text[HEALTH_SENTENCE_SIZE];
    check_memory(node, health);
    check_evictions(node, health);
    if (catch_up_explain(node, text, sizeof text)) {
        health_add(health, HEALTH_TOO_SMALL, node->config.id, "%s", text);
    }
}

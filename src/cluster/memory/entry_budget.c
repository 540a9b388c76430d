#include "cluster/memory/entry_budget.h"

#include "base/amounts.h"
#include "cluster/memory/eviction.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "store/encoding/command_row.h"
#include "store/executor/executor.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    LARGEST_WRITE = ETCD_REQUEST_SIZE_MAX + 4 * SHORT_KEY_SIZE_MAX,
    DELETE_SHARES = 3,
    SCRATCH_STATES = 3, /* Rewriting the whole state needs at most this multiple of its weight. */
};

static struct entry_budget choose(const struct kvapp_node *node)
{
    /* Until memory is full, any one value fits. That takes a little of the reserve. */
    const uint64_t unlimited = UINT64_MAX / 4;
    const uint64_t left = least(memory_growth_left(&node->memory), unlimited);
    const uint64_t share = memory_share(&node->memory, unlimited);
    /* A cache's snapshot holds evicted keys. A write that needs their memory must be retried. */
    const uint64_t held = least(left, memory_held_by_snapshots(&node->memory));
    const uint64_t growth =
        least(memory_entry_room(&node->memory), unlimited) + larger(share, LARGEST_WRITE);
    const uint64_t most = larger(eviction_room_max(node), growth + held);
    return (struct entry_budget){.weight_max = kv_weight(node_kv(node)) + growth,
                                 .evictable = most - growth};
}

/* Returns the memory that an entry may use briefly: a third of what the system has beyond the limit
 * for the state. That is part of the reserve, or more under `maxmemory`. */
static uint64_t scratch_of(const struct kvapp_node *node)
{
    const uint64_t left = memory_entry_room(&node->memory);
    const uint64_t useful = SCRATCH_STATES * kv_weight(node_kv(node));
    return left >= useful ? 0 : least(minus(memory_system_left(&node->memory), left) / 3, useful);
}

/* Returns the scratch memory of a transaction or script. A cache grants none, and evicts keys. */
static uint64_t rollback_scratch_of(const struct kvapp_node *node)
{
    const uint64_t scratch = scratch_of(node);
    return scratch == 0 || memory_can_evict(&node->memory) ? 0 : scratch;
}

/* Scripts and XREADGROUP are not refused when memory is full, so each one would raise the ceiling.
 */
static void stop_growth_if_exhausted(const struct kvapp_node *node, struct entry_budget *budget)
{
    if (node->memory.exhausted_weight != 0) {
        /* A worker records that it has taken a job before it can delete the job. */
        const uint64_t weight = kv_weight(node_kv(node));
        const uint64_t most = least(weight, node->memory.exhausted_weight) + VALUE_SIZE_MAX / 4;
        budget->weight_max = larger(most, weight);
    }
}

/* A JOIN copies its upload, and may grow by the upload's size beyond its budget. */
static void leave_room_for_join(const struct kvapp_node *node, uint64_t size,
                                struct entry_budget *budget)
{
    const uint64_t weight = kv_weight(node_kv(node));
    const uint64_t room = least(memory_system_room(&node->memory), UINT64_MAX / 4);
    const uint64_t weight_max =
        least(budget->weight_max, larger(minus(weight + room, 2 * size), 1));
    budget->evictable += budget->evictable > 0 ? budget->weight_max - weight_max : 0;
    budget->weight_max = weight_max;
    budget->scratch = least(budget->scratch, minus(weight + room, weight_max + 2 * size));
}

struct entry_budget entry_budget_for_scripts(const struct kvapp_node *node)
{
    struct entry_budget budget = choose(node);
    budget.scratch = rollback_scratch_of(node);
    if (memory_is_full(&node->memory)) {
        stop_growth_if_exhausted(node, &budget);
    }
    return budget;
}

/* Whether a command may keep old values until it ends, for a rollback or for its reply. */
static bool keeps_old_values(struct slice command)
{
    const int64_t number = command_call_number(command);
    const struct command_row *row = number != 0 ? call_row(number) : NULL;
    return operation_is_batch(command.data[0]) || operation_has(command.data[0], RUNS_UPLOAD) ||
           (row != NULL && (row->traits & REMOVES_SCATTERED) != 0);
}

struct entry_budget entry_budget_for(const struct kvapp_node *node, struct slice command)
{
    if (!command_takes_budget(command)) {
        return (struct entry_budget){0};
    }
    struct entry_budget budget = choose(node);
    budget.work_max = work_of_time_limit(node->options.command_time_limit_ms);
    if (keeps_old_values(command)) {
        budget.scratch = rollback_scratch_of(node);
    }
    const uint64_t joined = memory_joined_size(command);
    if (joined > 0 && write_needs_space(command)) {
        leave_room_for_join(node, joined, &budget);
    }
    const uint64_t for_deletes = DELETE_SHARES * memory_share(&node->memory, UINT32_MAX);
    const uint64_t left = memory_entry_room(&node->memory);
    if ((left >= for_deletes && left >= kv_weight(node_kv(node))) || write_needs_space(command)) {
        return budget;
    }
    if (command_call_number(command) >= INTERNAL_CALL_FIRST) {
        /* Deleting etcd's keys adds to the history, until the next compaction. */
        budget.weight_max += scratch_of(node);
    } else if (left < for_deletes) {
        budget.weight_max += for_deletes;
        budget.scratch = minus(budget.scratch, for_deletes);
        stop_growth_if_exhausted(node, &budget);
    }
    return budget;
}

struct result entry_budget_exceeded(struct kvapp_node *node, const struct reply *reply,
                                    char sentence[ENTRY_BUDGET_SENTENCE_SIZE])
{
    const bool is_retried = reply->status == KV_ERR_BUSY;
    if (is_retried) {
        eviction_make_room(node, reply->count);
    } else {
        TRACE(&node->trace, TRACE_WARN,
              "a request was refused: it needs more memory than is available");
    }
    (void)snprintf(sentence, ENTRY_BUDGET_SENTENCE_SIZE,
                   "the request needs at least %" PRIu64
                   " KiB, more memory than is left, and had no effect: %s",
                   (reply->count + 1023) / 1024,
                   is_retried
                       ? "the cache is evicting keys, try again"
                       : memory_remedy(&node->memory,
                                       "split it, delete keys or give the servers more memory"));
    return (struct result){
        .reply.status = reply->status, .sentence = sentence, .is_out_of_memory = !is_retried};
}

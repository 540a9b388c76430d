#include "node/memory/entry_budget.h"

#include "commands/executor/executor.h"
#include "commands/internal_call.h"
#include "node/node.h"

#include <inttypes.h>
#include <stdio.h>

enum { LARGEST_WRITE = ETCD_REQUEST_SIZE_MAX + 4 * SHORT_KEY_SIZE_MAX, DELETE_SHARES = 3 };

struct entry_budget entry_budget_choose(const struct kvapp_node *node)
{
    /* Until memory is full, any one value fits. That takes a little of the reserve. */
    const uint64_t unlimited = UINT64_MAX / 4;
    const uint64_t left = memory_limit_left(&node->memory);
    const uint64_t share = memory_limit_share(&node->memory, unlimited);
    const uint64_t growth =
        (left < unlimited ? left : unlimited) + (share > LARGEST_WRITE ? share : LARGEST_WRITE);
    const uint64_t most = eviction_room_max(node);
    return (struct entry_budget){.weight_max = kv_weight(node->machine.kv) + growth,
                                 .evictable = most > growth ? most - growth : 0};
}

struct entry_budget entry_budget_for(const struct kvapp_node *node, struct slice command)
{
    if (node->level.used < LEVEL_BUDGETS || !command_takes_budget(command)) {
        return (struct entry_budget){0};
    }
    struct entry_budget budget = entry_budget_choose(node);
    if (node->level.used >= LEVEL_WORK) {
        budget.work_max = work_of_time_limit(node->options.command_time_limit_ms);
    }
    /* Deleting etcd's keys takes memory before it frees any, so it may use more of the reserve. */
    const uint64_t for_deletes = DELETE_SHARES * memory_limit_share(&node->memory, UINT32_MAX);
    if (memory_limit_left(&node->memory) < for_deletes && !write_needs_space(command)) {
        budget.weight_max += for_deletes;
        /* XREADGROUP is not refused when memory is full, so each one would raise the ceiling. */
        if (memory_limit_is_exhausted(&node->memory) &&
            command_call_number(command) < INTERNAL_CALL_FIRST) {
            budget.weight_max = kv_weight(node->machine.kv) + 1; /* 0 means no budget */
        }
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
        TRACE(&node->trace, TRACE_WARN, "a request was refused: it needs more memory than is left");
    }
    (void)snprintf(sentence, ENTRY_BUDGET_SENTENCE_SIZE,
                   "the request needs at least %" PRIu64
                   " KiB, more than is left, and had no effect: %s",
                   (reply->count + 1023) / 1024,
                   is_retried ? "the cache is evicting keys, try again"
                              : "split it, delete keys or give the servers more memory");
    return (struct result){
        .reply.status = reply->status, .sentence = sentence, .is_out_of_memory = !is_retried};
}

#include "cluster/memory/ceiling.h"

#include "base/mutation.h"
#include "cluster/feature.h"
#include "cluster/memory/eviction.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/state_machine/replay.h"

enum {
    /* Smaller allocations are temporary buffers. Trees only allocate slabs and larger blocks. */
    TREE_ALLOCATION_MIN = LIMIT(16 * 1024, 1024),
    OVERHEAD_PARTS = 16, /* of the memory of evicted keys, which stays in partly used pages */
};

/* Much of `allocated` may have been freed again, so only a new reading can say no. */
static bool stays_above(struct memory_account *memory, uint64_t line, uint64_t size)
{
    if (memory->free < line + memory->allocated + size && memory->allocated > 0) {
        memory_read(memory);
    }
    return memory->free >= line + memory->allocated + size || MUTATION(no_ceiling);
}

static bool has_copied_trees(const struct memory_account *memory)
{
    return memory->trees > kv_memory(node_kv(memory->node)) + CLIENT_MEMORY_MIN;
}

bool memory_awaits_snapshot(struct memory_account *memory, size_t size)
{
    return size >= TREE_ALLOCATION_MIN && snapshot_holds_state(memory->node->snapshot) &&
           !stays_above(memory, memory_high_line(memory), size) &&
           (memory->needs_compaction || has_copied_trees(memory));
}

bool memory_must_drop_forks(struct memory_account *memory)
{
    return has_copied_trees(memory) && !stays_above(memory, memory_critical_line(memory), 0);
}

bool memory_is_above_floor(struct memory_account *memory, size_t size)
{
    return stays_above(memory, memory->kept / 4, size);
}

bool memory_has_shrunk_below(const struct memory_account *memory, uint64_t size)
{
    return size > minus(memory->limit, memory_reserve_of(memory->limit)) &&
           kv_memory(node_kv(memory->node)) <= memory_capacity(memory);
}

struct fork_memory memory_of_new_fork(struct memory_account *memory)
{
    const uint64_t room = memory_request_room(memory);
    return (struct fork_memory){.trees = memory->trees,
                                .room = room,
                                .least_room = least(room, memory_system_room(memory))};
}

void memory_end_fork(struct memory_account *memory)
{
    if (memory->has_large_fork) {
        memory_note_large_request(memory); /* until the heap is trimmed */
    }
    memory->has_large_fork = false;
}

size_t memory_limit_lua(struct memory_account *memory, struct fork_memory *used, size_t held,
                        size_t wanted)
{
    const size_t limit = memory_script_limit(memory, held, wanted);
    used->missing = larger(used->missing, minus(wanted, limit));
    memory->has_large_fork |= least(wanted, limit) > CLIENT_MEMORY_MIN;
    return limit;
}

void memory_check_fork(struct memory_account *memory, const struct fork_memory *used,
                       struct kv *fork, size_t size)
{
    const uint64_t taken = minus(memory->trees, used->trees) + size;
    memory->has_large_fork |= taken > CLIENT_MEMORY_MIN;
    if (taken > CLIENT_MEMORY_MIN && !stays_above(memory, memory_critical_line(memory), size)) {
        kv_fork_refuse_memory(fork, taken);
    }
}

/* Nobody knows how much more the script needs, so each attempt gets half as much again, until the
 * share of temporary memory is used up. */
bool memory_evicts_for_script(struct memory_account *memory, const struct fork_memory *used)
{
    const uint64_t step = used->least_room / 2;
    if (!memory_can_evict(memory)) {
        return false;
    }
    const uint64_t gain = minus(memory_room_max(memory), used->room + memory->requests_hold);
    const uint64_t most = used->room + gain - gain / OVERHEAD_PARTS;
    if (most >= used->room + larger(used->missing, step / 2)) {
        (void)memory_demand(memory, DEMAND_OF_SCRIPT,
                            least(used->room + larger(used->missing, step), most));
        return true;
    }
    /* Another member may limit the script's changes. It reports the gain of evictions later. */
    return used->missing == 0 && used->least_room < used->room - used->room / OVERHEAD_PARTS &&
           (memory->demands[DEMAND_OF_SCRIPT].free != 0 || eviction_frees_more(memory->node, step));
}

/* Returns the most that an entry may allocate, as far as its budget tells. */
static uint64_t budgeted_size(const struct kvapp_node *node, struct slice bytes)
{
    struct command command;
    if (bytes.size == 0 || command_decode(bytes, &command) != 0) {
        return 0;
    }
    const uint64_t growth = minus(command.budget.weight_max, kv_weight(node_kv(node)));
    /* The effects of a script have no limit. They fitted when they were first applied. */
    const bool is_replayed = replay_was_applied(node->replay, kv_applied_index(node_kv(node)) + 1);
    const bool counts = growth < UINT64_MAX / 8 || (is_replayed && node->memory.needs_compaction);
    return (counts ? growth : 0) + command.budget.scratch + 2 * memory_joined_size(bytes);
}

bool memory_awaits_compaction(struct memory_account *memory, struct slice command)
{
    const struct kvapp_node *node = memory->node;
    if (memory_compactable(memory) < memory->share || features_share_state(node)) {
        return false;
    }
    /* A snapshot hinders compaction, and most entries fit into the holes meanwhile. */
    const uint64_t size = budgeted_size(node, command);
    const bool waits = (size > 0 && !stays_above(memory, memory_critical_line(memory), size)) ||
                       (!snapshot_holds_state(node->snapshot) &&
                        !stays_above(memory, memory_high_line(memory), 0));
    memory->needs_compaction = memory->needs_compaction || waits;
    return waits;
}

bool memory_awaits_release(const struct memory_account *memory)
{
    return memory->free < memory_high_line(memory) && memory_soon_free(memory) > CLIENT_MEMORY_MIN;
}

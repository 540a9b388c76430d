/*
 * Whether a member that is new, or has been away, can hold the data. The functions are declared in
 * account.h.
 */
#include "cluster/memory/account.h"

#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "io/share.h"

uint64_t memory_capacity(const struct memory_account *memory)
{
    const uint64_t measured = memory->measured_max;
    return measured == UINT64_MAX ? measured
                                  : larger(measured + memory->busy_overhead, memory->lasting_max);
}

uint64_t memory_capacity_at_start(const struct kvapp_node *node)
{
    struct io_memory system;
    io_memory(node->io, &system);
    const uint64_t max = node->options.memory_max;
    uint64_t capacity = max == 0 ? UINT64_MAX : minus(max, system.used);
    for (size_t i = 0; i < system.limit_count; i++) {
        const struct io_memory_limit *limit = &system.limits[i];
        capacity = least(capacity, minus(limit->available, memory_reserve_of(limit->size)));
    }
    return capacity;
}

bool memory_is_like_voters(uint64_t capacity, uint64_t indexes, uint64_t voters_max)
{
    const uint64_t total = least(voters_max, UINT64_MAX - indexes) + indexes;
    return capacity >= total - total / RESERVE_PARTS;
}

bool memory_is_too_small(uint64_t capacity, uint64_t keys, uint64_t indexes, uint64_t voters_max)
{
    return minus(capacity, indexes) < keys && !memory_is_like_voters(capacity, indexes, voters_max);
}

/* ---- shares of a machine ---- */

uint64_t memory_share_of_machine(const struct memory_account *memory)
{
    return io_memory_of_others(memory->node->io, memory->limit) == 0 ? 0 : memory->limit;
}

/* Leader: finds the smallest share of a machine that a data voter has, or 0. Returns false if a
 * voter or its successor is away or behind. */
static bool find_smallest_share(const struct memory_account *memory, uint64_t *ret_size)
{
    const struct kvapp_node *node = memory->node;
    const struct raft_membership *membership = newest_members(node);
    uint64_t smallest = memory_share_of_machine(memory);
    for (size_t i = 0; i < membership->count; i++) {
        const uint64_t id = membership->members[i].id;
        uint64_t size;
        if (id == node->config.id || membership->members[i].keep_learner ||
            member_is_witness(node, id)) {
            continue;
        }
        if (!membership->members[i].voter ||
            member_is_behind(node, raft_match_index(node->core.raft, id)) ||
            !memory_reports_find_share(&memory->members, io_now_us(node->io), id, &size)) {
            return false;
        }
        smallest = size != 0 && (smallest == 0 || size < smallest) ? size : smallest;
    }
    *ret_size = smallest;
    return true;
}

void memory_add_absent_share(struct memory_account *memory, struct io_memory *system)
{
    struct kvapp_node *node = memory->node;
    uint64_t size = node->facts->share_size;
    memory->absent_share = 0;
    if (!node_leads(node)) {
        return;
    }
    if (find_smallest_share(memory, &size)) {
        own_facts_set_share_size(node->facts, size);
    } else if (!memory->is_cache && size != 0 && size < memory->limit &&
               system->limit_count < IO_MEMORY_LIMITS_MAX) {
        memory->absent_share = size;
        system->limits[system->limit_count++] = (struct io_memory_limit){
            .kind = IO_MEMORY_GROUP, .size = size, .available = minus(size, system->used)};
    }
}

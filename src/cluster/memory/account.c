#include "cluster/memory/account.h"

#include "base/memory.h"
#include "cluster/memory/ceiling.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "store/tree/tree_memory.h"
#include "store/values/changes.h"

enum {
    KEPT_MAX = 32 * 1024 * 1024,
    STEP_MIN = 512 * 1024,
    PRESSED_INTERVAL_US = 2 * 1000,
    SOCKETS_INTERVAL_US = 20 * 1000,
};

void memory_init(struct memory_account *memory, struct kvapp_node *node)
{
    *memory = (struct memory_account){
        .node = node, .available_if_empty = UINT64_MAX, .used_idle = UINT64_MAX};
    slabs_init(&memory->slabs);
    memory_reports_compare(&memory->members, 0, &(struct limiting_voters){0});
    memory_judge_pressure(memory);
    memory_judge_capacity(memory, &memory->system, 0);
    memory_set_allowances(memory);
}

void memory_done(struct memory_account *memory)
{
    slabs_trim(&memory->slabs);
}

void memory_account_use(struct memory_account *memory)
{
    memory_count(memory == NULL ? NULL : &memory->allocated);
    tree_memory_count(memory == NULL ? NULL : &memory->trees);
    tree_memory_use(memory == NULL ? NULL : &memory->slabs);
}

void memory_step(struct kvapp_node *node)
{
    struct memory_account *memory = &node->memory;
    const uint64_t now_us = io_now_us(node->io);
    memory_report_if_due(memory);
    if (memory->allocated >= memory->step || now_us >= memory->read_us) {
        memory_read(memory);
    }
    if (memory->is_cache) {
        memory_reports_hear_held(&memory->members, now_us, node->config.id, memory->held);
        memory_compare_members(memory);
    }
    if (memory->refused_us != 0) {
        memory_check_recovery(memory);
    }
}

void memory_update_limit(struct kvapp_node *node)
{
    if (node->memory.max != memory_configured_max(&node->memory)) {
        memory_refresh(&node->memory);
        memory_report_if_due(&node->memory);
    }
}

/* ---- readings ---- */

/* Returns the memory to keep free for the temporary copies of the next large reply to a write.
 * Pressure slows such replies down, but does not stop them. */
static uint64_t room_for_next_reply(const struct memory_account *memory)
{
    const bool is_likely =
        memory_had_large_reply(memory) &&
        io_now_us(memory->node->io) - memory->large_reply_us < MEMORY_INTERVAL_US;
    return is_likely ? least(REPLY_COPIES * memory->largest_reply, memory->kept / 2) : 0;
}

void memory_judge_pressure(struct memory_account *memory)
{
    const uint64_t buffers = memory->clients.buffers;
    memory->limit = io_memory_smallest(&memory->system);
    memory->free = UINT64_MAX / 16;
    for (size_t i = 0; i < memory->system.limit_count; i++) {
        memory->free = least(memory->free, memory->system.limits[i].available);
    }
    memory->kept = least(memory_reserve_of(memory->limit) / 2, KEPT_MAX);
    /* The kernel does not count the unused capacity of buffers, so leave room for it. The buffers
     * of an accepted large request no longer grow, and are left out. */
    const uint64_t growing = minus(buffers, memory->promised / (REQUEST_COPIES - 2) * 2);
    const int64_t spare = (int64_t)memory->free - (int64_t)(memory->kept + growing / 2);
    const int64_t guaranteed = CLIENT_MEMORY_MIN - (int64_t)buffers;
    memory->spare = spare > guaranteed ? spare : guaranteed;
    const uint64_t next = room_for_next_reply(memory);
    if (memory->spare >= 0) {
        memory->pressure = PRESSURE_NONE;
    } else if (memory->free < memory_critical_line(memory) + next ||
               (uint64_t)-memory->spare + next > memory->kept) {
        memory->pressure = PRESSURE_CRITICAL;
    } else {
        memory->pressure = PRESSURE_SHORT;
    }
    memory->allocated = 0;
    memory->step = memory->spare / 2 > STEP_MIN ? (uint64_t)memory->spare / 2 : STEP_MIN;
}

static void ask_kernel(struct memory_account *memory)
{
    io_memory(memory->node->io, &memory->system);
    memory_judge_pressure(memory);
    memory_set_allowances(memory);
}

static uint64_t interval_us(const struct memory_account *memory)
{
    if (memory_is_needed(memory->node) || memory->demand != 0 || memory->clients.forwarded > 0 ||
        memory_awaits_release(memory)) {
        return PRESSED_INTERVAL_US;
    }
    return memory->clients.sockets_max > memory->step ? SOCKETS_INTERVAL_US : MEMORY_INTERVAL_US;
}

void memory_trim_now(struct memory_account *memory)
{
    const uint64_t now_us = io_clock_us(memory->node->io);
    const uint64_t used = memory->system.used;
    slabs_trim(&memory->slabs);
    memory_trim();
    ask_kernel(memory);
    memory->trimmed_us = io_clock_us(memory->node->io);
    memory->trim_took_us = memory->trimmed_us - now_us;
    memory->trimmed_state = memory->state;
    memory->unused_min = memory_unused(memory);
    memory->freed = 0;
    /* The last report may have counted on this trim to meet the demand. */
    if (minus(used, memory->system.used) >= memory->share || memory->demand > memory->free) {
        memory_refresh(memory);
    }
}

void memory_read(struct memory_account *memory)
{
    struct kvapp_node *node = memory->node;
    const bool was_pressed = memory->pressure != PRESSURE_NONE;
    memory->clients = node->shared.callbacks->measure_clients(node);
    memory->holes = slabs_holes(&memory->slabs);
    ask_kernel(memory);
    const uint64_t now_us = io_clock_us(node->io);
    for (enum demand_owner owner = 0; owner < DEMAND_OWNERS && memory->demand != 0; owner++) {
        if (memory->demands[owner].free != 0 && now_us >= memory->demands[owner].until_us) {
            memory_end_wait(memory, owner);
        }
    }
    memory_judge_holes(memory);
    if (memory_should_trim(memory, now_us)) {
        memory_trim_now(memory);
    }
    memory->read_us = now_us + interval_us(memory);
    const bool is_pressed = memory->pressure != PRESSURE_NONE;
    if (is_pressed && !was_pressed) {
        memory->pressed_us = now_us;
        memory_refresh(memory); /* A cache starts to evict immediately. */
    }
    node->shared.more_work = node->shared.more_work || is_pressed != was_pressed;
}

void memory_note_freed(struct memory_account *memory, uint64_t size)
{
    memory->freed += size;
    memory->step = 0;
}

void memory_note_large_request(struct memory_account *memory)
{
    memory->large_until_us = io_now_us(memory->node->io) + MEMORY_INTERVAL_US;
}

bool memory_is_needed(const struct kvapp_node *node)
{
    return node->memory.pressure != PRESSURE_NONE || node->shared.has_starved_reads ||
           node->memory.wanted != 0;
}

uint64_t memory_configured_max(const struct memory_account *memory)
{
    const struct kvapp_node *node = memory->node;
    const uint64_t of_cluster = (uint64_t)kv_setting(node_kv(node), SETTING_MAXMEMORY)->number;
    return of_cluster != 0 ? of_cluster : node->options.memory_max;
}

struct memory_usage memory_usage_of_state(const struct memory_account *memory)
{
    const struct map *map = kv_map(node_kv(memory->node));
    if (map == NULL) {
        return memory->usage;
    }
    const uint64_t history = kv_history_bytes(map);
    const uint64_t stream = changes_size(map).memory;
    const uint64_t keys = minus(kv_memory(node_kv(memory->node)), history + stream);
    return (struct memory_usage){{
        [MEMORY_KEYS] = keys,
        [MEMORY_ETCD_HISTORY] = history,
        [MEMORY_CHANGE_STREAM] = stream,
        [MEMORY_INDEXES] = memory->indexes,
    }};
}

struct memory_usage memory_usage_now(const struct kvapp_node *node)
{
    const struct client_totals totals = node->shared.callbacks->measure_clients(node);
    struct memory_usage usage = memory_usage_of_state(&node->memory);
    usage.bytes[MEMORY_CLIENTS] = totals.buffers + totals.connections;
    return usage;
}

/* ---- waiting for memory ---- */

/* Much of `allocated` may have been freed again, so it must stay a small part of the result. */
uint64_t memory_request_room(struct memory_account *memory)
{
    if (memory->allocated >= least(memory->step, larger(memory->free / 8, STEP_MIN))) {
        memory_read(memory);
    }
    return minus(memory->free, memory_critical_line(memory) + memory->allocated);
}

uint64_t memory_room_max(const struct memory_account *memory)
{
    return minus(memory->reclaimable, memory_critical_line(memory));
}

static void set_demand(struct memory_account *memory, enum demand_owner owner, struct demand demand)
{
    memory->demands[owner] = demand;
    memory->demand = 0;
    for (size_t i = 0; i < DEMAND_OWNERS; i++) {
        memory->demand = larger(memory->demand, memory->demands[i].free);
    }
}

bool memory_demand(struct memory_account *memory, enum demand_owner owner, uint64_t needed)
{
    memory_note_large_request(memory);
    const uint64_t room = memory_request_room(memory);
    if (needed <= room) {
        return true;
    }
    const uint64_t before = memory->demands[owner].free;
    const uint64_t free = larger(before, memory->free + (needed - room));
    set_demand(memory, owner,
               (struct demand){free, io_now_us(memory->node->io) + MEMORY_INTERVAL_US});
    if (free > before) {
        memory_refresh(memory);
        memory->node->shared.more_work = true;
    }
    if (before == 0) {
        memory_read(memory); /* Perhaps a trim is enough. */
    }
    const bool fits = needed <= memory_request_room(memory);
    if (fits && before == 0) {
        memory_end_wait(memory, owner);
    }
    return fits;
}

void memory_end_wait(struct memory_account *memory, enum demand_owner owner)
{
    set_demand(memory, owner, (struct demand){0});
    memory_refresh(memory);
}

void memory_demand_trim(struct memory_account *memory, uint64_t missing)
{
    set_demand(memory, DEMAND_OF_LUA, (struct demand){memory->free + missing, UINT64_MAX});
    memory_read(memory);
    set_demand(memory, DEMAND_OF_LUA, (struct demand){0});
}

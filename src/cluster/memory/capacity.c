/*
 * How large the state may become on this server. The functions are declared in account.h.
 *
 * A cache's request limit is based on the memory that would be free without the evictable keys.
 * Otherwise a request that works on an empty cache would fail once the cache is full.
 *
 * A reading includes the temporary memory of requests. The capacity that is reported lets that
 * memory take only its share of the lasting capacity, however many requests there are:
 *
 *     a cache   ├──────────── protected ────────────┼─── the share ───┼─ reserve ─┤
 *     a store   ├───────────────────── protected ─────────────────────┼─ reserve ─┤
 *                                                              lasting capacity
 *
 * Requests may also use protected memory while it is free, but must yield it when the data grows.
 */
#include "cluster/memory/account.h"

#include "base/memory.h"
#include "cluster/disk/small_disk.h"
#include "cluster/feature.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/witness/witness.h"
#include "store/large_values/uploads.h"
#include "store/values/victims.h"

enum {
    UNTOUCHED_PARTS = 4, /* of the reserve, which the state never uses */
    SHARE_PARTS = 80,    /* of the limit. The reserve has room for eight kinds of buffers. */
    SHARE_MIN = 256 * 1024,
    /* At a follower, a reply of 4 MiB to a write is in six buffers at once. */
    SMALL_RESERVE = 32 * 1024 * 1024,
    /* Overhead beyond this is taken for fragmentation, which lasts. */
    BUSY_OVERHEAD_MAX = MEMORY_OVERHEAD / 2,
    DOUBT_PARTS = 10, /* of the lasting capacity, by which its estimate may be too high */
};

uint64_t memory_reserve_of(uint64_t size)
{
    return larger(size / RESERVE_PARTS, least(SMALL_RESERVE, minus(size, MEMORY_OVERHEAD) / 3));
}

/*
 * While the system has less than the reserve, the state can only use memory that it has freed. But
 * those holes may be too small for new values, or a snapshot may still use them. So the state grows
 * in steps for which the system has enough memory anyway.
 */
static uint64_t state_max(const struct io_memory_limit *one, uint64_t reserve, uint64_t freed,
                          uint64_t state)
{
    if (one->available >= reserve) {
        return state + freed + (one->available - reserve);
    }
    const uint64_t missing = reserve - one->available;
    /* A reserve that was raised for clients must stay theirs, except for its last quarter. */
    const bool is_raised = reserve > one->size / RESERVE_PARTS;
    const uint64_t quarter = reserve / UNTOUCHED_PARTS;
    const uint64_t step = minus(one->available, is_raised ? reserve - quarter : quarter);
    return step == 0 || freed <= missing ? minus(state, missing)
                                         : state + least(freed - missing, step);
}

static bool is_exhausted(const struct peer_memory *report, uint64_t reserve)
{
    return report->kind != PEER_MEMORY_OPTION && report->kind != PEER_MEMORY_DISK &&
           report->available < reserve / UNTOUCHED_PARTS;
}

static void lower(struct peer_memory *nearest, struct peer_memory other)
{
    *nearest = other.state_max < nearest->state_max ? other : *nearest;
}

static uint64_t smallest_limit(const struct io_memory *system, uint64_t max)
{
    return least(io_memory_smallest(system), max == 0 ? UINT64_MAX : max);
}

/* Returns the part of the overhead that requests hold, and notes the rest. */
static uint64_t split_overhead(struct memory_account *memory, uint64_t overhead)
{
    const uint64_t rest = minus(overhead, memory->requests_hold);
    const uint64_t before = memory->lasting_overhead;
    /* Buffers are not always resident, so their size alone must not lower the estimate. */
    const uint64_t if_large = least(overhead, before);
    memory->lasting_overhead =
        memory->has_large_request && before != 0 ? if_large : larger(rest, if_large);
    return overhead - memory->lasting_overhead;
}

void memory_judge_capacity(struct memory_account *memory, const struct io_memory *system,
                           uint64_t state)
{
    static const enum peer_memory_kind kinds[] = {
        [IO_MEMORY_MACHINE] = PEER_MEMORY_MACHINE,
        [IO_MEMORY_GROUP] = PEER_MEMORY_GROUP,
        [IO_MEMORY_PROCESS] = PEER_MEMORY_PROCESS,
    };
    const uint64_t freed = memory_track_holes(memory, &memory->peak, system->used, state);
    const uint64_t smallest = smallest_limit(system, memory->max);
    const uint64_t tenth = smallest / RESERVE_PARTS;
    /* A cache must not evict keys for what compaction frees. Its entries wait for that instead. */
    const uint64_t soon_free = memory->is_cache ? memory_compactable(memory) : 0;
    memory->own =
        (struct peer_memory){.size = UINT64_MAX, .available = UINT64_MAX, .state_max = UINT64_MAX};
    memory->is_exhausted = false;
    const uint64_t overhead = minus(system->used, freed + state);
    const uint64_t temporary = split_overhead(memory, overhead);
    memory->lasting_max = UINT64_MAX;
    memory->reclaimable = least(io_memory_available(system), UINT64_MAX / 16) + temporary;
    for (size_t i = 0; i < system->limit_count; i++) {
        const struct io_memory_limit *one = &system->limits[i];
        const uint64_t of_size = memory_reserve_of(one->size);
        const uint64_t reserve = of_size > one->size / RESERVE_PARTS ? of_size : tenth;
        /* `ulimit` limits address space, which trimming the heap does not release. */
        const uint64_t holes = one->kind == IO_MEMORY_PROCESS
                                   ? memory_track_holes(memory, &memory->ulimit_peaks[i],
                                                        one->size - one->available, state)
                                   : freed;
        /* If other programs use nearly all memory, deleting a small state would not help. */
        const uint64_t harmless = one->available / RESERVE_PARTS;
        struct io_memory_limit soon = *one;
        soon.available += soon_free;
        const struct peer_memory report = {
            .kind = kinds[one->kind],
            .size = one->size,
            .available = one->available,
            .state_max = larger(state_max(&soon, reserve, holes - soon_free, state), harmless),
        };
        memory->is_exhausted = memory->is_exhausted || is_exhausted(&report, tenth);
        lower(&memory->own, report);
        soon.available += temporary;
        const uint64_t lasting = state_max(&soon, reserve, holes - soon_free, state);
        memory->lasting_max = least(memory->lasting_max, larger(lasting, report.state_max));
    }
    if (memory->max != 0) {
        const bool is_kept = memory->has_large_request && memory->overhead != 0;
        memory->overhead = is_kept ? least(overhead, memory->overhead) : overhead;
        const uint64_t used = least(minus(system->used, freed), state + memory->overhead);
        const struct peer_memory report = {
            .kind = PEER_MEMORY_OPTION,
            .size = memory->max,
            .available = minus(memory->max, used),
            .state_max = larger(minus(state + memory->max, used), memory->state_min),
        };
        lower(&memory->own, report);
        const uint64_t lasting = minus(memory->max, memory->lasting_overhead);
        memory->lasting_max = least(memory->lasting_max, larger(lasting, report.state_max));
    }
    memory->measured_max = memory->own.state_max;
    const uint64_t counted = memory->own.kind == PEER_MEMORY_OPTION ? memory->overhead : overhead;
    memory->busy_overhead = least(minus(counted, memory->used_idle), BUSY_OVERHEAD_MAX);
    memory->state = state;
    memory->share = larger(smallest / SHARE_PARTS, SHARE_MIN);
}

bool memory_report_is_due(const struct memory_account *memory, uint64_t now_us, uint64_t state)
{
    const uint64_t change = minus(state, memory->state) + minus(memory->state, state);
    return now_us >= memory->report_us || change >= memory->share;
}

static uint64_t state_size(const struct kvapp_node *node)
{
    return kv_memory(node_kv(node)) + snapshot_load_memory(node->load) + node->memory.indexes;
}

/* Returns the size of the state plus `beside_state`. */
static uint64_t measure_state(struct memory_account *memory)
{
    const struct kvapp_node *node = memory->node;
    const uint64_t state = state_size(node);
    if (memory->is_cache != (kv_policy(node_kv(node)) != POLICY_NOEVICTION)) {
        memory->is_cache = !memory->is_cache;
        memory_refresh(memory);
    }
    const uint64_t lasting = memory->beside_state - memory->held; /* of replies and full syncs */
    memory->beside_state = 0;
    memory->held = 0;
    const bool has_snapshot = snapshot_holds_state(node->snapshot);
    if (!node->shared.has_dropped_state) {
        /* While an entry runs, the difference is its own growth, unless it has run out of memory.
         */
        const struct map *map = kv_map(node_kv(node));
        const bool is_temporary =
            has_snapshot || (map == NULL ? memory->wanted == 0 : map->garbage.count > 0);
        memory->beside_state = minus(memory->trees, state);
        memory->held = is_temporary ? minus(memory->beside_state, lasting) : 0;
    }
    return state + memory->beside_state;
}

/* ---- caches ---- */

bool memory_can_evict(const struct memory_account *memory)
{
    const struct kv *kv = node_kv(memory->node);
    const bool needs_expiry = policy_needs_expiry(kv_policy(kv));
    uint64_t count = 0;
    for (unsigned i = 0; i < DATABASES && memory->is_cache; i++) {
        const struct kv_key_counts counts = kv_database_counts(kv, i);
        count += needs_expiry ? counts.expiring : counts.stored;
    }
    const bool counts_stream = !needs_expiry && memory->usage.bytes[MEMORY_CHANGE_STREAM] > 0;
    return count > (counts_stream ? 1 : 0);
}

/* Finds out how much would be free if the cache had evicted all keys, and its clients were idle.
 * That does not change while the cache fills, unlike the sum of free memory and keys. */
static void look_at_empty_cache(struct memory_account *memory, const struct io_memory *system)
{
    const struct kv *kv = node_kv(memory->node);
    const uint64_t keys = memory_can_evict(memory) ? memory->usage.bytes[MEMORY_KEYS] : 0;
    const uint64_t used_if_empty = memory->used_idle + minus(kv_memory(kv), keys);
    memory->freeable = minus(system->used, used_if_empty);
    memory->exempt = kv_map(kv) == NULL ? memory->exempt : victims_exempt_memory(kv_map(kv));
    const uint64_t of_system =
        system->limit_count == 0 ? UINT64_MAX : io_memory_available(system) + memory->freeable;
    memory->available_if_empty =
        least(memory->max == 0 ? UINT64_MAX : minus(memory->max, used_if_empty), of_system);
    memory->headroom = of_system - memory->available_if_empty;
    memory->state_min = memory->available_if_empty / 4; /* whatever the overhead is */
}

/* Returns the size to which a cache must shrink for the demand. What a snapshot holds, and what
 * trimming or compaction gains, will be free without evictions. */
static uint64_t size_for_demand(const struct memory_account *memory, const struct io_memory *system)
{
    const uint64_t soon_free = memory_soon_free(memory) + memory_trimmable(memory);
    const uint64_t missing = minus(minus(memory->demand, io_memory_available(system)), soon_free);
    return missing == 0 || !memory_can_evict(memory) ? UINT64_MAX
                                                     : minus(state_size(memory->node), missing);
}

/* ---- temporary memory ---- */

static uint64_t uploads_size(const struct kvapp_node *node)
{
    const struct map *map = kv_map(node_kv(node));
    return map == NULL ? 0 : uploads_memory(map);
}

/* Other members recognize a large request by its uploads. */
static void find_temporary_memory(struct memory_account *memory)
{
    struct kvapp_node *node = memory->node;
    const uint64_t smallest = smallest_limit(&memory->system, memory->max);
    if (uploads_size(node) > 0 || memory->clients.buffers > smallest / CACHED_REQUEST_PARTS ||
        memory->has_large_fork || state_machine_paused_call(&node->machine) == STATE_CALL_QUERY) {
        memory_note_large_request(memory);
    }
    memory->has_large_request = io_now_us(node->io) < memory->large_until_us;
    memory->requests_hold =
        minus(memory->clients.buffers, CLIENT_MEMORY_MIN) + features_read_memory(node);
}

/* An upload is part of the state, but belongs to the share. */
static uint64_t protected_in_cache(const struct memory_account *memory)
{
    const uint64_t size = memory_protected_size(memory->lasting_max, memory->exempt);
    return least(size + uploads_size(memory->node), memory->lasting_max);
}

/*
 * While large requests never pause, lasting overhead looks temporary. So near its capacity, a store
 * gets only enough for small writes. It grows only into memory that is really free, and the
 * resulting pressure makes the requests release theirs.
 */
static uint64_t protected_in_store(const struct memory_account *memory)
{
    const uint64_t lasting = minus(memory->lasting_max, memory->is_cache ? 0 : memory->held);
    const uint64_t certain =
        larger(lasting - lasting / DOUBT_PARTS, memory->fitting_state + memory->share);
    return least(least(lasting, certain),
                 state_size(memory->node) + minus(memory->free, memory->kept / 2));
}

/* Raises the capacity if temporary memory has taken more than its share. */
static void protect_state(struct memory_account *memory)
{
    const uint64_t state = state_size(memory->node);
    const bool can_evict = memory_can_evict(memory);
    if (state <= memory->own.state_max) {
        memory->fitting_state = state;
    }
    const uint64_t size = can_evict ? protected_in_cache(memory) : protected_in_store(memory);
    memory->own.state_max = larger(memory->own.state_max, size);
    if (can_evict) {
        const uint64_t holes = memory_reusable(memory, memory->system.used, memory->state);
        memory->reclaimable += least(minus(state, size), memory->freeable) + memory->beside_state +
                               minus(holes, memory->pinned_holes);
    }
}

/* ---- the report ---- */

uint64_t memory_log_cache_size(const struct memory_account *memory)
{
    const uint64_t size = memory->node->options.cache_size;
    const uint64_t limit = smallest_limit(&memory->system, memory->cluster_max);
    return size == LOG_CACHE_SIZE_DEFAULT ? larger(size / 4, least(size, limit / 128)) : size;
}

/* Returns the last reading as it will soon be: the log's cache fills up, and copies of a value
 * share their memory only until one of them changes or a snapshot is loaded. */
static struct io_memory expected(const struct memory_account *memory)
{
    const struct kvapp_node *node = memory->node;
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    const uint64_t promised = minus(memory_log_cache_size(memory), stats.cache_bytes) +
                              minus(state_size(node), memory->trees);
    struct io_memory system = memory->system;
    system.used += promised;
    for (size_t i = 0; i < system.limit_count; i++) {
        system.limits[i].available = minus(system.limits[i].available, promised);
    }
    return system;
}

/* Retunes malloc when the limit changes, because malloc_trim() does not shrink the arenas of other
 * threads. That affects the whole process, so only a node that also handles signals does it. */
static void read_max(struct memory_account *memory)
{
    const uint64_t max = memory_configured_max(memory);
    if (max != memory->max && memory->node->options.handle_signals) {
        memory_tune_heap(smallest_limit(&memory->system, max));
    }
    memory->overhead = max == memory->max ? memory->overhead : 0;
    memory->max = max;
    const int64_t cluster_max = kv_setting(node_kv(memory->node), SETTING_MAXMEMORY)->number;
    if (memory->cluster_max != (uint64_t)cluster_max) {
        memory->cluster_max = (uint64_t)cluster_max;
        memory_reports_forget_options(&memory->members);
    }
    storage_resize_cache(memory->node->core.storage, memory_log_cache_size(memory));
}

/* A cache reports what its snapshot holds separately, because writes can wait for that. */
static uint64_t cost_of_frozen_roots(const struct memory_account *memory)
{
    if (memory->own.kind == PEER_MEMORY_OPTION) {
        return 0;
    }
    return memory->beside_state - (memory->is_cache ? memory->held : 0);
}

/* Converts a capacity for keys and indexes to one for keys, whose size is all that the leader
 * knows. Indexes are assumed to grow and shrink with the keys. */
static uint64_t without_indexes(uint64_t capacity, uint64_t keys, uint64_t indexes)
{
    if (indexes == 0) {
        return capacity;
    }
    /* The ratio of indexes to keys is unreliable in a nearly empty store, so dampen it. */
    const uint64_t sample = capacity > keys + indexes ? keys + capacity / 8 : keys;
    const double room = (double)capacity - (double)(keys + indexes);
    return (uint64_t)((double)keys + room * (double)sample / (double)(sample + indexes) + 0.5);
}

/* Indexes that would not fit beside the keys get no reservation, since that would only stop writes
 * until the rebuild has failed. */
static uint64_t without_reservation(const struct memory_account *memory, uint64_t capacity)
{
    const uint64_t keys = state_size(memory->node) - memory->indexes;
    const bool would_fit =
        minus(keys + memory->reserved_indexes, SCAN_SHARES * memory->share) <= capacity;
    return would_fit ? minus(capacity, memory->reserved_indexes) : capacity;
}

static uint64_t for_keys(const struct memory_account *memory, uint64_t capacity)
{
    const struct kvapp_node *node = memory->node;
    /* Outside a cache, an index that turns out not to fit must not stop writes meanwhile. */
    const uint64_t ignored =
        memory->is_cache ? 0
                         : least(memory->provisional_indexes, (SCAN_SHARES + 2) * memory->share);
    const uint64_t own = least(
        without_indexes(capacity, state_size(node) - memory->indexes, memory->indexes - ignored),
        without_reservation(memory, capacity));
    /* A cache also makes room for the indexes that this member has yet to build. */
    const struct copy_response *leader = catch_up_leader(node->catch_up);
    return leader->is_cache && !node_leads(node)
               ? least(own, without_indexes(capacity, leader->state_size, leader->index_size))
               : own;
}

/* A witness's memory limits nothing, so it reports only its disk. */
static void report_disk_if_due(struct memory_account *memory)
{
    const struct kvapp_node *node = memory->node;
    const uint64_t now_us = io_now_us(node->io);
    memory->is_cache = witness_leader_is_cache(node->witness);
    memory->share = WITNESS_BUFFER_SIZE;
    if (now_us >= memory->report_us) {
        struct peer_memory report = small_disk_limit(node->small_disk);
        report.state_max = report.state_max != 0 ? report.state_max : UINT64_MAX;
        memory->report_us = now_us + MEMORY_INTERVAL_US;
        memory_reports_hear(&memory->members, now_us, node->config.id, &report);
    }
}

void memory_report_if_due(struct memory_account *memory)
{
    const struct kvapp_node *node = memory->node;
    if (node->config.is_witness) {
        report_disk_if_due(memory);
        return;
    }
    const uint64_t now_us = io_now_us(node->io);
    const uint64_t state = measure_state(memory);
    if (!memory_report_is_due(memory, now_us, state)) {
        return;
    }
    memory_read(memory);
    read_max(memory);
    struct io_memory system = expected(memory);
    memory_add_absent_share(memory, &system);
    memory->report_us = now_us + MEMORY_INTERVAL_US;
    memory->used_idle = least(memory->used_idle, minus(system.used, state));
    memory->freeable = 0;
    memory->state_min = 0;
    memory->usage = memory_usage_of_state(memory);
    find_temporary_memory(memory);
    if (memory->is_cache) {
        look_at_empty_cache(memory, &system);
    }
    memory_judge_capacity(memory, &system, state);
    if (!memory->is_cache) {
        memory->available_if_empty = memory->own.available;
    }
    memory_set_allowances(memory);
    if (memory->own.state_max != UINT64_MAX) {
        const uint64_t rest = minus(memory->own.state_max, cost_of_frozen_roots(memory));
        memory->own.state_max = least(rest, size_for_demand(memory, &system));
        protect_state(memory);
        memory->usual_max = for_keys(memory, memory->lasting_max);
        struct peer_memory report = memory->own;
        report.state_max = for_keys(memory, report.state_max);
        report.is_rebuilding = memory->reserved_indexes > 0 || catch_up_forbids_leading(node);
        report.is_compacting = memory->needs_compaction;
        memory_reports_hear(&memory->members, now_us, node->config.id, &report);
    }
    const struct peer_memory disk = small_disk_limit(node->small_disk);
    if (disk.state_max != 0) {
        memory_reports_hear(&memory->members, now_us, node->config.id, &disk);
    }
    memory_compare_members(memory);
}

/* A follower only has its own report. It applies that even as a learner, for its own figures. */
static void find_voters(const struct kvapp_node *node, struct limiting_voters *ret_voters)
{
    const struct raft_membership *membership = newest_members(node);
    const bool leads = node->core.role == RAFT_LEADER;
    ret_voters->count = 0;
    ret_voters->is_cache = node->memory.is_cache;
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        const bool is_self = member->id == node->config.id;
        if (member->voter || member->voter_old || is_self) {
            const bool is_behind =
                leads && member_is_behind(node, raft_match_index(node->core.raft, member->id));
            ret_voters->at[ret_voters->count].id = member->id;
            ret_voters->at[ret_voters->count].is_away =
                leads && !is_self && !member_takes_part(&node->shared, member->id);
            ret_voters->at[ret_voters->count++].keeps_up = is_self || !is_behind;
        }
    }
}

void memory_compare_members(struct memory_account *memory)
{
    const struct kvapp_node *node = memory->node;
    struct limiting_voters voters;
    find_voters(node, &voters);
    memory_reports_compare(&memory->members, io_now_us(node->io), &voters);
    /* A report does not tell the member's reserve, so this assumes the largest that it may be. */
    const struct peer_memory *nearest = &memory->members.nearest.memory;
    if (!memory->is_exhausted && !is_exhausted(nearest, nearest->size / RESERVE_PARTS)) {
        memory->exhausted_weight = 0;
    } else if (memory->exhausted_weight == 0) {
        memory->exhausted_weight = larger(kv_weight(node_kv(node)), 1);
    }
}

/* ---- search indexes ---- */

/* Indexes share the heap with the trees, so the estimate of holes must include them. */
void memory_count_indexes(struct memory_account *memory, uint64_t total, uint64_t provisional,
                          uint64_t reserved)
{
    memory->trees = minus(memory->trees + total, memory->indexes);
    memory->indexes = total;
    memory->provisional_indexes = provisional;
    memory->reserved_indexes = reserved;
}

bool memory_needs_frozen_roots(struct memory_account *memory)
{
    const uint64_t room = minus(memory->own.state_max, state_size(memory->node));
    return memory_pressure(memory) == PRESSURE_CRITICAL ||
           memory->beside_state > larger(SCAN_SHARES * memory->share, room);
}

bool memory_member_is_rebuilding(const struct memory_account *memory, uint64_t id)
{
    return memory_reports_is_rebuilding(&memory->members, io_now_us(memory->node->io), id);
}

static int64_t difference(uint64_t from, uint64_t what)
{
    return (int64_t)least(from, INT64_MAX / 4) - (int64_t)least(what, INT64_MAX / 4);
}

struct index_room memory_index_room(struct memory_account *memory)
{
    (void)memory_request_room(memory); /* takes a reading if the last one is outdated */
    const uint64_t holes =
        memory_reusable(memory, memory->system.used, memory->trees) - memory->holes;
    const int64_t room = difference(memory->free + holes, memory->kept / 2 + memory->allocated);
    /* Large buffers may have filled the holes. If not, the next reading shows as much free. */
    const int64_t certain = difference(memory->free, memory->kept / 4 + memory->allocated);
    const int64_t capacity_left =
        difference(memory->own.state_max, kv_memory(node_kv(memory->node)) + memory->indexes) +
        SCAN_SHARES * (int64_t)memory_share(memory, UINT32_MAX);
    const int64_t system_left = room - (int64_t)least(memory->kept / 4, UINT32_MAX);
    return (struct index_room){
        .update = room < certain ? room : certain,
        .scan = capacity_left < system_left ? capacity_left : system_left,
        .may_grow = memory->held > 0 || (memory->is_cache && memory_can_evict(memory)),
    };
}

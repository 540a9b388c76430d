#include "node/memory/memory_limit.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "commands/large/uploads.h"
#include "node/node.h"
#include "values/victims.h"

enum {
    RESERVE_PARTS = 10, /* One tenth of the smallest limit stays free: the reserve. */
    KEPT_PARTS = 4,     /* One quarter of the reserve is never used. */
    PAUSE_BYTES = 10 * 1024 * 1024,
    SHARE_PARTS = 80, /* A request is in several buffers at once, and all of them must fit into the
                         reserve. */
    EVICTED_SHARES = 3, /* that a cache must shrink before it returns the memory */
    SHARE_MIN = 256 * 1024,
    SPARED_PARTS = 40, /* of a full member's limit are for uploads that may free memory, */
    SPARED_MIN = 4 * 1024 * 1024, /* or at least so many bytes */
    INTERVAL_US = 1000 * 1000,
    HELD_US = 1000 * 1000,
    FORGET_US = 10 * 1000 * 1000,
    OVER_US =
        10 * 1000 * 1000, /* how long after the last rejected put puts count as accepted again */
    /* At a follower, a reply of 4 MiB to a write is in six buffers at once. */
    SMALL_RESERVE = 32 * 1024 * 1024,
    SMALL_RESERVE_PARTS = 3, /* of a limit beyond MEMORY_OVERHEAD, if that is less */
};

void memory_limit_init(struct memory_limit *limit)
{
    limit->share = UINT64_MAX;
    limit->available = UINT64_MAX;
    limit->system_available = UINT64_MAX;
    limit->available_if_empty = UINT64_MAX;
    limit->used_idle = UINT64_MAX;
    limit->nearest = (struct memory_report){.memory = {.state_max = UINT64_MAX}};
}

/* ---- this server's memory ---- */

uint64_t memory_limit_reserve(uint64_t size)
{
    const uint64_t small = least(SMALL_RESERVE, minus(size, MEMORY_OVERHEAD) / SMALL_RESERVE_PARTS);
    return size / RESERVE_PARTS > small ? size / RESERVE_PARTS : small;
}

bool memory_limit_is_due(const struct memory_limit *limit, uint64_t now_us, uint64_t state)
{
    const uint64_t change = minus(state, limit->state_read) + minus(limit->state_read, state);
    return now_us >= limit->read_us || change >= limit->share;
}

uint64_t memory_limit_reusable(const struct memory_limit *limit, uint64_t used, uint64_t state)
{
    const uint64_t returned = minus(limit->used_then, used);
    return minus(minus(limit->state_peak, state), returned);
}

static uint64_t reusable(struct memory_limit *limit, uint64_t used, uint64_t state)
{
    const uint64_t bytes = memory_limit_reusable(limit, used, state);
    if (bytes == 0) {
        limit->state_peak = state;
        limit->used_then = used;
    }
    return bytes;
}

/*
 * Returns how large the state may become. While the system has less than the reserve, the state can
 * only use memory that it has freed. But those pieces may be too small for new values, or a
 * snapshot may still use them. So the state then grows in steps for which the system has enough
 * memory anyway, and the next reading shows where they came from. If hardly anything is left, the
 * state may not grow.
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
    const uint64_t kept = is_raised ? reserve - reserve / KEPT_PARTS : reserve / KEPT_PARTS;
    const uint64_t step = minus(one->available, kept);
    if (step == 0 || freed <= missing) {
        return minus(state, missing);
    }
    return state + (freed - missing < step ? freed - missing : step);
}

/* Returns the size up to which the state may always grow. If other programs use nearly all memory,
 * deletes make no room, and a state that is small compared to the free memory does no harm. */
static uint64_t harmless(const struct io_memory_limit *one)
{
    return one->available / RESERVE_PARTS;
}

static struct peer_memory judge_one(const struct io_memory_limit *one, uint64_t reserve,
                                    uint64_t freed, uint64_t state)
{
    static const enum peer_memory_kind kinds[] = {
        [IO_MEMORY_MACHINE] = PEER_MEMORY_MACHINE,
        [IO_MEMORY_GROUP] = PEER_MEMORY_GROUP,
        [IO_MEMORY_PROCESS] = PEER_MEMORY_PROCESS,
    };
    const uint64_t most = state_max(one, reserve, freed, state);
    return (struct peer_memory){
        .kind = kinds[one->kind],
        .size = one->size,
        .available = one->available,
        .state_max = most > harmless(one) ? most : harmless(one),
    };
}

/*
 * When the state may hardly grow although the process uses much more memory than the state, deleted
 * keys or earlier buffers have left unused memory behind, and the C library returns what it can.
 * Returning gigabytes may take seconds, so the more memory the process uses, the longer the pause
 * until the next attempt. But once keys were deleted there is more to return, and puts wait for it.
 */
static void return_memory(struct memory_limit *limit, const struct peer_memory *report,
                          uint64_t reserve, uint64_t used, uint64_t state)
{
    const uint64_t little = reserve / KEPT_PARTS;
    limit->pause = minus(limit->pause, 1);
    const bool is_due = limit->pause == 0 || minus(limit->state_kept, state) >= little;
    /* A cache above its limit is about to free much more. */
    const bool is_shrinking = limit->makes_room && report->kind == PEER_MEMORY_OPTION &&
                              report->state_max + little < state;
    const bool is_tight = report->state_max < state + little || report->available == 0;
    if (is_due && !is_shrinking && is_tight && minus(used, state) > 2 * reserve) {
        limit->pause = used / PAUSE_BYTES;
        limit->state_kept = state;
        limit->read_us = 0; /* The next turn finds out how much came back. */
        memory_trim();
    }
}

/* Whether what is left is the part of the reserve that is never used. */
static bool is_exhausted(const struct peer_memory *report, uint64_t reserve)
{
    return report->kind != PEER_MEMORY_OPTION && report->kind != PEER_MEMORY_DISK &&
           report->available < reserve / KEPT_PARTS;
}

/* Returns the most memory that this server can ever use, or UINT64_MAX. */
static uint64_t smallest_limit(const struct io_memory *memory, uint64_t memory_max)
{
    return least(io_memory_smallest(memory), memory_max == 0 ? UINT64_MAX : memory_max);
}

bool memory_limit_judge(struct memory_limit *limit, const struct io_memory *memory,
                        uint64_t memory_max, uint64_t state, struct peer_memory *ret_report)
{
    const uint64_t freed = reusable(limit, memory->used, state);
    const uint64_t smallest = smallest_limit(memory, memory_max);
    const uint64_t reserve = smallest / RESERVE_PARTS;
    limit->state_read = state;
    limit->state_kept = state > limit->state_kept ? state : limit->state_kept;
    struct peer_memory nearest = {
        .size = UINT64_MAX, .available = UINT64_MAX, .state_max = UINT64_MAX};
    limit->is_exhausted = false;
    for (size_t i = 0; i < memory->limit_count; i++) {
        const struct io_memory_limit *one = &memory->limits[i];
        const uint64_t of_size = memory_limit_reserve(one->size);
        const bool is_small = of_size > one->size / RESERVE_PARTS && of_size > reserve;
        const struct peer_memory report =
            judge_one(one, is_small ? of_size : reserve, freed, state);
        limit->is_exhausted = limit->is_exhausted || is_exhausted(&report, reserve);
        nearest = report.state_max < nearest.state_max ? report : nearest;
    }
    if (memory_max != 0) {
        const uint64_t used = minus(memory->used, freed);
        const uint64_t most = minus(state + memory_max, used);
        const struct peer_memory report = {
            .kind = PEER_MEMORY_OPTION,
            .size = memory_max,
            .available = minus(memory_max, used),
            .state_max = most > limit->state_min ? most : limit->state_min,
        };
        nearest = report.state_max < nearest.state_max ? report : nearest;
    }
    if (nearest.state_max != UINT64_MAX) {
        return_memory(limit, &nearest, reserve, memory->used, state);
    }
    const uint64_t share = smallest / SHARE_PARTS;
    limit->share = share > SHARE_MIN ? share : SHARE_MIN;
    limit->available = nearest.available;
    *ret_report = nearest;
    return nearest.state_max != UINT64_MAX;
}

/* ---- all members ---- */

void memory_limit_hear(struct memory_limit *limit, uint64_t now_us, uint64_t id,
                       const struct peer_memory *memory)
{
    struct memory_report *place = &limit->reports[0];
    for (size_t i = 0; i < MEMBERS_MAX && place->id != id; i++) {
        struct memory_report *report = &limit->reports[i];
        /* If the member has no report yet, replace the oldest one. */
        if (report->id == id || report->heard_us < place->heard_us) {
            place = report;
        }
    }
    if (place->id != id) {
        *place = (struct memory_report){.id = id};
    }
    place->heard_us = now_us;
    place->memory = *memory;
}

void memory_limit_hear_held(struct memory_limit *limit, uint64_t now_us, uint64_t id, uint64_t held)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (limit->reports[i].id == id) {
            limit->reports[i].held = held;
            limit->reports[i].held_us = now_us;
        }
    }
}

void memory_limit_compare(struct memory_limit *limit, uint64_t now_us,
                          const struct raft_membership *membership)
{
    limit->nearest = (struct memory_report){.memory = {.state_max = UINT64_MAX}};
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct memory_report *report = &limit->reports[i];
        report->is_counted = report->id != 0 && now_us - report->heard_us <= FORGET_US &&
                             raft_find_member(membership, report->id) != NULL;
        if (report->is_counted && report->memory.state_max < limit->nearest.memory.state_max) {
            limit->nearest = *report;
        }
    }
}

/* ---- of a node ---- */

uint64_t memory_limit_max(const struct memory_limit *limit)
{
    const uint64_t of_cluster = (uint64_t)kv_setting(limit->machine->kv, SETTING_MAXMEMORY)->number;
    return of_cluster != 0 ? of_cluster : limit->shared->options->memory_max;
}

static uint64_t state_size(const struct memory_limit *limit)
{
    return kv_memory(limit->machine->kv) + snapshot_load_memory(limit->load);
}

static void count_as_used(struct io_memory *memory, uint64_t bytes)
{
    memory->used += bytes;
    for (size_t i = 0; i < memory->limit_count; i++) {
        memory->limits[i].available = minus(memory->limits[i].available, bytes);
    }
}

/* The default log cache would take too much of a small `maxmemory`. */
static uint64_t log_cache_size(const struct memory_limit *limit)
{
    const uint64_t size = limit->shared->options->cache_size;
    const bool adapts = limit->maxmemory != 0 && size == LOG_CACHE_SIZE_DEFAULT;
    const uint64_t part = least(size, limit->maxmemory / 128);
    return !adapts ? size : part > size / 4 ? part : size / 4;
}

/* The log's cache will soon use all of its memory, so that memory counts as used. */
static void expect_full_cache(const struct memory_limit *limit, struct io_memory *memory)
{
    struct storage_stats stats;
    storage_stats(limit->core->storage, &stats);
    count_as_used(memory, minus(log_cache_size(limit), stats.cache_bytes));
}

/* Copies share their memory until one of them changes or a snapshot is loaded. So they count as if
 * they did not. */
static void expect_unshared_copies(const struct memory_limit *limit, struct io_memory *memory)
{
    count_as_used(memory, minus(state_size(limit), limit->trees));
}

/* A cache evicts keys for a read that waits for memory. That does not concern --memory-max. */
static void expect_reply(const struct memory_limit *limit, struct io_memory *memory)
{
    for (size_t i = 0; i < memory->limit_count; i++) {
        memory->limits[i].available = minus(memory->limits[i].available, limit->clients->wanted);
    }
}

static void compare(struct memory_limit *limit)
{
    memory_limit_compare(limit, io_now_us(limit->shared->io),
                         &raft_membership(limit->core->raft)->membership);
    if (!memory_limit_is_exhausted(limit)) {
        limit->exhausted_weight = 0;
    } else if (limit->exhausted_weight == 0) {
        limit->exhausted_weight = kv_weight(limit->machine->kv);
    }
}

/* Notes when puts are accepted again. */
static void note_enough_memory(struct memory_limit *limit)
{
    if (limit->refused_us == 0) {
        return;
    }
    if (limit->core->role != RAFT_LEADER) {
        limit->refused_us = 0;
    } else if (!memory_limit_is_reached(limit) &&
               io_now_us(limit->shared->io) >= limit->refused_us + OVER_US) {
        limit->refused_us = 0;
        TRACE(limit->shared->trace, TRACE_INFO, "there is memory again: puts go on");
    }
}

/* Finds out what a cache has beside its state. */
static void look_beside_state(struct memory_limit *limit)
{
    const struct map *map = kv_map(limit->machine->kv);
    const bool passes = limit->snapshot->frozen != NULL || limit->snapshot->releasing != NULL ||
                        map == NULL || map->garbage.count > 0;
    const bool counts = limit->is_cache && !limit->load->has_dropped_state;
    const uint64_t lasting = limit->beside_state - limit->held; /* of replies and full syncs */
    limit->beside_state = counts ? minus(limit->trees, state_size(limit)) : 0;
    limit->held = passes ? minus(limit->beside_state, lasting) : 0;
}

static void find_room(struct memory_limit *limit, uint64_t now_us)
{
    memory_limit_hear_held(limit, now_us, limit->shared->config->id, limit->held);
    limit->room = UINT64_MAX;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        const struct memory_report *report = &limit->reports[i];
        const uint64_t held = now_us - report->held_us <= HELD_US ? report->held : 0;
        const uint64_t room = minus(report->memory.state_max, held);
        limit->room = report->is_counted && room < limit->room ? room : limit->room;
    }
}

/* Lowers the report of a cache whose disk holds less than its memory. */
static void consider_disk(const struct small_disk *disk, struct peer_memory *report)
{
    if (disk->state_max != 0 && disk->state_max < report->state_max) {
        *report = (struct peer_memory){
            .kind = PEER_MEMORY_DISK,
            .size = disk->capacity,
            .available = least(disk->free, disk->capacity),
            .state_max = disk->state_max,
        };
    }
}

/* Finds out how much memory would be free if a cache had evicted all keys, and its clients were
 * idle. That does not change while the cache fills, unlike the sum of free memory and keys. */
static void look_at_empty_cache(struct memory_limit *limit, const struct io_memory *memory,
                                uint64_t state)
{
    limit->system_available = UINT64_MAX;
    for (size_t i = 0; i < memory->limit_count; i++) {
        limit->system_available = least(limit->system_available, memory->limits[i].available);
    }
    limit->used_idle = least(limit->used_idle, minus(memory->used, state));
    const uint64_t keys = memory_limit_can_evict(limit) ? limit->usage.bytes[MEMORY_KEYS] : 0;
    const uint64_t used_if_empty = limit->used_idle + minus(kv_memory(limit->machine->kv), keys);
    limit->freeable = limit->is_cache ? minus(memory->used, used_if_empty) : 0;
    limit->available_if_empty =
        limit->max_read == 0 ? UINT64_MAX : minus(limit->max_read, used_if_empty);
    if (memory->limit_count > 0) {
        limit->available_if_empty =
            least(limit->available_if_empty, limit->system_available + limit->freeable);
    }
}

/*
 * A large request needs its memory in one block, on every member, and cannot use the holes that
 * evicted keys leave. So a cache that shrinks returns them to the system, unless the largest
 * request fits anyway.
 */
static void return_evicted(struct memory_limit *limit, uint64_t state)
{
    const uint64_t needed_max =
        least(limit->available_if_empty, (uint64_t)REQUEST_PARTS * STRING_SIZE_MAX);
    if (limit->is_cache && limit->system_available < needed_max &&
        minus(limit->state_kept, state) / EVICTED_SHARES >= limit->share) {
        limit->state_kept = state;
        memory_trim();
    }
}

/*
 * The buffers of large requests and replies are short-lived, and exceeding `maxmemory` causes no
 * OOM kill. So they displace at most an eighth of the cache. Other overhead leaves the keys at
 * least a quarter, or the cache might reject writes while empty.
 */
static void tolerate_buffers(struct memory_limit *limit, uint64_t now_us)
{
    const struct map *map = kv_map(limit->machine->kv);
    const uint64_t eighth = limit->available_if_empty / 8;
    if (limit->is_cache &&
        (limit->clients->totals.buffers > eighth || (map != NULL && uploads_memory(map) > 0))) {
        limit->upload_us = now_us;
    }
    const bool is_recent = (limit->upload_us != 0 && now_us - limit->upload_us < INTERVAL_US) ||
                           now_us < limit->clients->needed_until_us;
    limit->state_min = limit->is_cache ? eighth * (is_recent ? 7 : 2) : 0;
}

/* Lowers the report of a cache in which a request waits for memory. What a snapshot holds will be
 * free without evictions. The state keeps room for the requests that clients have sent already, or
 * the leader would refuse them as larger than the cache. */
static void consider_request(const struct memory_limit *limit, struct peer_memory *report)
{
    const uint64_t shortfall =
        minus(client_memory_shortfall(limit->clients, limit->system_available), limit->held);
    if (shortfall == 0 || !memory_limit_can_evict(limit)) {
        return;
    }
    const uint64_t sent =
        least(limit->clients->totals.buffers, limit->available_if_empty / REQUEST_PARTS);
    const uint64_t kept = sent + sent / 4;
    const uint64_t rest = minus(state_size(limit), shortfall);
    report->state_max = least(report->state_max, rest > kept ? rest : kept);
}

/* Retunes malloc when the limit changes, because malloc_trim() does not shrink the arenas of other
 * threads. That affects the whole process, so only a node that also handles signals does it. */
static void read_max(struct memory_limit *limit, const struct io_memory *memory)
{
    const uint64_t max = memory_limit_max(limit);
    if (max != limit->max_read && limit->shared->options->handle_signals) {
        memory_keep_freed(smallest_limit(memory, max));
    }
    limit->max_read = max;
}

/* Reports that are based on the previous `maxmemory` must not refuse writes after it was raised. */
static void read_maxmemory(struct memory_limit *limit)
{
    const uint64_t before = limit->maxmemory;
    limit->maxmemory = (uint64_t)kv_setting(limit->machine->kv, SETTING_MAXMEMORY)->number;
    for (size_t i = 0; i < MEMBERS_MAX && limit->maxmemory != before; i++) {
        if (limit->reports[i].memory.kind == PEER_MEMORY_OPTION) {
            limit->reports[i] = (struct memory_report){0};
        }
    }
    storage_resize_cache(limit->core->storage, log_cache_size(limit));
}

static void read_memory(struct memory_limit *limit, uint64_t now_us, uint64_t state)
{
    struct io_memory memory;
    struct peer_memory report;
    limit->read_us = now_us + INTERVAL_US;
    return_evicted(limit, state);
    io_memory(limit->shared->io, &memory);
    read_max(limit, &memory);
    read_maxmemory(limit);
    expect_full_cache(limit, &memory);
    expect_unshared_copies(limit, &memory);
    memory_usage_measure(&limit->usage, limit->machine->kv);
    look_at_empty_cache(limit, &memory, state);
    tolerate_buffers(limit, now_us);
    expect_reply(limit, &memory);
    if (memory_limit_judge(limit, &memory, limit->max_read, state, &report)) {
        /* A slow reply or a full sync keeps evicted keys in memory, so evicting for all that it
         * holds would empty the cache. If memory runs short, that client is disconnected. */
        if (report.kind != PEER_MEMORY_OPTION) {
            report.state_max -= least(limit->beside_state - limit->held, report.state_max / 4);
        }
        consider_request(limit, &report);
        limit->own = report;
        consider_disk(limit->small_disk, &report);
        memory_limit_hear(limit, now_us, limit->shared->config->id, &report);
    }
    if (!limit->is_cache) {
        limit->available_if_empty = limit->available;
    }
    compare(limit);
}

void memory_limit_step(struct kvapp_node *node)
{
    struct memory_limit *limit = &node->memory;
    const uint64_t now_us = io_now_us(limit->shared->io);
    const bool was_cache = limit->is_cache;
    limit->is_cache = kv_policy(limit->machine->kv) != POLICY_NOEVICTION;
    if (limit->is_cache || was_cache) {
        look_beside_state(limit);
    }
    const uint64_t state = state_size(limit) + limit->beside_state;
    const bool is_due = memory_limit_is_due(limit, now_us, state) ||
                        limit->max_read != memory_limit_max(limit) || limit->is_cache != was_cache;
    if (is_due) {
        read_memory(limit, now_us, state);
    }
    if (limit->is_cache) {
        find_room(limit, now_us);
    }
    if (is_due) {
        note_enough_memory(limit);
    }
}

void memory_limit_tell(struct memory_limit *limit, const struct raft_message *message,
                       enum peer_disk disk, uint64_t *told_us, struct send_buffer *out)
{
    if (message->type != RAFT_APPEND_RESPONSE ||
        !level_is_spoken_by(limit->shared, message->to, LEVEL_MEMORY)) {
        return;
    }
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        const struct memory_report *report = &limit->reports[i];
        if (report->id == limit->shared->config->id && report->heard_us != *told_us) {
            *told_us = report->heard_us;
            struct peer_memory memory = report->memory;
            memory.disk = level_is_spoken_by(limit->shared, message->to, LEVEL_FULL_DISKS)
                              ? disk
                              : PEER_DISK_HAS_SPACE;
            if (memory.kind == PEER_MEMORY_DISK &&
                !level_is_spoken_by(limit->shared, message->to, LEVEL_SMALL_DISKS)) {
                memory.kind = PEER_MEMORY_MACHINE;
            }
            peer_memory_encode(&memory, send_buffer_begin(out));
            send_buffer_end(out);
        }
    }
}

int memory_limit_received(struct memory_limit *limit, uint64_t from, struct slice payload)
{
    struct peer_memory report;
    int err = peer_memory_decode(payload, &report);
    if (err == 0) {
        memory_limit_hear(limit, io_now_us(limit->shared->io), from, &report);
        compare(limit);
    }
    return err;
}

bool memory_limit_is_reached(const struct memory_limit *limit)
{
    const uint64_t most = limit->is_cache ? limit->room : limit->nearest.memory.state_max;
    /* Open requests will soon be part of the state. */
    return !MUTATION(fill_memory) && !limit->makes_room &&
           kv_memory(limit->machine->kv) + limit->shared->waiting_bytes >= most;
}

bool memory_limit_is_exhausted(const struct memory_limit *limit)
{
    /* A report does not tell the member's reserve, so this assumes the largest that it may be. */
    const struct peer_memory *nearest = &limit->nearest.memory;
    return limit->is_exhausted || is_exhausted(nearest, nearest->size / RESERVE_PARTS);
}

bool memory_limit_can_evict(const struct memory_limit *limit)
{
    const struct kv *kv = limit->machine->kv;
    const bool needs_expiry = policy_needs_expiry(kv_policy(kv));
    uint64_t count = 0;
    for (unsigned i = 0; i < DATABASES && limit->is_cache; i++) {
        const struct kv_key_counts counts = kv_database_counts(kv, i);
        count += needs_expiry ? counts.expiring : counts.stored;
    }
    const bool counts_stream = !needs_expiry && limit->usage.bytes[MEMORY_CHANGE_STREAM] > 0;
    return count > (counts_stream ? 1 : 0);
}

bool memory_limit_spares(const struct memory_limit *limit, struct slice write)
{
    struct command command;
    CHECK(command_decode(write, &command) == 0);
    const bool may_free = (command.options & OPTION_MAY_FREE) != 0;
    if (!may_free || command.operation == OPERATION_JOIN) {
        return may_free;
    }
    const struct peer_memory *nearest = &limit->nearest.memory;
    const struct map *map = kv_map(limit->machine->kv);
    const uint64_t part = nearest->size / SPARED_PARTS;
    /* Only those bytes of uploads count that are above the limit. */
    const uint64_t above = minus(kv_memory(limit->machine->kv), nearest->state_max);
    const uint64_t uploads = map == NULL ? 0 : uploads_memory(map);
    const uint64_t used = uploads < above ? uploads : above;
    return !memory_limit_is_exhausted(limit) &&
           used + command.value.size <= (part > SPARED_MIN ? part : SPARED_MIN);
}

uint64_t memory_limit_left(const struct memory_limit *limit)
{
    return minus(limit->nearest.memory.state_max, kv_memory(limit->machine->kv));
}

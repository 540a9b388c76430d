/* Applies entries to two replicas, and checks what must hold after each entry and snapshot. */
#include "state.h"

#include "etcd/state/calls.h"
#include "search/state/index/engine.h"
#include "store/commands/call.h"
#include "store/commands/check.h"
#include "store/kv/kv.h"
#include "store/large_values/uploads.h"
#include "store/tree/tree_memory.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    /* A loaded tree may split its leaves at other places than the original. */
    MEMORY_TOLERANCE = 2048,
    /* Only writes that can grow far beyond their request and reply are checked against the budget.
     */
    GROWTH_PER_BYTE = 4,
    GROWTH_TOLERANCE = 4096, /* A HyperLogLog becomes dense, or a small collection two trees. */
};

static const struct kv_options options = {
    .sessions_max = 3,
    .replies_max = 8,
    .replies_size_max = 1024,
    .session_ttl_ms = 90 * 1000,
};

void replicas_init(struct run *run)
{
    tree_memory_count(&run->tree_memory);
    run->leader = kv_new(&options);
    run->follower = kv_new(&options);
    run->mirror = kv_new(&options);
    const char *events = generate_below(&run->generator, 2) == 0 ? "" : "AKEn";
    CHECK(event_classes_parse(slice_of_string(events), &kv_store(run->leader)->map.notify));
    kv_store(run->follower)->map.notify = kv_map(run->leader)->notify;
    run->search = engine_new(1);
    kv_journal_switch(run->leader, JOURNAL_ELEMENTS, true);
}

void replicas_done(struct run *run)
{
    if (run->snapshot == NULL) {
        (void)apply_bytes(run, slice_of(NULL, 0)); /* ends a series */
        step_snapshot(run);
    }
    kv_check(run->leader);
    step_snapshot(run);
    engine_free(run->search);
    kv_free(run->leader);
    kv_free(run->follower);
    kv_free(run->mirror);
    CHECK(run->tree_memory == 0);
    tree_memory_count(NULL);
}

void run_reached(struct run *run, enum state_event event)
{
    if (run->observer != NULL) {
        run->observer->events[event]++;
    }
}

void run_succeeded(struct run *run, const char *name)
{
    if (run->observer != NULL) {
        run->observer->on_success(run->observer, name);
    }
}

/* ---- budgets ---- */

uint64_t choose_capacity(struct run *run)
{
    enum { SMALL_CAPACITY = 2048 }; /* Some Bloom filters exceed it. */
    if (run->level < LEVEL_CAPACITY) {
        return 0;
    }
    return generate_one_in(&run->generator, 8) ? SMALL_CAPACITY : UINT64_MAX;
}

struct entry_budget choose_budget(struct run *run)
{
    static const size_t rooms[] = {1, 256, 2048, 2 * COMMAND_SIZE_MAX, 8 * COMMAND_SIZE_MAX};
    struct generator *generator = &run->generator;
    const size_t choice = generate_below(generator, 3 * sizeof rooms / sizeof rooms[0]);
    const uint64_t weight = kv_weight(run->leader);
    if (choice >= sizeof rooms / sizeof rooms[0]) {
        return (struct entry_budget){.weight_max = weight + UINT32_MAX};
    }
    /* Entries that were in flight may have used up more than the whole budget. */
    const uint64_t base = choice == 0 ? weight / 2 : weight;
    return (struct entry_budget){
        .weight_max = base + 1 + generate_below(generator, rooms[choice]),
        .evictable = generate_one_in(generator, 3) ? weight : 0,
    };
}

void check_growth(const struct entry_budget *budget, uint64_t before, uint64_t after, size_t size)
{
    const uint64_t ceiling = budget->weight_max > before ? budget->weight_max : before;
    CHECK(after <= ceiling + GROWTH_PER_BYTE * size + GROWTH_TOLERANCE);
}

/* The change stream has a limit of its own. Deleting etcd's keys adds to their history, and must
 * work when memory is full. */
static bool is_growth_limited(const struct run *run, const struct command *command)
{
    return command->budget.weight_max != 0 && !kv_has_new_changes(run->leader) &&
           (!command_is_internal(command) || command_has(command, ROW_DENYOOM));
}

/* A large element that moves may weigh a quarter more in a collection with many elements. */
static size_t moved_size(const struct command *command)
{
    size_t count = upload_has_elements(command);
    for (struct reader rest = reader_of(command->commands); rest.left > 0 && !rest.failed;) {
        struct command one;
        count += command_decode(reader_sized(&rest), &one) == 0 && upload_has_elements(&one);
    }
    return count * STRING_SIZE_MAX / 4 / GROWTH_PER_BYTE;
}

/* Returns the size of the request that an entry executes. */
static size_t request_size(const struct command *command, struct slice entry)
{
    const bool is_join = command->operation == OPERATION_JOIN;
    return is_join && command->value.size == UPLOAD_REFERENCE_SIZE
               ? upload_decode(command->value).size
               : entry.size + moved_size(command);
}

/* XREADGROUP stores what it returns, and must work when memory is full. */
static size_t reply_size(const struct command *command, const struct reply *reply)
{
    return command->session != 0 && command->commands.size > 0 ? REPLY_SIZE_MAX : reply->data.size;
}

/* ---- entries ---- */

/* The digest without sessions and uploads, which a failed command may change. */
static uint64_t keys_digest(const struct kv *kv)
{
    const struct map *map = kv_map(kv);
    uint64_t digest = 0;
    for (unsigned i = 0; i < map->database_count; i++) {
        digest += i == UPLOADS_DATABASE ? 0 : map->databases[i].items_digest * (2 * i + 1);
    }
    return digest;
}

struct reply apply_bytes(struct run *run, struct slice entry)
{
    const uint64_t index = kv_applied_index(run->leader) + 1;
    const uint64_t before = keys_digest(run->leader);
    const uint64_t weight_before = kv_weight(run->leader);
    const bool has_side_effects =
        kv_next_expiry(run->leader) <= run->time_ms || kv_is_in_series(run->leader);
    struct reply reply;
    struct reply second;
    if (run->traces) {
        printf("# entry %" PRIu64 " at %" PRIu64 " ms: %s, %zu bytes\n", index, run->time_ms,
               entry.size == 0 ? "empty" : operation_name(entry.data[0]), entry.size);
    }
    mirror_before_entry(run, index);
    kv_apply(run->leader, index, run->time_ms, entry, &reply);
    kv_apply(run->follower, index, run->time_ms, entry, &second);
    if (run->traces) {
        printf("#   status %d, %zu bytes\n", reply.status, reply.data.size);
        kv_check(run->leader); /* slow, but finds the entry that does the damage */
    }
    CHECK(kv_digest(run->leader) == kv_digest(run->follower));
    CHECK(kv_weight(run->leader) == kv_weight(run->follower));
    CHECK(kv_applied_work(run->leader) == kv_applied_work(run->follower));
    mirror_after_entry(run, keys_digest(run->leader) != before);
    (void)kv_journal_take(run->leader, JOURNAL_ELEMENTS);
    if (kv_has_new_changes(run->leader)) {
        run_reached(run, EVENT_CHANGES);
    }

    struct command command;
    bool may_change = false;
    if (command_decode(entry, &command) == 0) {
        const bool is_local = command.operation == OPERATION_JOIN || command_is_internal(&command);
        may_change =
            check_reply(run, &command, &reply, is_local ? LOCAL_REPLY_SIZE_MAX : REPLY_SIZE_MAX);
        check_same_reply(&command, &reply, &second);
        if (is_growth_limited(run, &command)) {
            check_growth(&command.budget, weight_before, kv_weight(run->leader),
                         request_size(&command, entry) + reply_size(&command, &reply));
        }
    }
    if (!may_change && !has_side_effects) {
        CHECK(keys_digest(run->leader) == before);
        CHECK(kv_last_events(run->leader).size == 0);
    }
    return reply;
}

static struct reply propose(struct run *run, struct slice command)
{
    if (run->level < LEVEL_BUDGETS || !command_takes_budget(command)) {
        return apply_bytes(run, command);
    }
    struct entry_budget budget = choose_budget(run);
    if (run->level >= LEVEL_WORK) {
        budget.work_max = WORK_TRANSACTION_MAX;
        budget.scratch = budget.weight_max % 2 * budget.weight_max; /* in half of the entries */
        budget.capacity = choose_capacity(run);
    }
    struct buf entry = {0};
    command_encode_with_budget(command, &budget, &entry);
    const struct reply reply = apply_bytes(run, buf_slice(&entry));
    buf_done(&entry);
    return reply;
}

struct reply apply(struct run *run, const struct command *command)
{
    struct buf entry = {0};
    command_encode(command, &entry);
    const struct reply reply = propose(run, buf_slice(&entry));
    buf_done(&entry);
    return reply;
}

struct reply apply_effects(struct run *run, const struct command *command)
{
    struct buf entry = {0};
    command_encode(command, &entry);
    const struct reply reply = apply_bytes(run, buf_slice(&entry));
    buf_done(&entry);
    return reply;
}

bool upload_bytes(struct run *run, struct slice bytes, struct upload *ret_upload)
{
    if (bytes.size == 0 || bytes.size > STRING_SIZE_MAX) {
        return false;
    }
    *ret_upload = (struct upload){.id = prng_next(&run->random) | 1, .size = (uint32_t)bytes.size};
    for (struct reader rest = reader_of(bytes); rest.left > 0;) {
        const size_t offset = bytes.size - rest.left;
        const size_t size = rest.left < VALUE_SIZE_MAX ? rest.left : VALUE_SIZE_MAX;
        const struct command part = upload_part(ret_upload, offset, reader_bytes(&rest, size));
        CHECK(apply(run, &part).status == 0);
    }
    return true;
}

static struct reply join(struct run *run, struct slice command, uint32_t level)
{
    struct upload upload;
    if (!upload_bytes(run, command, &upload)) {
        return (struct reply){.status = KV_ERR_VALUE_TOO_LARGE};
    }
    struct buf entry = {0};
    upload_encode_join(&upload, 1, level, &entry);
    const struct reply reply = propose(run, buf_slice(&entry));
    buf_done(&entry);
    return reply;
}

static struct reply query(struct run *run, const struct command *command)
{
    struct generator *generator = &run->generator;
    /* A server that is short of memory gives its reads less room. */
    const size_t rooms[] = {LOCAL_REPLY_SIZE_MAX, REPLY_SIZE_MAX, REPLY_SIZE_MAX,
                            generate_below(generator, 256)};
    const size_t choice = generate_below(generator, sizeof rooms / sizeof rooms[0]);
    const size_t room = command->operation == OPERATION_OUTCOME ? REPLY_SIZE_MAX : rooms[choice];
    const uint64_t before = kv_digest(run->leader);
    struct reply reply;
    kv_store(run->leader)->search = run->search;
    kv_query_lending(run->leader, command, room, generate_one_in(generator, 2), &reply);
    kv_store(run->leader)->search = NULL;
    (void)check_reply(run, command, &reply, room);
    CHECK(kv_digest(run->leader) == before);
    return reply;
}

struct reply submit(struct run *run, const struct command *command)
{
    const int err = command_check_large(command);
    if (err != 0) {
        return (struct reply){.status = err};
    }
    if (!operation_is_write(command->operation)) {
        return query(run, command);
    }
    struct buf bytes = {0};
    command_encode(command, &bytes);
    const size_t count = reader_count_sized(reader_of(command->commands));
    struct reply reply;
    if (command_needs_parts(buf_slice(&bytes), count) && !command_is_internal(command)) {
        run_reached(run, EVENT_JOINED);
        reply = join(run, buf_slice(&bytes), command_level(command));
        if (reply.status == 0) {
            (void)check_reply(run, command, &reply, LOCAL_REPLY_SIZE_MAX);
        }
    } else {
        reply = propose(run, buf_slice(&bytes));
    }
    buf_done(&bytes);
    return reply;
}

/* ---- snapshots ---- */

/* Loads the frozen state, and checks that it needs no more memory than the original did. */
static struct kv *load_snapshot(struct run *run)
{
    struct buf chunks = {0};
    struct buf chunk = {0};
    for (; kv_snapshot_next(run->snapshot, &chunk); buf_clear(&chunk)) {
        CHECK(chunk.size <= KV_CHUNK_SIZE_MAX);
        buf_put_sized(&chunks, buf_slice(&chunk));
    }
    const uint64_t limit = run->snapshot_memory + run->snapshot_memory / 16 + MEMORY_TOLERANCE;
    const uint64_t before = run->tree_memory;
    struct kv_load *load = kv_load_begin(&options);
    for (struct reader reader = reader_of(buf_slice(&chunks)); reader.left > 0;) {
        CHECK(kv_load_chunk(load, reader_sized(&reader)) == 0);
        CHECK(run->tree_memory - before <= limit);
    }
    struct kv *loaded;
    CHECK(kv_load_end(load, kv_snapshot_index(run->snapshot), kv_snapshot_digest(run->snapshot),
                      &loaded) == 0);
    CHECK(kv_memory(loaded) <= limit);
    kv_check(loaded);
    buf_done(&chunk);
    buf_done(&chunks);
    return loaded;
}

static void finish_snapshot(struct run *run)
{
    struct kv *loaded = load_snapshot(run);
    CHECK(kv_snapshot_free_step(run->snapshot, SIZE_MAX));
    run->snapshot = NULL;
    if (kv_applied_index(loaded) == kv_applied_index(run->follower)) {
        kv_check(run->follower);
        kv_free(run->follower);
        run->follower = loaded;
    } else {
        kv_free(loaded);
    }
}

void step_snapshot(struct run *run)
{
    if (run->snapshot != NULL) {
        finish_snapshot(run);
    } else if (!kv_is_in_series(run->leader)) {
        run->snapshot = kv_freeze(run->leader);
        run->snapshot_memory = kv_memory(run->leader);
    }
}

void step_pack(struct run *run)
{
    struct kv_pack_cursor cursor = {0};
    while (!kv_pack_step(run->follower, &cursor)) {
    }
    struct kv_move_cursor moved = {0};
    while (!kv_move_step(run->follower, &moved)) {
    }
    CHECK(kv_digest(run->leader) == kv_digest(run->follower));
}

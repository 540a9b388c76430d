#include "store/executor/executor.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "store/commands/operations.h"
#include "store/encoding/command_iterator.h"
#include "store/encoding/reply_value.h"
#include "store/executor/continuation.h"
#include "store/executor/copies.h"
#include "store/executor/drain.h"
#include "store/executor/fork_notes.h"
#include "store/feature.h"
#include "store/large_values/uploads.h"
#include "store/records/follow.h"
#include "store/values/savepoint.h"
#include "store/values/tombstones.h"

enum {
    /* Far from these limits a write needs no savepoint: commands whose reply or growth can be
     * larger than a value or two check that themselves, as they could not stop in time otherwise.
     */
    SHORT_ROOM = REPLY_SIZE_MAX / 2,
    SHORT_GROWTH = 2 * COMMAND_SIZE_MAX,
    /* A transaction with at most this many light commands gets no savepoint. */
    LIGHT_COUNT_MAX = LIMIT(256, 0),
    MANY_ARGUMENTS_SIZE = LIMIT(2048, 64),
    RESERVED_SCRATCH = 8 * 1024 * 1024, /* bytes that a read may use even if memory is full */
    OVERSHOOT_PARTS = 8,    /* of the ceiling, by which scratch memory lets the state exceed it */
    FREED_NODES = 64,       /* garbage nodes freed between two pause points */
    FREED_WORK = 20 * 1000, /* the work of freeing them */
    GROWTH_PER_FREED_NODE = LIMIT(4096, 64), /* bytes */
};

/* ---- kinds of commands ---- */

bool write_needs_space(struct slice bytes)
{
    struct command_iterator commands = command_iterator_of_encoded(bytes);
    for (struct command one; command_next(&commands, &one);) {
        if (command_has(&one, ROW_DENYOOM)) {
            return true;
        }
    }
    return false;
}

/* Whether the work or growth of a command may be out of proportion to its size. That is assumed for
 * every call whose row does not say otherwise. Calls that wait only move an element. */
static bool is_heavy(const struct command *command)
{
    if (!command_is_call(command->operation)) {
        return operation_has(command->operation, IS_HEAVY);
    }
    const struct command_row *row = call_row(command->number);
    /* KV.FOLLOW begins each transaction of a migration. With ROW_FAST, +@fast would allow it. */
    const bool is_light =
        (row->flags & (ROW_FAST | ROW_BLOCKING)) != 0 || row->number == FOLLOW_NUMBER;
    return !is_light || (row->traits & DELIVERS_ENTRIES) != 0;
}

bool transaction_needs_savepoint(struct slice batch, bool counts_deletes)
{
    struct command_iterator commands = command_iterator_of_batch(batch);
    size_t light_count = 0;
    for (struct command one; command_next(&commands, &one);) {
        if (operation_has(one.operation, IS_TRIVIAL)) {
            continue;
        }
        light_count +=
            counts_deletes || command_has(&one, ROW_DENYOOM) || !operation_is_write(one.operation);
        if (is_heavy(&one) || light_count > LIGHT_COUNT_MAX) {
            return true;
        }
    }
    return false;
}

/* Whether the replies of a transaction could exceed a room that limits it as a whole. */
static bool may_exceed_room(const struct store *store, const struct command *transaction)
{
    if (!executor_has_work_limit(store) || store->budget.replies != REPLIES_BOUNDED) {
        return false;
    }
    struct command_iterator commands = command_iterator_of_batch(transaction->commands);
    for (struct command one; command_next(&commands, &one);) {
        const bool has_data =
            one.operation == OPERATION_CALL || one.operation == OPERATION_ADD_FLOAT ||
            (one.options & OPTION_RETURN) != 0 || !operation_is_write(one.operation);
        if (has_data && one.operation != OPERATION_GUARD) {
            return true;
        }
    }
    return false;
}

/* Whether the values that the replies of a light transaction hold could exceed the budget. Each
 * write may leave a version of a string behind: reply_recorder.c. */
static bool may_hold_too_much(const struct store *store, const struct command *transaction)
{
    const uint64_t count_max = growth_left(store) / 2 / VALUE_SIZE_MAX + HELD_FREE_VALUES / 2;
    if (!store->budget.limits_held || count_max > LIGHT_COUNT_MAX) {
        return false;
    }
    struct command_iterator commands = command_iterator_of_batch(transaction->commands);
    uint64_t count = 0;
    bool has_read = false;
    for (struct command one; command_next(&commands, &one);) {
        count +=
            has_read && command_has(&one, ROW_DENYOOM) && !operation_has(one.operation, IS_TRIVIAL);
        has_read =
            has_read || (one.options & OPTION_RETURN) != 0 || !operation_is_write(one.operation);
    }
    return count > count_max;
}

/* Whether a call may find out that its reply is too large after it has changed something. */
static bool may_overflow(const struct store *store, const struct command *call)
{
    return store->room < SHORT_ROOM ||
           (command_has_trait(call, MAY_OVERFLOW) && !reply_may_be_cut(store));
}

bool reply_exceeds_limit(const struct reply *reply)
{
    return reply->status == KV_ERR_REPLY_TOO_LARGE || reply->status == KV_ERR_TOO_MUCH_WORK ||
           reply_lacks_memory(reply);
}

void note_limit(struct store *store)
{
    fork_note_limit(store, KV_ERR_VALUE_TOO_LARGE);
    store->has_met_limit = store->can_undo && executor_has_work_limit(store);
}

/* ---- memory ---- */

/* Returns the weight of the state, with what it has replaced but cannot free yet, and without what
 * the scratch memory covers. */
static uint64_t weight_in_use(const struct store *store)
{
    if (!store->map.keeps_old_root) {
        return map_weight(&store->map);
    }
    const struct entry_budget *budget = &store->budget;
    const uint64_t overshoot = least(budget->scratch, budget->weight_max / OVERSHOOT_PARTS);
    const uint64_t weight = minus(map_weight(&store->map), overshoot);
    const uint64_t with_kept = minus(store->weight_before + store->map.allocated, budget->scratch);
    return weight > with_kept ? weight : with_kept;
}

uint64_t growth_left(const struct store *store)
{
    return executor_has_budget(store) ? minus(store->budget.weight_max, weight_in_use(store))
                                      : UINT64_MAX;
}

/* Refuses a command that would raise the weight in use to `weight`. */
static void refuse_growth(const struct store *store, uint64_t weight, uint64_t weight_before,
                          struct reply *reply)
{
    const bool can_evict = weight - store->budget.weight_max <= store->budget.evictable;
    *reply = (struct reply){.status = can_evict ? KV_ERR_BUSY : KV_ERR_FULL,
                            .count = weight > weight_before ? weight - weight_before : 1};
}

bool growth_fits(struct store *store, uint64_t weight, struct reply *reply)
{
    store->may_have_grown = true;
    /* A fork's real memory can run out before its budget does: kv_fork_refuse_memory. */
    if (store->notes != NULL && reply_lacks_memory(&store->notes->refusal)) {
        *reply = store->notes->refusal;
        return false;
    }
    if (weight <= growth_left(store)) {
        /* The budget counts deleted trees as free memory, so free them as the result grows. */
        (void)map_lazy_free_step(&store->map, weight / GROWTH_PER_FREED_NODE);
        return true;
    }
    const uint64_t in_use = weight_in_use(store);
    refuse_growth(store, in_use + weight, store->map.keeps_old_root ? store->weight_before : in_use,
                  reply);
    return false;
}

bool net_growth_fits(const struct store *store, struct reply *reply)
{
    if (store->budget.scratch == 0 || !store->may_have_grown) {
        return true; /* Without scratch memory, each command had to fit. */
    }
    const uint64_t weight = map_weight(&store->map);
    if (weight <= store->budget.weight_max || weight <= store->weight_before) {
        return true;
    }
    refuse_growth(store, weight, store->weight_before, reply);
    return false;
}

size_t executor_large_room(const struct store *store, size_t request_size)
{
    /* A reply is in several buffers at once. */
    const uint64_t room = REPLY_SIZE_MAX + 2 * (uint64_t)request_size + growth_left(store) / 4;
    return room < LOCAL_REPLY_SIZE_MAX ? (size_t)room : LOCAL_REPLY_SIZE_MAX;
}

void executor_free_garbage(struct map *map)
{
    while (!map_lazy_free_step(map, FREED_NODES)) {
        pause_point(FREED_WORK);
    }
}

/* ---- one write ---- */

static __attribute__((noinline)) void write_with_savepoint(struct store *store,
                                                           const struct command *command,
                                                           bool limits_growth, struct reply *reply)
{
    struct savepoint savepoint;
    const uint64_t before = map_weight(&store->map);
    savepoint_begin(&savepoint, &store->map);
    operation_write(store, command, reply);
    const uint64_t after = map_weight(&store->map);
    if (reply->data.size > store->room) {
        *reply = (struct reply){.status = KV_ERR_REPLY_TOO_LARGE};
    } else if (limits_growth && after > before && after > store->budget.weight_max) {
        refuse_growth(store, after, before, reply);
    } else {
        savepoint_release(&savepoint, &store->map);
        return;
    }
    savepoint_rollback(&savepoint, &store->map);
}

/* A transaction with a savepoint and a fork check their growth after the command, since they are
 * undone as a whole. */
static void write_and_check(struct store *store, const struct command *command, struct reply *reply)
{
    if (store->notes != NULL && store->notes->refusal.status != 0) {
        *reply = store->notes->refusal; /* A script may ignore errors. */
        return;
    }
    if (store->notes != NULL && command->operation == OPERATION_CALL &&
        command->arguments.size > MANY_ARGUMENTS_SIZE && !call_copies_fit(store, command, reply)) {
        return;
    }
    const bool may_grow = executor_has_budget(store) && command_has(command, ROW_DENYOOM);
    const bool is_undone_whole = store->map.keeps_old_root;
    const bool is_near_ceiling =
        may_grow && !is_undone_whole && is_heavy(command) && growth_left(store) < SHORT_GROWTH;
    if (is_near_ceiling || (command->operation == OPERATION_CALL && may_overflow(store, command))) {
        write_with_savepoint(store, command, is_near_ceiling, reply);
    } else {
        operation_write(store, command, reply);
    }
    if (may_grow && is_undone_whole && !reply_lacks_memory(reply)) {
        const uint64_t weight = weight_in_use(store);
        store->may_have_grown = true;
        if (weight > store->budget.weight_max && weight > store->weight_before) {
            refuse_growth(store, weight, store->weight_before, reply);
        }
    }
    if (store->notes != NULL && reply_lacks_memory(reply)) {
        store->notes->refusal = *reply;
    }
}

static __attribute__((noinline)) void
write_while_following(struct store *store, const struct command *command, struct reply *reply)
{
    if (follow_admits(store, command)) {
        write_and_check(store, command, reply);
    } else {
        reply->status = KV_ERR_READ_ONLY;
    }
    follow_check_result(store, command, reply);
}

/* The keys of etcd get their tombstones in src/etcd/state. */
static __attribute__((noinline)) void leave_tombstones(struct map *map,
                                                       const struct command *command)
{
    const bool is_call = command_is_call(command->operation);
    if (command_is_internal(command) || tombstones_are_renewed(map)) {
        return;
    }
    if (command_has_trait(command, DELETES_UNNAMED) ||
        (is_call && command->number == SWAPDB_NUMBER)) {
        tombstones_add_all(map);
        return;
    }
    const char *use = command_row(command)->key_uses[0];
    const bool overwrites = !is_call || (use != NULL && strstr(use, "OW") != NULL);
    const bool removes = overwrites || command_has_trait(command, IS_REMOVAL);
    struct command_keys keys;
    command_keys_begin(&keys, command);
    for (struct slice key; command_keys_next(&keys, &key);) {
        struct item room;
        const struct item *item = map_find_stored(map, keys.database, key, &room);
        /* A queue may get a new TTL with each push. */
        if (removes && (command->operation != OPERATION_EXPIRE || item == NULL)) {
            tombstones_add(map, TOMBSTONE_REMOVAL, keys.database, key);
        } else if (item != NULL && item->facts.create == map->revision) {
            tombstones_add(map, TOMBSTONE_CREATION, keys.database, key);
        }
    }
}

static inline void write_with_effects(struct store *store, const struct command *command,
                                      struct reply *reply)
{
    if (store->effects != NULL) {
        features_before_write(store, command);
    }
    if (follow_is_active(store)) {
        write_while_following(store, command, reply);
    } else if (command->operation == OPERATION_PUT && !store->map.keeps_old_root) {
        operation_write(store, command, reply); /* the shortest path for the commonest write */
    } else {
        write_and_check(store, command, reply);
    }
    if (store->effects != NULL) {
        features_after_write(store, command, reply);
    }
    if (__builtin_expect(tombstones_exist(&store->map), 0)) {
        leave_tombstones(&store->map, command);
    }
}

/* The source has already executed this call, so the size of its reply must not stop it. */
static __attribute__((noinline)) void
write_without_large_reply(struct store *store, const struct command *command, struct reply *reply)
{
    const size_t room = store->room;
    const uint64_t first_loan = store->loans != NULL ? store->loans->next_number : 0;
    struct drain *outer = store->drain;
    struct drain discard = {.kind = DRAIN_DISCARD};
    store->drain = executor_has_work_limit(store) ? &discard : NULL;
    store->room = executor_has_work_limit(store) ? DRAIN_ROOM : LOCAL_REPLY_SIZE_MAX;
    write_with_effects(store, command, reply);
    store->drain = outer;
    store->room = room;
    const bool is_large = reply->data.size > FOLLOWED_REPLY_SIZE_MAX || reply->has_loans;
    if (reply->status == 0 && is_large && reply->data.data[0] != VALUE_ERROR) {
        if (store->loans != NULL) {
            loans_end_from(store->loans, first_loan);
        }
        buf_clear(&store->page);
        reply_put_ok(&store->page);
        reply->data = buf_slice(&store->page);
        reply->has_loans = false;
    }
}

void executor_write(struct store *store, const struct command *command, struct reply *reply)
{
    if (follow_is_source(store) && follow_discards_reply(store, command)) {
        write_without_large_reply(store, command, reply);
    } else {
        write_with_effects(store, command, reply);
    }
    if (reply->data.size > store->room) {
        /* The reply overflowed without a savepoint: the effect stays, but the result is lost. */
        *reply = (struct reply){.status = KV_ERR_OUTCOME_UNKNOWN};
    }
}

/* ---- large replies ---- */

void executor_drained(struct store *store, const struct command *command, struct drain *drain,
                      struct reply *reply)
{
    const bool is_read = !operation_is_write(command->operation);
    const size_t room = store->room;
    store->room = DRAIN_ROOM;
    store->drain = drain;
    store->scratch_max = is_read ? least(growth_left(store), DRAIN_ROOM) + RESERVED_SCRATCH : 0;
    executor_one(store, command, reply);
    (void)outline_update(store);
    store->scratch_max = 0;
    store->lacks_scratch = false;
    store->drain = NULL;
    store->room = room;
    if (is_read && drain->has_overflowed) {
        reply->status = 0;
    }
}

void executor_discarded(struct store *store, const struct command *command, struct reply *reply)
{
    struct drain drain = {.kind =
                              operation_is_write(command->operation) ? DRAIN_DISCARD : DRAIN_PROBE};
    struct loans *loans = store->loans;
    store->loans = NULL;
    executor_drained(store, command, &drain, reply);
    store->loans = loans;
    *reply =
        (struct reply){.status = reply->status, .revision = reply->revision, .count = reply->count};
}

void executor_continue(struct store *store, const struct command *command, struct reply *reply)
{
    const bool is_write = operation_is_write(command->operation);
    buf_clear(&store->replies);
    struct reply_recorder *recorder = recorder_new(store, slice_of(NULL, 0), is_write);
    *reply = (struct reply){0};
    store->work.shared = executor_single_work(store);
    recorder_execute(recorder, store, command, reply);
    reply->status = reply_exceeds_limit(reply) ? reply->status : 0;
    recorder_finish(recorder, store, reply);
}

/* ---- entries ---- */

uint64_t executor_single_work(const struct store *store)
{
    if (executor_has_work_limit(store)) {
        return store->budget.work_max;
    }
    const uint64_t work = WORK_TRANSACTION_MAX + map_weight(&store->map) * WORK_PER_STORED_BYTE;
    const uint64_t most = WORK_TRANSACTION_MAX * WORK_SINGLE_FACTOR;
    return work < most ? work : most;
}

static __attribute__((noinline)) void
run_transaction(struct store *store, const struct command *batch, struct reply *reply)
{
    /* A savepoint may double the state's memory, and deletes must work when memory is full. */
    const bool fits_twice = growth_left(store) > map_weight(&store->map);
    const bool limits_growth = transaction_needs_savepoint(batch->commands, fits_twice);
    if (!limits_growth && !may_exceed_room(store, batch) && !may_hold_too_much(store, batch)) {
        batch_execute(store, batch, reply);
        return;
    }
    struct savepoint savepoint;
    store->weight_before = map_weight(&store->map);
    store->map.allocated = 0;
    store->map.keeps_old_root = limits_growth;
    store->can_undo = true;
    store->may_have_grown = false;
    savepoint_begin(&savepoint, &store->map);
    if (store->effects != NULL) {
        features_effects()->begin_transaction(store);
    }
    batch_execute(store, batch, reply);
    if (reply_exceeds_limit(reply) || reply->status == KV_ERR_VALUE_TOO_LARGE ||
        (limits_growth && !net_growth_fits(store, reply))) {
        savepoint_rollback(&savepoint, &store->map);
        if (store->effects != NULL) {
            features_effects()->roll_back(store);
        }
    } else {
        savepoint_release(&savepoint, &store->map);
    }
    store->map.keeps_old_root = false;
    store->can_undo = false;
    store->has_met_limit = false;
}

/* Executes a call of etcd with its uploaded request in place. The upload is gone afterwards. */
static __attribute__((noinline)) void
run_uploaded_etcd_call(struct store *store, const struct command *call, struct reply *reply)
{
    const struct internal_call parts = internal_call_of(call);
    const struct upload upload = upload_decode(parts.upload);
    struct buf arguments = {0};
    buf_put_u32(&arguments, upload.size);
    const bool is_complete = upload_read(&store->map, &upload, &arguments);
    (void)upload_remove(&store->map, &upload);
    if (is_complete) {
        struct command whole = *call;
        buf_put_sized(&arguments, parts.caller);
        buf_put_sized(&arguments, slice_of(NULL, 0));
        whole.arguments = buf_slice(&arguments);
        executor_write(store, &whole, reply);
    } else {
        reply->status = KV_ERR_UPLOAD_GONE;
    }
    buf_done(&arguments);
}

void executor_run(struct store *store, const struct command *command, struct reply *reply)
{
    const bool has_budget = executor_has_budget(store);
    if (command->operation != OPERATION_BATCH) {
        store->work.shared = has_budget ? executor_single_work(store) : UINT64_MAX;
        if (command_is_internal(command)) {
            store->room = executor_large_room(store, 0);
        }
        if (command_is_internal(command) && internal_call_of(command).upload.size > 0) {
            run_uploaded_etcd_call(store, command, reply);
        } else if (store->budget.replies == REPLIES_DISCARDED) {
            executor_discarded(store, command, reply);
        } else {
            executor_write(store, command, reply);
        }
        if (executor_must_continue(store, reply)) {
            executor_continue(store, command, reply);
        }
    } else if (has_budget && (command->options & OPTION_PARTLY) == 0 &&
               store->budget.replies != REPLIES_DISCARDED) {
        run_transaction(store, command, reply);
    } else {
        batch_execute(store, command, reply);
    }
    if (reply->status != 0 && has_budget && reply_exceeds_limit(reply)) {
        if (store->loans != NULL) {
            loans_end_from(store->loans, store->loans->first_number);
        }
        executor_free_garbage(&store->map); /* The next entry may use the same budget again. */
    }
}

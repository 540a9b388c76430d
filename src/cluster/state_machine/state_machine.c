#include "cluster/state_machine/state_machine.h"

#include "cluster/memory/ceiling.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/snapshots/snapshots.h"
#include "store/commands/store.h"
#include "store/executor/executor.h"

#include <inttypes.h>

enum {
    TURN_BUDGET = 3 * 1000 * 1000,          /* takes up to 5 ms */
    READ_ALLOCATION_MAX = 16 * 1024 * 1024, /* largest allocation from the reserve */
    READ_REPLY_MAX = 4 * 1024 * 1024,       /* and the most by which a reply grows then */
    READ_WAIT_MS = 10 * 1000,               /* how long another read may wait for memory */
    RECLAIM_MS = 200,                       /* for closing the clients that hold memory */
    FROZEN_MS = 1000,                       /* by which a turn is later than any timer */
    LAST_BUDGET = 1000 * 1000 * 1000,       /* when the server ends: up to two seconds */
};

static struct state_machine *machine_of(struct pauser *pauser)
{
    return CONTAINER_OF(pauser, struct state_machine, task.pauser);
}

static struct kvapp_node *node_of(const struct state_machine *machine)
{
    return CONTAINER_OF(machine, struct kvapp_node, machine);
}

/* An entry that only deletes may go a little below the floor, so that deletes still work after
 * other programs have taken the free memory. */
static bool may_overdraw(struct state_machine *machine, size_t size)
{
    const struct slice command = machine->entry_command;
    if (machine->overdraft + size > memory_overdraft_max(&node_of(machine)->memory) ||
        (command.size > 0 && write_needs_space(command))) {
        return false;
    }
    machine->overdraft += size;
    return true;
}

/* A read needs no ceiling: it has a limit for its reply and scratch memory, and keeps nothing. */
static bool claim_memory(struct pauser *pauser, size_t size)
{
    struct state_machine *machine = machine_of(pauser);
    struct memory_account *memory = &node_of(machine)->memory;
    if (machine->is_query || size == 0 ||
        (!memory_awaits_snapshot(memory, size) &&
         (memory_is_above_floor(memory, size) || may_overdraw(machine, size)))) {
        return true;
    }
    memory_want(memory, size);
    task_pause(&machine->task);
    memory_want(memory, 0);
    return false;
}

/* There is no memory. A read goes on with the reserve, which is free again when the read ends, and
 * its reply may grow only a little. An entry waits, because what it allocates stays allocated. */
static bool use_reserve(struct state_machine *machine, size_t size)
{
    if (!machine->is_query || machine->reserve.bytes == NULL || size > READ_ALLOCATION_MAX) {
        return false;
    }
    memory_reserve_done(&machine->reserve);
    pausing.allocations = INT64_MAX;
    /* If `ulimit` was lowered below the present use, only a part of the reserve is free now. */
    const size_t room = memory_reply_room(&node_of(machine)->memory);
    const size_t growth = least(larger(room, REPLY_ROOM_MIN), READ_REPLY_MAX);
    kv_limit_reply(machine->kv, growth);
    machine->reply_size_max = least(machine->reply_size_max, growth);
    return true;
}

static void wait_for_memory(struct pauser *pauser, size_t size)
{
    struct state_machine *machine = machine_of(pauser);
    if (!use_reserve(machine, size)) {
        memory_reserve_done(&machine->reserve); /* Background threads may need that memory. */
        machine->missing = size;
        task_pause(&machine->task);
    }
}

static void call_function(struct task *task)
{
    struct state_machine *machine = CONTAINER_OF(task, struct state_machine, task);
    machine->function(machine);
}

void state_machine_init(struct state_machine *machine, struct shared *shared)
{
    static const struct task_kind kind = {
        .name = "the state machine", .holds_log = true, .run = call_function};
    *machine = (struct state_machine){.shared = shared, .turn_budget = TURN_BUDGET};
    task_init(&machine->task, &shared->scheduler, &kind);
    machine->task.pauser.claim_memory = claim_memory;
    machine->task.pauser.wait_for_memory = wait_for_memory;
    loans_init(&machine->loans);
    (void)memory_reserve_fill(&machine->reserve);
}

void state_machine_done(struct state_machine *machine)
{
    task_done(&machine->task);
    loans_done(&machine->loans);
    memory_reserve_done(&machine->reserve);
}

int64_t state_machine_slice(const struct state_machine *machine)
{
    /* In the timing modes for demonstrations, a turn comes only once a period. */
    return machine->shared->config->timing.paced ? INT64_MAX : machine->turn_budget;
}

/* Returns for how long the clock of requests has stood still since `turn_ms`. */
static uint64_t uncounted_ms(const struct state_machine *machine)
{
    const uint64_t passed_ms = shared_now_ms(machine->shared) - machine->turn_ms;
    const bool was_frozen = machine->turn_ms != 0 &&
                            passed_ms > FROZEN_MS + machine->shared->config->timing.election_max_ms;
    const bool is_busy = machine->present != STATE_CALL_NONE && machine->missing == 0;
    return was_frozen || is_busy ? passed_ms : 0;
}

/* Must precede a call that may pause, or the time before it would count as busy afterwards. */
static void update_clock(struct state_machine *machine)
{
    machine->busy_ms += uncounted_ms(machine);
    machine->turn_ms = shared_now_ms(machine->shared);
}

void state_machine_begin_turn(struct state_machine *machine)
{
    machine->task.pauser.budget = state_machine_slice(machine);
    machine->has_figures = false;
    update_clock(machine);
    if (machine->loans.server == 0) {
        /* Another server may still ask for a loan of the process before this one. */
        machine->loans.server = machine->shared->config->id;
        machine->loans.next_number = io_wall_ms(machine->shared->io) << 20;
    }
    if (machine->present != STATE_CALL_NONE) {
        /* The loans of a paused call have no reader yet. */
        loans_renew(&machine->loans, machine->loans.first_number, UINT64_MAX);
    }
    machine->loans.awaits_commit =
        machine->lent_index != 0 && kv_applied_index(machine->kv) < machine->lent_index;
    if (!loans_step(&machine->loans, machine->turn_ms)) {
        machine->shared->more_work = true;
    }
}

/* ---- within the task ---- */

static void apply(struct state_machine *machine)
{
    if (machine->trap != NULL) {
        machine->trap(machine, machine->trap_context);
    }
    kv_apply(machine->kv, machine->index, machine->time_ms, machine->entry_command,
             &machine->reply);
    /* This precedes everything that could show the entry's effect to a client. */
    if (machine->index > machine->record->finished_index) {
        machine->record->finished_index = machine->index;
    }
}

static void query(struct state_machine *machine)
{
    kv_limit_time(machine->kv, machine->shared->options->command_time_limit_ms);
    kv_query_lending(machine->kv, &machine->command, machine->reply_size_max, machine->may_lend,
                     &machine->reply);
}

/* ---- outside the task ---- */

/* The last resort if a read has ignored its memory limits, which is a bug. It is treated like a
 * crash: after a restart the read is gone. An entry would be applied again, so it keeps waiting. */
static void give_up_read(struct state_machine *machine)
{
    if (machine->is_query && machine->missing != 0 &&
        shared_now_ms(machine->shared) - machine->missing_since_ms >= READ_WAIT_MS &&
        machine->shared->stopped_err == 0) {
        struct kvapp_node *node = node_of(machine);
        const struct evidence evidence = watchdog_paused_evidence(node);
        quarantine_on_death(node, CRASH_MEMORY, &evidence);
        shared_stop(machine->shared, KV_ERR_NO_MEMORY,
                    "a read needs more memory than this server can allocate: the server is "
                    "shutting down, and can be restarted immediately");
    }
}

/* A wait at the ceiling becomes a shortage once no snapshot is left to release memory, and the
 * clients that hold some have had time to be closed. An entry that was already waiting after a
 * failed allocation gets no such delay, because its shortage has never ended. */
static void detect_shortage(struct state_machine *machine)
{
    const struct kvapp_node *node = node_of(machine);
    const uint64_t now_ms = shared_now_ms(machine->shared);
    const bool is_new = machine->missing_since_ms == 0;
    if (memory_wanted(&node->memory) == 0 || (is_new && snapshot_holds_state(node->snapshot))) {
        machine->reclaim_until_ms = 0;
        return;
    }
    if (machine->reclaim_until_ms == 0) {
        machine->reclaim_until_ms = now_ms + (is_new ? RECLAIM_MS : 0);
    }
    if (now_ms >= machine->reclaim_until_ms) {
        machine->missing = memory_wanted(&node->memory);
    }
}

static void note_memory(struct state_machine *machine)
{
    detect_shortage(machine);
    if (machine->missing != 0 && machine->missing_since_ms == 0) {
        machine->missing_since_ms = shared_now_ms(machine->shared);
        if (machine->present == STATE_CALL_APPLY) {
            TRACE(machine->shared->trace, TRACE_WARN,
                  "not enough memory to apply entry %" PRIu64
                  ": this server waits for memory, and cannot be the leader meanwhile",
                  kv_applied_index(machine->kv) + 1);
        } else {
            TRACE(machine->shared->trace, TRACE_WARN,
                  "not enough memory for a read: waiting for memory");
        }
    } else if (machine->missing == 0 && machine->missing_since_ms != 0) {
        TRACE(machine->shared->trace, TRACE_INFO, "memory is available again after %" PRIu64 " ms",
              shared_now_ms(machine->shared) - machine->missing_since_ms);
        machine->missing_since_ms = 0;
    }
}

/* A call that has returned counts as paused until the watchdog's alarm about it has ended. */
static bool may_end(struct state_machine *machine)
{
    struct kvapp_node *node = node_of(machine);
    machine->has_returned = quarantine_is_alarmed(node->quarantine) && !watchdog_end_alarm(node);
    return !machine->has_returned;
}

/* Runs the present call until it pauses or ends. An entry gets no memory while the reserve is not
 * full, because the rest of the server needs the reserve. Reads and index updates may allocate even
 * then, since they have limits of their own. */
static bool run(struct state_machine *machine)
{
    const int64_t allocations = machine->task.pauser.allocations;
    const bool is_entry = !machine->is_query;
    const bool may_allocate = memory_reserve_fill(&machine->reserve) || !is_entry;
    machine->missing = 0;
    machine->task.pauser.allocations = may_allocate ? allocations : 0;
    if (is_entry) {
        machine->record->running_index = machine->index;
    }
    const bool has_ended = task_run(&machine->task, machine->task.pauser.budget);
    if (is_entry) {
        machine->record->running_index = 0;
    }
    machine->task.pauser.allocations =
        may_allocate ? machine->task.pauser.allocations : allocations;
    if (!quarantine_is_alarmed(node_of(machine)->quarantine)) {
        return has_ended;
    }
    watchdog_await_warning(node_of(machine));
    return has_ended && may_end(machine);
}

static bool start(struct state_machine *machine, enum state_call call,
                  void (*function)(struct state_machine *machine), struct reply *ret_reply)
{
    CHECK(machine->present == STATE_CALL_NONE);
    update_clock(machine);
    machine->is_query = call != STATE_CALL_APPLY;
    machine->function = function;
    state_machine_begin_loans(machine);
    struct store *store = kv_store(machine->kv);
    store->loans = &machine->loans;
    store->search = call == STATE_CALL_QUERY ? machine->search : NULL;
    if (machine->has_figures) {
        kv_keep_position(machine->kv); /* The applied index must not go back in a pause. */
    } else {
        kv_keep_figures(machine->kv);
        machine->has_figures = true;
    }
    if (run(machine)) {
        *ret_reply = machine->reply;
        return true;
    }
    machine->present = call;
    kv_suspend(machine->kv, true);
    machine->shared->more_work = true;
    note_memory(machine);
    return false;
}

bool state_machine_apply(struct state_machine *machine, uint64_t index, uint64_t time_ms,
                         struct slice command, struct reply *ret_reply)
{
    machine->index = index;
    machine->time_ms = time_ms;
    machine->entry_command = command;
    machine->overdraft = 0;
    return start(machine, STATE_CALL_APPLY, apply, ret_reply);
}

bool state_machine_query(struct state_machine *machine, const struct command *command,
                         size_t reply_size_max, bool may_lend, struct reply *ret_reply)
{
    machine->command = *command;
    machine->reply_size_max = reply_size_max;
    machine->may_lend = may_lend;
    return start(machine, STATE_CALL_QUERY, query, ret_reply);
}

/* A slice has its own budget, so that it neither pauses after many entries nor delays reads. */
bool state_machine_index(struct state_machine *machine,
                         void (*update)(struct state_machine *machine))
{
    struct reply unused;
    const int64_t budget = machine->task.pauser.budget;
    machine->task.pauser.budget =
        budget > 2 * machine->turn_budget ? budget : 2 * machine->turn_budget;
    machine->command = (struct command){.operation = OPERATION_PURGE}; /* no read to blame */
    const bool has_ended = start(machine, STATE_CALL_INDEX, update, &unused);
    machine->task.pauser.budget = budget;
    return has_ended;
}

bool state_machine_go_on(struct state_machine *machine, struct reply *ret_reply)
{
    CHECK(machine->present != STATE_CALL_NONE);
    update_clock(machine);
    kv_suspend(machine->kv, false);
    const bool has_ended = machine->has_returned ? may_end(machine) : run(machine);
    kv_suspend(machine->kv, !has_ended);
    note_memory(machine);
    give_up_read(machine);
    if (has_ended) {
        machine->present = STATE_CALL_NONE;
        *ret_reply = machine->reply;
    }
    /* Without memory the next turn comes when something happens, which is soon enough. */
    machine->shared->more_work =
        machine->shared->more_work || !state_machine_awaits_memory(machine);
    return has_ended;
}

void state_machine_end(struct state_machine *machine)
{
    struct reply unused;
    if (machine->present == STATE_CALL_NONE) {
        return;
    }
    machine->task.pauser.allocations = INT64_MAX;
    machine->task.pauser.budget = LAST_BUDGET;
    (void)state_machine_go_on(machine, &unused);
}

void state_machine_end_loans(struct state_machine *machine)
{
    loans_end_from(&machine->loans, machine->loans.first_number);
}

bool state_machine_awaits_memory(const struct state_machine *machine)
{
    return machine->missing != 0 || memory_wanted(&node_of(machine)->memory) != 0;
}

bool state_machine_lacks_memory(const struct state_machine *machine)
{
    return machine->missing != 0;
}

uint64_t state_machine_request_ms(const struct state_machine *machine)
{
    return shared_now_ms(machine->shared) - machine->busy_ms - uncounted_ms(machine);
}

bool state_machine_decode_call(const struct state_machine *machine, struct command *ret_call)
{
    if (machine->is_query) {
        *ret_call = machine->command;
        return ret_call->operation != OPERATION_PURGE; /* see state_machine_index */
    }
    return command_decode(machine->entry_command, ret_call) == 0;
}

void state_machine_note_adopted(struct state_machine *machine, uint64_t last_index)
{
    machine->record->finished_index = larger(machine->record->finished_index, last_index);
    state_machine_begin_loans(machine);
}

/* ---- statistics ---- */

/* A restarted server applies entries again that it had applied before. Their expired keys were
 * counted then. */
void state_machine_count_keys(struct state_machine *machine, bool is_client)
{
    const struct map_counts *counts = kv_last_counts(machine->kv);
    if ((counts->hits | counts->misses | counts->expired | counts->expired_fields |
         counts->evicted) == 0) {
        return;
    }
    struct key_counts *keys = &machine->keys;
    keys->hits += is_client ? counts->hits : 0;
    keys->misses += is_client ? counts->misses : 0;
    if (kv_applied_index(machine->kv) > node_of(machine)->core.recovered_index) {
        keys->expired += counts->expired;
        keys->evicted += counts->evicted;
        keys->expired_fields += counts->expired_fields;
    }
}

void state_machine_count_reads(struct state_machine *machine, const struct map_counts *counts)
{
    machine->keys.hits += counts->hits;
    machine->keys.misses += counts->misses;
}

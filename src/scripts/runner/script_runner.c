/*
 * Runs scripts on the leader. A script must see the effects of every entry before its own, and no
 * entry may come between what it reads and what it changes. So scripts run before a write batch,
 * when the whole log is applied:
 *
 *     queued ─► whole log applied ─► the scripts run one after the other on one script state,
 *                                      │ so each sees the changes of those before it
 *     replies ◄── applied ◄── one entry for each script, the first ones of the write batch
 *
 * Other writes wait until the log is applied, which takes as long as the current write batch. A
 * script that changes nothing also gets an entry. Its commit proves that this server was the leader
 * when the script read the state, so the read was not stale.
 *
 * A script that takes long pauses every few milliseconds, even within a command, and continues in
 * the next turn. Meanwhile the server sends heartbeats, answers reads and receives requests, but
 * proposes no other write. If another entry is logged anyway, as in a membership change, the script
 * is cancelled and restarted. The same holds while large changes or replies are logged in parts.
 *
 * Many short scripts pause between two requests instead, and continue in the next turn, while the
 * entries so far are replicated. So each write batch has a result to adopt (cluster/apply).
 */
#include "scripts/runner/script_runner.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "cluster/apply/script_results.h"
#include "cluster/cluster_clock.h"
#include "cluster/founding.h"
#include "cluster/memory/entry_budget.h"
#include "cluster/memory/refusal.h"
#include "cluster/node.h"
#include "cluster/waits/waits.h"
#include "cluster/writes/write_queue.h"
#include "redis/connection.h"
#include "redis/execute.h"
#include "scripts/runner/runner.h"
#include "search/state/aggregate/cursors.h"
#include "search/state/index/engine.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "store/commands/call.h"
#include "store/executor/executor.h"

#include <stdlib.h>

enum {
    BATCH_STEPS_MAX = 500 * 1000, /* after that, the next scripts are for the next write batch */
    RESULT_STEPS = 100 * 1000,    /* after that, the entries so far are proposed */
    KEPT_SIZE = 64 * 1024,        /* bytes that empty buffers may keep */
    WORK_MARGIN = 4, /* by which the estimate for a command may exceed the time limit */
};

/* Sets runner->script to the first script of the queue, or to the request in its upload. Fails the
 * request and returns false if the upload is gone. */
static bool read_script(struct script_runner *runner, const struct request *request,
                        struct slice queued)
{
    buf_clear(&runner->copy);
    runner->borrows_script = false;
    if (queued.data[0] != SCRIPT_UPLOADED) {
        /* During a pause, the queue's buffer may move, or the request may fail. */
        runner->borrows_script = request->caller->keeps_writes && queued.size > KEPT_SIZE;
        runner->script = queued;
        if (!runner->borrows_script) {
            buf_append_slice(&runner->copy, queued);
            runner->script = buf_slice(&runner->copy);
        }
        return true;
    }
    const struct upload upload = upload_decode(slice_of(queued.data + 1, queued.size - 1));
    runner->may_pause = true;
    const bool is_complete = upload_read(&kv_store(runner->state.kv)->map, &upload, &runner->copy);
    runner->script = buf_slice(&runner->copy);
    runner->may_pause = false;
    /* The upload is dropped when the script has ended, so it leaves room for the script's keys. */
    kv_store(runner->state.kv)->budget.weight_max += runner->copy.size;
    if (is_complete && runner->script.size > 0 && runner->script.data[0] > SCRIPT_KILL &&
        script_request_check(runner->script) == 0) {
        return true;
    }
    if (!task_is_cancelled(&runner->task)) {
        request_queue_take(write_queue_scripts(runner->node->queue));
        request_fail(request, KV_ERR_UPLOAD_GONE, NULL);
    }
    return false;
}

static void set_limits(struct script_runner *runner, const struct request *request)
{
    struct kvapp_node *node = runner->node;
    runner->state.is_full = memory_is_full(&node->memory);
    runner->memory.missing = 0;
    runner->state.answer_size_max = request->has_large_reply ? FORK_REPLY_SIZE_MAX : REPLY_SIZE_MAX;
    runner->state.upload_size_max = script_changes_size_max(node);
}

static size_t limit_lua(void *context, size_t held, size_t wanted)
{
    struct script_runner *runner = context;
    return memory_limit_lua(&runner->node->memory, &runner->memory, held, wanted);
}

/* Ends the fork's entry after it was staged. Returns false if the fork cannot take another one. */
static bool end_entry(struct script_runner *runner)
{
    struct kv *fork = runner->state.kv;
    if (runner->state.is_spent) {
        return false;
    }
    fork_result_end_entry(fork, runner->next_index - 1);
    /* A client that waits for the change stream must not cut the next pipeline short. */
    runner->checked_size = kv_map(fork)->journal.sections[JOURNAL_ELEMENTS].size;
    return true;
}

/* Stops the evictions for a script that has ended, or the cache would drop new keys. The request's
 * size identifies the script. After a false match, the script's next retry resumes evicting. */
static void end_demand(struct script_runner *runner)
{
    if (runner->hungry_size == runner->script.size) {
        runner->hungry_size = 0;
        memory_end_wait(&runner->node->memory, DEMAND_OF_SCRIPT);
    }
}

/* In a cache, the client's server sends the request again after the evictions. */
static bool rejects_for_memory(struct script_runner *runner, const struct request *request,
                               const struct reply *refusal)
{
    if (refusal != NULL) {
        if (refusal->status != KV_ERR_BUSY) {
            end_demand(runner);
        }
        request_finish(request, &(struct result){.reply = *refusal});
        return true;
    }
    if (runner->state.stop != STOP_MEMORY || runner->entries.size > 0 ||
        !memory_evicts_for_script(&runner->node->memory, &runner->memory)) {
        end_demand(runner);
        return false;
    }
    runner->hungry_size = runner->script.size;
    request_fail(request, KV_ERR_BUSY, "the cache is evicting keys for the script: try again");
    return true;
}

/* Runs the first script of the queue and stages its entries, unless the disk is full. False: the
 * state must not be used for another script. */
static bool run(struct script_runner *runner, struct request request)
{
    struct kvapp_node *node = runner->node;
    struct buf *entries = &runner->entries;
    buf_clear(entries);
    buf_clear(&runner->state.messages);
    buf_clear(&runner->state.calls.records);
    runner->state.reads = (struct map_counts){0};
    if (script_suspects_rejected(node, &request, runner->script) ||
        script_slots_rejected(node, &request, runner->script) ||
        script_expiries_rejected(node, &request, runner->script) ||
        script_commands_rejected(node, &request, runner->script)) {
        return true;
    }
    set_limits(runner, &request);
    request.prepared = memory_new(1, sizeof *request.prepared);
    runner->may_pause = true;
    const bool is_usable =
        script_run(&runner->interpreter, &runner->state, runner->script,
                   (uint32_t)prng_next(&runner->seeds), request.prepared, entries);
    buf_reset(&runner->copy, KEPT_SIZE);
    script_state_free_if_large(&runner->state);
    runner->may_pause = false;
    if (runner->interpreter.freed > 0) {
        memory_note_freed(&node->memory, runner->interpreter.freed);
        runner->interpreter.freed = 0;
    }
    if (!is_usable) {
        buf_clear(&runner->state.messages); /* The script was ended, or its changes discarded. */
    }
    /* The scripts of a batch share a memory budget, so one that exceeds it gets a batch of its own.
     */
    const struct reply *refusal = is_usable ? NULL : kv_fork_refusal(runner->state.kv);
    refusal = refusal != NULL && reply_lacks_memory(refusal) ? refusal : NULL;
    if (refusal != NULL) {
        memory_refresh(&node->memory);
    }
    const bool is_first = kv_applied_index(runner->state.kv) == runner->first_index;
    const bool must_wait = task_is_cancelled(&runner->task) ||
                           kv_fork_lacks_changes(runner->state.kv) ||
                           (refusal != NULL && !is_first);
    const bool lacks_level = !must_wait && script_effects_lack_level(node, buf_slice(entries));
    const int delivery = must_wait || lacks_level || refusal != NULL
                             ? REPLY_NOT_LOGGED
                             : script_log_reply(runner, &request);
    const bool has_parts =
        !must_wait && delivery >= 0 && (lacks_level || script_log_upload(runner));
    cursors_end_script(node_search(node)->cursors, must_wait || task_is_cancelled(&runner->task));
    if (delivery < 0 || (delivery == 0 && task_is_cancelled(&runner->task))) {
        request_queue_take(write_queue_scripts(node->queue));
        script_report_end(runner, false);
        script_fail_undelivered(&request, delivery == KV_ERR_FULL);
        return false;
    }
    if (must_wait || task_is_cancelled(&runner->task)) {
        /* It stays in the queue. */
        script_report_end(runner, false);
        buf_done(request.prepared);
        free(request.prepared);
        return false;
    }
    request_queue_take(write_queue_scripts(node->queue));
    state_machine_count_reads(&node->machine, &runner->state.reads);
    script_report_end(runner, true);
    if (rejects_for_memory(runner, &request, refusal)) {
        return false;
    }
    if (!has_parts) {
        request_fail(&request, KV_ERR_FULL,
                     "the disk is full, so the script's changes were discarded: free some space");
        return false;
    }
    if (script_effects_rejected(node, &request, buf_slice(entries), runner->state.messages.size)) {
        return false; /* The state has changes that will not be logged. */
    }
    runner->answers_size += request.prepared->size;
    script_stage(runner, request);
    return is_usable && end_entry(runner);
}

/* Keeps the state after the staged entries. The fork must have no other changes. */
static void keep_result(struct script_runner *runner)
{
    const uint64_t last = runner->next_index - 1;
    struct fork_result *result = fork_result_take(runner->state.kv);
    if (result != NULL) {
        script_results_add(runner->node->script_results, result, raft_term(runner->node->core.raft),
                           runner->result_index, last);
        runner->result_index = last + 1;
    }
}

static void run_all(struct task *task)
{
    struct script_runner *runner = CONTAINER_OF(task, struct script_runner, task);
    struct request request;
    struct slice script;
    bool is_usable = true;
    struct script_state *state = &runner->state;
    uint64_t proposed_steps = 0;
    runner->answers_size = 0;
    while (is_usable && runner->answers_size < memory_reply_room(&runner->node->memory) / 4 &&
           runner->end_index - runner->next_index >= SERIES_COUNT_MAX &&
           runner->state.steps < BATCH_STEPS_MAX &&
           request_queue_peek(write_queue_scripts(runner->node->queue), &request, &script)) {
        if (state->pause != NULL && state->steps - proposed_steps >= RESULT_STEPS) {
            keep_result(runner);
            runner->is_between = true;
            state->pause(state);
            runner->is_between = false;
            state->time.paused_us = 0;
            proposed_steps = state->steps;
            is_usable = !task_is_cancelled(task);
            continue;
        }
        state->time.paused_steps = state->steps;
        is_usable = read_script(runner, &request, script) && !task_is_cancelled(task) &&
                    run(runner, request);
    }
    if (is_usable) {
        keep_result(runner);
    }
    script_state_done(&runner->state);
    memory_end_fork(&runner->node->memory);
    loans_end_from(&runner->loans, 0); /* of a script that was not logged */
    buf_clear(&runner->copy);
    buf_clear(&runner->entries);
    buf_shrink(&runner->copy, KEPT_SIZE);
    buf_shrink(&runner->entries, KEPT_SIZE);
}

static void pause(struct script_state *state)
{
    struct script_runner *runner = CONTAINER_OF(state, struct script_runner, state);
    runner->task.pauser.busy_ms = 0; /* The watchdog limits only single commands. */
    task_pause(&runner->task);
}

/* Refusing or answering a request also runs in the task, and may pass a pause point. */
static void pause_command(struct task *task)
{
    struct script_runner *runner = CONTAINER_OF(task, struct script_runner, task);
    struct pauser *pauser = &task->pauser;
    if (runner->may_pause) {
        script_time_suspend(&runner->state);
        const struct script_time *time = &runner->state.time;
        if (time->used_us / 1000 < time->limit_ms + kv_explained_ms(runner->state.kv)) {
            /* The watchdog must not abort a command that the time limit allows. */
            pauser->busy_ms = least(pauser->busy_ms, runner->node->options.watchdog_ms / 2);
        }
        task_pause(task);
        script_time_resume(&runner->state);
    }
}

/* Only the fork's commands may pause here, because other allocations belong to the whole server. */
static bool claim_memory(struct pauser *pauser, size_t size)
{
    struct script_runner *runner = CONTAINER_OF(pauser, struct script_runner, task.pauser);
    struct memory_account *memory = &runner->node->memory;
    if (runner->state.is_executing && !task_is_cancelled(&runner->task)) {
        if (runner->may_pause && memory_awaits_snapshot(memory, size)) {
            pause_command(&runner->task);
            return false;
        }
        memory_check_fork(memory, &runner->memory, runner->state.kv, size);
    }
    return true;
}

/* Gives the scripts a slice. A cancelled script no longer holds up the log. */
static void run_slice(struct script_runner *runner)
{
    struct kvapp_node *node = runner->node;
    runner->state.time.limit_ms = node->options.script_time_limit_ms;
    const bool has_ended = task_run(&runner->task, state_machine_slice(&node->machine));
    node->shared.is_script_running = !has_ended && !task_is_cancelled(&runner->task);
}

static struct kvapp_node *node_of(const struct script_state *state)
{
    return CONTAINER_OF(state, struct script_runner, state)->node;
}

static uint64_t clock_us(const struct script_state *state)
{
    return io_clock_us(node_of(state)->io);
}

static void on_call(struct script_state *state, const struct command_row *row,
                    const struct resp_request *request)
{
    struct script_runner *runner = CONTAINER_OF(state, struct script_runner, state);
    monitor_script_called(runner->node->front, state->database, request);
    if (key_uses_are_noted(runner->node)) {
        key_uses_note_request(runner->node, NULL, state->database, row, request);
    }
}

static bool is_waited(struct script_state *state)
{
    struct script_runner *runner = CONTAINER_OF(state, struct script_runner, state);
    const struct buf *keys = &kv_store(state->kv)->map.journal.sections[JOURNAL_ELEMENTS];
    const size_t from = runner->checked_size;
    runner->checked_size = keys->size;
    return from < keys->size && script_results_are_waited_for(
                                    runner->node, slice_of(keys->data + from, keys->size - from));
}

/* Begins a batch of scripts. */
static void begin(struct script_runner *runner, uint64_t time_ms)
{
    struct kvapp_node *node = runner->node;
    struct script_state *state = &runner->state;
    script_state_begin(state, redis_index_of(node->front), node_kv(node), time_ms);
    /* A script must obey every applied ACL change, which the front sees only later in the turn. */
    login_update(node->front);
    state->services = script_services_of(node->front);
    state->level = view_level(node);
    state->ahead_ms = cluster_clock_far_ahead_ms(node);
    state->is_redis_8 = founding_is_redis_8(node);
    struct entry_budget budget = entry_budget_for_scripts(node);
    budget.work_max = WORK_MARGIN * work_of_time_limit(node->options.script_time_limit_ms);
    budget.capacity = memory_logged_capacity(&node->memory);
    kv_fork_limit(state->kv, &budget);
    state->upload.id = io_random(node->io);
    prng_init(&runner->seeds, state->upload.id);
    runner->loans.server = node->config.id;
    runner->loans.next_number = LOAN_OF_SCRIPT | state->upload.id >> 2;
    kv_store(state->kv)->loans = &runner->loans;
    state->is_waited = waits_await_elements(node->waits) ? is_waited : NULL;
    kv_journal_switch(state->kv, JOURNAL_ELEMENTS, waits_await_elements(node->waits));
    engine_serve_fork(node_search(node), kv_store(state->kv), &kv_store(node_kv(node))->map);
    fork_result_prepare(state->kv, node_kv(node));
    runner->first_index = kv_applied_index(state->kv) + 1;
    runner->result_index = runner->next_index;
    runner->memory = memory_of_new_fork(&node->memory);
    runner->checked_size = 0;
    state->clock_us = clock_us;
    state->on_call = on_call;
    state->pause = node->config.timing.paced ? NULL : pause;
    runner->awaits_retry = false;
}

static bool is_ending(const struct script_runner *runner)
{
    return runner->task.is_running && task_is_cancelled(&runner->task);
}

uint64_t script_runner_batch(struct kvapp_node *node, uint64_t first, uint64_t time_ms,
                             uint64_t room)
{
    struct script_runner *runner = node->scripts;
    if (room < SERIES_COUNT_MAX ||
        (!node->shared.is_script_running &&
         (memory_awaits_release(&node->memory) || memory_holds_writes(&node->memory)))) {
        return 0;
    }
    if (node->shared.is_script_running && first != runner->next_index) {
        script_runner_cancel(node);
    }
    if (is_ending(runner)) {
        return 0;
    }
    runner->next_index = first;
    runner->end_index = first + room;
    if (!runner->task.is_running) {
        begin(runner, time_ms);
    }
    run_slice(runner);
    if (task_is_cancelled(&runner->task)) {
        deferred_scripts_add(runner);
    }
    const uint64_t count = runner->next_index - first;
    /* No entry will wake the node for a script that goes on, or for those after a rejected one. */
    node->shared.more_work |= runner->task.is_running || count == 0;
    request_queue_tidy(write_queue_scripts(node->queue));
    return count;
}

struct script_state *script_runner_paused(const struct kvapp_node *node)
{
    return node->shared.is_script_running ? &node->scripts->state : NULL;
}

void script_runner_cancel(struct kvapp_node *node)
{
    struct script_runner *runner = node->scripts;
    if (node->shared.is_script_running) {
        task_cancel(&runner->task);
        run_slice(runner);
        deferred_scripts_add(runner);
    }
    if (!runner->task.is_running) {
        deferred_scripts_return_all(runner);
    }
    script_results_clear(node->script_results);
}

void script_runner_step(struct kvapp_node *node)
{
    struct script_runner *runner = node->scripts;
    if (is_ending(runner)) {
        run_slice(runner);
        node->shared.more_work = true;
    }
    if (!runner->task.is_running) {
        deferred_scripts_step(runner);
    }
}

bool script_runner_is_busy(const struct kvapp_node *node)
{
    return node->scripts->task.is_running || node->scripts->deferred.size > 0 ||
           node->scripts->unindexed.size > 0;
}

bool script_runner_is_drained(const struct kvapp_node *node)
{
    return !script_runner_is_busy(node);
}

void script_runner_stop(struct kvapp_node *node)
{
    script_runner_cancel(node);
    while (is_ending(node->scripts)) {
        run_slice(node->scripts);
    }
    deferred_scripts_return_all(node->scripts);
}

bool script_runner_shares_state(const struct kvapp_node *node)
{
    return node->scripts->task.is_running || node->script_results->queue.size > 0;
}

bool script_runner_may_continue(const struct kvapp_node *node)
{
    return node->scripts->is_between &&
           node->scripts->next_index == raft_last_index(node->core.raft) + 1;
}

void script_runner_init(struct kvapp_node *node)
{
    static const struct task_kind kind = {
        .name = "a script", .holds_log = true, .run = run_all, .on_pause_point = pause_command};
    struct script_runner *runner = memory_new(1, sizeof *runner);
    node->scripts = runner;
    runner->node = node;
    loans_init_for(&runner->loans, state_machine_loans(&node->machine));
    task_init(&runner->task, &node->shared.scheduler, &kind);
    runner->task.pauser.claim_memory = claim_memory;
    script_logging_init(runner);
    node_search(node)->defer_script = deferred_scripts_await_index;
    runner->interpreter.busy_us = node->front->busy_us;
    lua_interpreter_reserve(&runner->interpreter, (struct lua_limit){limit_lua, runner});
}

void script_runner_done(struct kvapp_node *node)
{
    struct script_runner *runner = node->scripts;
    script_runner_stop(node);
    loans_done(&runner->loans);
    task_done(&runner->task);
    caller_done(&runner->publisher);
    lua_interpreter_done(&runner->interpreter);
    buf_done(&runner->copy);
    buf_done(&runner->entries);
    free(runner);
}

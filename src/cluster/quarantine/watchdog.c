#include "cluster/quarantine/watchdog.h"

#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "store/encoding/command_row.h"

#include <signal.h>

enum {
    GROWTH_MIN = 8 * 1024 * 1024,   /* A call that has allocated this much may cause an OOM kill. */
    WARNING_TURN_SHARE = 4,         /* of the time for which a command may block the server */
    TICK_GROWTH = 32 * 1024 * 1024, /* what a call can allocate between two ticks */
    DEFAULT_MS = 60 * 1000,         /* of --watchdog */
    WARNING_MS = 20 * 1000,         /* for how long the others refuse a request after a warning */
    ALARM_WAIT_MS = 200,            /* for the thread that sends the warning or seals the record */
};

/* `machine` is NULL if the subject does not run in the state machine. */
static struct evidence evidence_of(const struct subject *subject,
                                   const struct state_machine *machine)
{
    struct evidence evidence = {.index = machine == NULL ? 0 : state_machine_entry_index(machine)};
    struct command call;
    /* An upload hides its commands from the check on arrival, so the call is blamed, too. */
    if (machine != NULL && state_machine_decode_call(machine, &call) &&
        (subject->command == NULL || operation_has(call.operation, RUNS_UPLOAD))) {
        evidence.fingerprints[EVIDENCE_CALL] = fingerprint_command(&call);
        evidence.label = label_of_command(&call);
    }
    if (subject->words != NULL) {
        evidence.fingerprints[EVIDENCE_WORDS] = fingerprint_words(subject->words);
        evidence.label = label_of_words(subject->words);
    }
    if (subject->command != NULL) {
        evidence.fingerprints[EVIDENCE_COMMAND] = fingerprint_command(subject->command);
        evidence.label = label_of_command(subject->command);
    }
    return evidence;
}

struct evidence watchdog_paused_evidence(const struct kvapp_node *node)
{
    return evidence_of(&state_machine_pauser(&node->machine)->subject, &node->machine);
}

/* Runs on a helper thread, concurrently with the read. It needs no lock, because a read uses
 * neither the membership nor the peer connections. */
static void send_warning(struct io_deferred_work *work)
{
    const struct quarantine *quarantine = CONTAINER_OF(work, struct quarantine, watchdog.warning);
    const struct kvapp_node *node = quarantine->node;
    struct suspects suspects = {0};
    evidence_add_to(&quarantine->watchdog.alarm, &suspects, io_wall_ms(node->io) + WARNING_MS);
    quarantine_send_warning(node, &suspects);
}

void watchdog_await_warning(const struct kvapp_node *node)
{
    io_deferred_work_wait(&node->quarantine->watchdog.warning, UINT32_MAX);
}

/* ---- in signal handlers ---- */

static bool is_in_machine(const struct kvapp_node *node)
{
    return pausing.pauser == state_machine_pauser(&node->machine);
}

static bool is_executing(const struct kvapp_node *node)
{
    return is_in_machine(node) || pausing.subject.command != NULL || pausing.subject.words != NULL;
}

static struct evidence present_evidence(const struct kvapp_node *node)
{
    return evidence_of(&pausing.subject, is_in_machine(node) ? &node->machine : NULL);
}

/* Whether the present call has taken about half of the memory that the kernel had left. */
static bool exhausts_memory(struct kvapp_node *node, bool is_first_tick)
{
    struct watchdog *watchdog = &node->quarantine->watchdog;
    const uint64_t resident = io_resident_bytes();
    if (is_first_tick || resident < watchdog->resident_before) {
        watchdog->resident_before = resident;
    }
    const uint64_t growth = resident - watchdog->resident_before;
    struct io_memory memory = {0};
    if (growth >= GROWTH_MIN) {
        io_memory(node->io, &memory);
    }
    for (size_t i = 0; i < memory.limit_count; i++) {
        /* At a limit of the process, allocations fail, and nothing is killed. */
        if (memory.limits[i].kind != IO_MEMORY_PROCESS &&
            memory.limits[i].available <= growth + TICK_GROWTH) {
            return true;
        }
    }
    return false;
}

/* Does in advance what on_fault does, since the OOM killer allows no handler, and a client may time
 * out and retry before the watchdog fires. */
static void raise_alarm(struct kvapp_node *node)
{
    struct watchdog *watchdog = &node->quarantine->watchdog;
    if (watchdog->is_alarmed || !is_in_machine(node)) {
        return;
    }
    watchdog->is_alarmed = true;
    watchdog->alarm = present_evidence(node);
    if (state_machine_is_query(&node->machine)) {
        io_deferred_work_start(&watchdog->warning);
        io_deferred_work_wait(&watchdog->warning, ALARM_WAIT_MS);
    } else {
        io_mapping_seal(&node->quarantine->mapping, ALARM_WAIT_MS);
    }
}

bool watchdog_end_alarm(struct kvapp_node *node)
{
    node->quarantine->record->has_sample = false;
    if (state_machine_is_query(&node->machine)) {
        node->quarantine->record->request = (struct crash){0};
        quarantine_clear(node, &node->quarantine->watchdog.alarm);
    } else if (!io_mapping_unseal(&node->quarantine->mapping, 1)) {
        return false;
    }
    node->quarantine->watchdog.is_alarmed = false;
    return true;
}

static const char *on_tick(struct io_guard *guard, uint32_t ms, bool is_blocked)
{
    struct kvapp_node *node = CONTAINER_OF(guard, struct quarantine, watchdog.guard)->node;
    struct quarantine *quarantine = node->quarantine;
    struct watchdog *watchdog = &quarantine->watchdog;
    struct pauser *pauser = pausing.pauser;
    /* Outside the state machine and scripts, a command may sleep on purpose: DEBUG SLEEP. */
    if (!is_executing(node) || (is_blocked && pauser == NULL)) {
        return NULL;
    }
    watchdog->turn_ms += ms;
    uint64_t call_ms = watchdog->turn_ms;
    if (pauser != NULL) {
        pauser->busy_ms += ms;
        call_ms = pauser->busy_ms;
    }
    const uint64_t limit_ms = node->options.watchdog_ms;
    struct crash_record *record = quarantine->record;
    if (!record->has_sample && exhausts_memory(node, call_ms <= ms)) {
        record->sample = present_evidence(node);
        __atomic_signal_fence(__ATOMIC_SEQ_CST);
        record->has_sample = true;
        raise_alarm(node);
        io_mapping_save_soon(&quarantine->mapping);
    } else if (limit_ms != 0 && state_machine_is_query(&node->machine) &&
               watchdog->turn_ms >= limit_ms / WATCHDOG_TURN_SHARE / WARNING_TURN_SHARE) {
        raise_alarm(node);
    }
    const bool has_finished_before =
        record->running_index != 0 && record->running_index <= record->finished_index;
    /* Work that is counted ends at --command-time-limit, with an error instead of a crash. */
    const uint64_t explained_ms =
        is_in_machine(node) && !watchdog->is_strict ? kv_explained_ms(node_kv(node)) : 0;
    const char *reason = NULL;
    if (limit_ms != 0 && watchdog->turn_ms >= limit_ms / WATCHDOG_TURN_SHARE) {
        reason = "a command has blocked the server for a sixth of --watchdog";
    } else if (limit_ms != 0 && call_ms >= limit_ms + explained_ms && !has_finished_before) {
        reason = "a command has run for longer than --watchdog";
    }
    watchdog->has_fired = reason != NULL;
    return reason;
}

static void on_fault(struct io_guard *guard, int number)
{
    struct kvapp_node *node = CONTAINER_OF(guard, struct quarantine, watchdog.guard)->node;
    struct quarantine *quarantine = node->quarantine;
    quarantine->record->has_sample = false;
    if (is_executing(node)) {
        const struct evidence evidence = present_evidence(node);
        pausing =
            (struct pausing){.budget = INT64_MAX, .allocations = INT64_MAX}; /* Never pause. */
        const enum crash_cause cause = quarantine->watchdog.has_fired ? CRASH_TIMEOUT
                                       : number == SIGABRT            ? CRASH_CHECK
                                                                      : CRASH_SIGNAL;
        quarantine_on_death(node, cause, &evidence);
    }
    io_mapping_seal(&quarantine->mapping, UINT32_MAX); /* The guard limits this wait. */
}

/* ---- start and stop ---- */

void watchdog_start(struct kvapp_node *node)
{
    struct watchdog *watchdog = &node->quarantine->watchdog;
    watchdog->guard = (struct io_guard){.on_tick = on_tick, .on_fault = on_fault};
    const struct kvapp_node_options *options = &node->options;
    watchdog->is_strict = options->watchdog_ms < least(DEFAULT_MS, options->command_time_limit_ms);
    watchdog->is_started = true;
    if (io_deferred_work_init(&watchdog->warning, send_warning) != 0) {
        TRACE(&node->trace, TRACE_WARN,
              "the watchdog cannot start its thread, so the other servers hear of a harmful read "
              "only after it has crashed this one: raise the limit on processes (ulimit -u)");
    }
    if (!io_guard_start(&watchdog->guard)) {
        TRACE(&node->trace, TRACE_WARN,
              "the watchdog cannot create its timers, so a command that never finishes is not "
              "stopped: raise the limit on pending signals (ulimit -i)");
    }
}

void watchdog_stop(struct watchdog *watchdog)
{
    if (watchdog->is_started) {
        io_guard_stop(&watchdog->guard);
        io_deferred_work_done(&watchdog->warning);
        watchdog->is_started = false;
    }
}

#include "node/quarantine/watchdog.h"

#include "node/node.h"

#include <signal.h>

enum {
    SAMPLE_AFTER_MS = 20,         /* Most commands and turns are shorter, and are never sampled. */
    GROWTH_MIN = 8 * 1024 * 1024, /* A call that has allocated this much may cause an OOM kill. */
    WARNING_TURN_SHARE = 4,       /* of the time for which a command may block the server */
    WARNING_MEMORY_SHARE = 6,     /* of the limit; a full cache evicts less than that for a reply */
    WARNING_MS = 20 * 1000,       /* for how long the others refuse a request after a warning */
};

/* Decodes the entry or read that the state machine executes. Returns false if it has no command. */
static bool call_of(const struct state_machine *machine, struct command *ret_call)
{
    if (machine->is_query) {
        *ret_call = machine->command;
        return true;
    }
    return command_decode(machine->entry_command, ret_call) == 0;
}

/* `machine` is NULL if the subject does not run in the state machine. */
static struct evidence evidence_of(const struct subject *subject,
                                   const struct state_machine *machine)
{
    struct evidence evidence = {.index = machine == NULL || machine->is_query ? 0 : machine->index};
    struct command call;
    /* An upload hides its commands from the check on arrival, so the call is blamed, too. */
    if (machine != NULL && call_of(machine, &call) &&
        (subject->command == NULL || call.operation == OPERATION_JOIN)) {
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

struct evidence watchdog_paused_evidence(const struct quarantine *quarantine)
{
    return evidence_of(&quarantine->machine->pauser.subject, quarantine->machine);
}

/* ---- in signal handlers ---- */

static bool is_in_machine(const struct quarantine *quarantine)
{
    return pausing.pauser == &quarantine->machine->pauser;
}

static bool is_executing(const struct quarantine *quarantine)
{
    return is_in_machine(quarantine) || pausing.subject.command != NULL ||
           pausing.subject.words != NULL;
}

static struct evidence present_evidence(const struct quarantine *quarantine)
{
    return evidence_of(&pausing.subject, is_in_machine(quarantine) ? quarantine->machine : NULL);
}

/* No handler runs when the OOM killer strikes, so the evidence has to be there beforehand. */
static void sample(const struct quarantine *quarantine)
{
    struct crash_record *record = quarantine->record;
    const struct evidence evidence = present_evidence(quarantine);
    record->has_sample = false;
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
    record->sample = evidence;
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
    record->has_sample = true;
}

/* Sampling at powers of two keeps the hashing of large commands negligible. */
static bool is_sample_due(uint64_t before_ms, uint64_t ms)
{
    return before_ms / SAMPLE_AFTER_MS < ((before_ms / SAMPLE_AFTER_MS) ^ (ms / SAMPLE_AFTER_MS));
}

/*
 * Warns the other servers of a read that is about to kill this one, since the OOM killer leaves no
 * time for that, and a client may time out and retry before the watchdog fires. No legitimate read
 * takes half of the free memory, or blocks the server for seconds.
 */
static void warn_of_read(struct quarantine *quarantine, uint64_t growth)
{
    struct watchdog *watchdog = &quarantine->watchdog;
    const uint64_t turn_limit_ms = quarantine->shared->options->watchdog_ms / WATCHDOG_TURN_SHARE;
    const struct memory_limit *memory = quarantine->memory;
    const bool is_doomed =
        (growth >= GROWTH_MIN && growth >= memory->available / 2 &&
         growth >= memory->own.size / WARNING_MEMORY_SHARE) ||
        (turn_limit_ms != 0 && watchdog->turn_ms >= turn_limit_ms / WARNING_TURN_SHARE);
    if (is_doomed && !watchdog->has_warned) {
        const struct evidence evidence = present_evidence(quarantine);
        const uint64_t wall_ms = io_wall_ms(quarantine->shared->io);
        struct suspects suspects = {0};
        for (size_t i = 0; i < EVIDENCE_LEVELS; i++) {
            suspects_add(&suspects, evidence.fingerprints[i], wall_ms + WARNING_MS);
        }
        quarantine_send_warning(quarantine, &suspects);
        watchdog->has_warned = true;
    }
}

/* Follows the memory that the present call has allocated since its first tick. */
static void watch_memory(struct quarantine *quarantine, bool is_first_tick)
{
    struct watchdog *watchdog = &quarantine->watchdog;
    const uint64_t resident = io_resident_bytes();
    if (is_first_tick || resident < watchdog->resident_before) {
        watchdog->resident_before = resident;
    }
    watchdog->has_warned = watchdog->has_warned && !is_first_tick;
    const uint64_t growth = resident - watchdog->resident_before;
    if (quarantine->record->has_grown != (growth >= GROWTH_MIN)) {
        quarantine->record->has_grown = growth >= GROWTH_MIN;
    }
    if (is_in_machine(quarantine) && quarantine->machine->is_query) {
        warn_of_read(quarantine, growth);
    }
}

static const char *on_tick(struct io_guard *guard, uint32_t ms, bool is_blocked)
{
    struct quarantine *quarantine = CONTAINER_OF(guard, struct quarantine, watchdog.guard);
    struct watchdog *watchdog = &quarantine->watchdog;
    struct pauser *pauser = pausing.pauser;
    /* Outside the state machine and scripts, a command may sleep on purpose: DEBUG SLEEP. */
    if (!is_executing(quarantine) || (is_blocked && pauser == NULL)) {
        return NULL;
    }
    watchdog->turn_ms += ms;
    uint64_t call_ms = watchdog->turn_ms;
    if (pauser != NULL) {
        pauser->busy_ms += ms;
        call_ms = pauser->busy_ms;
    }
    watch_memory(quarantine, call_ms <= ms);
    if (is_sample_due(call_ms > ms ? call_ms - ms : 0, call_ms)) {
        sample(quarantine);
    }
    const uint64_t limit_ms = quarantine->shared->options->watchdog_ms;
    const struct crash_record *record = quarantine->record;
    const bool has_finished_before =
        record->running_index != 0 && record->running_index <= record->finished_index;
    /* Work that is counted ends at --command-time-limit, with an error instead of a crash. */
    const uint64_t explained_ms =
        is_in_machine(quarantine) ? kv_explained_ms(quarantine->machine->kv) : 0;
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
    struct quarantine *quarantine = CONTAINER_OF(guard, struct quarantine, watchdog.guard);
    if (!is_executing(quarantine)) {
        quarantine->record->has_sample = false;
        return;
    }
    const struct evidence evidence = present_evidence(quarantine);
    pausing = (struct pausing){.budget = INT64_MAX, .allocations = INT64_MAX}; /* Never pause. */
    const enum crash_cause cause = quarantine->watchdog.has_fired ? CRASH_TIMEOUT
                                   : number == SIGABRT            ? CRASH_CHECK
                                                                  : CRASH_SIGNAL;
    quarantine_on_death(quarantine, cause, &evidence);
}

/* ---- start and stop ---- */

void watchdog_start(struct quarantine *quarantine)
{
    struct watchdog *watchdog = &quarantine->watchdog;
    watchdog->guard = (struct io_guard){
        .on_tick = on_tick,
        .on_fault = on_fault,
        .mapping = quarantine->mapping.bytes == NULL ? NULL : &quarantine->mapping,
    };
    watchdog->is_started = true;
    if (!io_guard_start(&watchdog->guard)) {
        TRACE(quarantine->shared->trace, TRACE_WARN,
              "the watchdog has no timers, so a command that never finishes is not stopped: raise "
              "the limit on pending signals (ulimit -i)");
    }
}

void watchdog_stop(struct watchdog *watchdog)
{
    if (watchdog->is_started) {
        io_guard_stop(&watchdog->guard);
        watchdog->is_started = false;
    }
}

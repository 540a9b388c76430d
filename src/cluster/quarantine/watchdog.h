/*
 * Records what was executing when this process dies, and aborts a command that does not finish.
 * Only a node with `handle_signals` has a watchdog. It runs in signal handlers (io/crash.h), and
 * learns the current command from base/pause.h.
 *
 * The timer runs on the thread's CPU clock, so SIGSTOP, a slow disk and a busy machine do not
 * trigger it. No fixed --watchdog could stay above --command-time-limit, which can change at run
 * time, so counted work extends the watchdog's time.
 */
#ifndef CLUSTER_QUARANTINE_WATCHDOG_H
#define CLUSTER_QUARANTINE_WATCHDOG_H

#include "cluster/quarantine/crash_record.h"
#include "io/crash.h"

struct kvapp_node;

/* A command that does not pause blocks the server, so it gets only this fraction of --watchdog. */
enum { WATCHDOG_TURN_SHARE = 6 };

struct watchdog {
    struct io_guard guard;
    bool is_started;
    bool is_strict; /* --watchdog was lowered, so counted work gets no extra time. */
    volatile bool has_fired;
    volatile uint32_t turn_ms; /* time in commands during this turn */
    uint64_t resident_before;  /* memory of the process at the first tick of the present call */
    volatile bool is_alarmed;  /* The state machine's present call may kill the process. */
    struct evidence alarm;
    struct io_deferred_work warning; /* tells the other members of an alarm about a read */
};

void watchdog_start(struct kvapp_node *node);
void watchdog_stop(struct watchdog *watchdog);

/* Waits until the helper thread has sent the warning. If `is_alarmed`, call this whenever the state
 * machine pauses or returns, before the main thread uses the peer connections again. */
void watchdog_await_warning(const struct kvapp_node *node);

/* Call it if `is_alarmed` when the call ends, and again in each turn until it returns true. Until
 * then the call's effect must stay invisible, because the sealed crash record says that the call
 * has not finished. */
bool watchdog_end_alarm(struct kvapp_node *node);

/* Returns what the state machine is executing, or has paused in. */
struct evidence watchdog_paused_evidence(const struct kvapp_node *node);

#endif

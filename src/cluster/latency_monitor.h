/*
 * Records slow events for the LATENCY command; --latency-monitor-threshold sets the minimum
 * duration in milliseconds. For each kind of event, the monitor keeps the last 160 seconds in which
 * one occurred, with the longest duration in each second.
 */
#ifndef CLUSTER_LATENCY_MONITOR_H
#define CLUSTER_LATENCY_MONITOR_H

#include <stddef.h>
#include <stdint.h>

struct shared;

enum latency_event {
    LATENCY_COMMAND,   /* A client waited for a reply. */
    LATENCY_LOG_WRITE, /* The disk made log entries durable. */
    LATENCY_APPLY,     /* Applying entries blocked the event loop. */
    LATENCY_SNAPSHOT,  /* Work on a snapshot blocked the event loop. */
    LATENCY_ELECTION,  /* This server knew no leader. */
    LATENCY_EVENT_COUNT,
};

enum { LATENCY_SAMPLES_MAX = 160 };

struct latency_sample {
    uint64_t time_s; /* Unix time; 0: no sample */
    uint64_t ms;
};

struct latency_series {
    struct latency_sample samples[LATENCY_SAMPLES_MAX]; /* a ring */
    size_t next;                                        /* index of the next sample */
    uint64_t max_ms;                                    /* the longest event since the last reset */
};

struct latency_monitor {
    const struct shared *shared;
    struct latency_series *series[LATENCY_EVENT_COUNT]; /* NULL: no such event yet */
    uint64_t flush_us;     /* when the log write that is measured began, 0: none is measured */
    uint64_t flush_ticket; /* the last ticket of that log write */
};

void latency_monitor_done(struct latency_monitor *monitor);

/* Records an event, unless it is below the threshold. */
void latency_note(struct latency_monitor *monitor, enum latency_event event, uint64_t us);

/* Measure the work between these two calls. latency_begin returns 0 if no events are noted. */
uint64_t latency_begin(const struct latency_monitor *monitor);
void latency_end(struct latency_monitor *monitor, enum latency_event event, uint64_t begin_us);

/* Measure how long the disk takes: call them after a flush, and when a ticket is durable. */
void latency_flushed(struct latency_monitor *monitor, uint64_t ticket);
void latency_stored(struct latency_monitor *monitor, uint64_t ticket);

#endif

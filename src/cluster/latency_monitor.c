#include "cluster/latency_monitor.h"

#include "base/memory.h"
#include "cluster/node.h"

#include <stdlib.h>

void latency_monitor_done(struct latency_monitor *monitor)
{
    for (size_t i = 0; i < LATENCY_EVENT_COUNT; i++) {
        free(monitor->series[i]);
        monitor->series[i] = NULL;
    }
}

static void add_sample(struct latency_series *series, uint64_t time_s, uint64_t ms)
{
    struct latency_sample *newest =
        &series->samples[(series->next + LATENCY_SAMPLES_MAX - 1) % LATENCY_SAMPLES_MAX];
    series->max_ms = ms > series->max_ms ? ms : series->max_ms;
    if (newest->time_s == time_s) {
        newest->ms = ms > newest->ms ? ms : newest->ms;
        return;
    }
    series->samples[series->next] = (struct latency_sample){.time_s = time_s, .ms = ms};
    series->next = (series->next + 1) % LATENCY_SAMPLES_MAX;
}

void latency_note(struct latency_monitor *monitor, enum latency_event event, uint64_t us)
{
    const uint64_t ms = us / 1000;
    if (monitor->shared->options->latency_monitor_ms == 0 ||
        ms < monitor->shared->options->latency_monitor_ms) {
        return;
    }
    struct latency_series **series = &monitor->series[event];
    if (*series == NULL) {
        *series = memory_new(1, sizeof **series);
    }
    add_sample(*series, io_wall_ms(monitor->shared->io) / 1000, ms);
}

uint64_t latency_begin(const struct latency_monitor *monitor)
{
    return monitor->shared->options->latency_monitor_ms == 0 ? 0 : io_clock_us(monitor->shared->io);
}

void latency_end(struct latency_monitor *monitor, enum latency_event event, uint64_t begin_us)
{
    if (begin_us != 0) {
        latency_note(monitor, event, io_clock_us(monitor->shared->io) - begin_us);
    }
}

/* One write is measured at a time. Later ones may begin before it is durable. */
void latency_flushed(struct latency_monitor *monitor, uint64_t ticket)
{
    if (monitor->flush_us == 0) {
        monitor->flush_us = latency_begin(monitor);
        monitor->flush_ticket = ticket;
    }
}

void latency_stored(struct latency_monitor *monitor, uint64_t ticket)
{
    if (monitor->flush_us != 0 && ticket >= monitor->flush_ticket) {
        latency_end(monitor, LATENCY_LOG_WRITE, monitor->flush_us);
        monitor->flush_us = 0;
    }
}

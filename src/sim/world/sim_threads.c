/*
 * Simulates network threads in a single thread. Both halves of each stream use the real code
 * (io/threads) and run in the turns of the same process. The world decides when the calls in each
 * queue arrive, so a stream's events are delayed, and other streams, files and timers can overtake
 * them.
 */
#include "sim/world/sim_world.h"

#include "base/memory.h"
#include "io/threads/threads.h"

#include <stdlib.h>

enum {
    THREADS = 2,
    QUEUES = 2 * THREADS,
    AT_ONCE_PPM = SIM_PPM / 2,
    DESCHEDULED_PPM = SIM_PPM / 50,
};

static const struct sim_latency wake_up = {.min_us = 1, .mean_us = 30, .max_us = 300};
static const struct sim_latency descheduled = {.min_us = 300, .mean_us = 2000, .max_us = 10000};

/* Brings the calls of one queue to its reader. */
struct courier {
    struct sim_threads *own;
    struct call_queue *queue;
    uint64_t since_us; /* when the first waiting call was put */
    struct sim_event arrival;
    struct io_ready ready;
};

struct sim_threads {
    struct io_threads all;
    struct sim_io *io;
    struct network_thread threads[THREADS];
    struct courier couriers[QUEUES]; /* for each thread: its orders, then its reports */
};

static void deliver(struct io_ready *ready)
{
    struct courier *courier = CONTAINER_OF(ready, struct courier, ready);
    (void)call_queue_publish(courier->queue);
    (void)call_queue_run(courier->queue);
}

static void arrive(struct courier *courier)
{
    struct sim_threads *own = courier->own;
    struct sim_host *host = own->io->host;
    const size_t index = (size_t)(courier - own->couriers);
    const struct courier *of_other_thread = &own->couriers[(index + 2) % QUEUES];
    if (host != NULL && heap_holds(&of_other_thread->arrival.node) &&
        of_other_thread->since_us < courier->since_us) {
        sim_fault(host->world, host, SIM_FAULT_THREAD_OVERTAKEN);
    }
    sim_ready(own->io, &courier->ready, deliver);
}

static void on_arrival(struct sim_event *event)
{
    arrive(CONTAINER_OF(event, struct courier, arrival));
}

static void on_first_call(void *context)
{
    struct courier *courier = context;
    struct sim_host *host = courier->own->io->host;
    courier->since_us = host == NULL ? 0 : host->world->now_us;
    if (host == NULL || sim_chance(&host->process_chance, AT_ONCE_PPM)) {
        arrive(courier);
        return;
    }
    const bool is_late = sim_chance(&host->process_chance, DESCHEDULED_PPM);
    const uint64_t delay_us =
        sim_latency_draw(&host->process_chance, is_late ? descheduled : wake_up);
    sim_schedule(host->world, &courier->arrival, courier->since_us + delay_us);
}

void sim_threads_hurry(struct sim_io *io)
{
    if (io->io.threads == NULL || io->host == NULL) {
        return;
    }
    struct sim_threads *own = CONTAINER_OF(io->io.threads, struct sim_threads, all);
    for (size_t i = 0; i < QUEUES; i++) {
        struct courier *courier = &own->couriers[i];
        if (heap_holds(&courier->arrival.node)) {
            sim_world_cancel(io->host->world, &courier->arrival);
            sim_ready(io, &courier->ready, deliver);
        }
    }
}

static void stop_threads(struct io_threads *all)
{
    struct sim_threads *own = CONTAINER_OF(all, struct sim_threads, all);
    sim_threads_hurry(own->io);
    while (all->closing_count > 0) {
        io_ready_run(all->io);
        sim_threads_hurry(own->io);
    }
    for (size_t i = 0; i < QUEUES; i++) {
        list_remove(&own->couriers[i].ready.node);
    }
    for (size_t i = 0; i < THREADS; i++) {
        network_thread_done(&own->threads[i]);
    }
    free(own);
}

void sim_threads_start(struct io *io)
{
    CHECK(io->threads == NULL);
    struct sim_threads *own = memory_new(1, sizeof *own);
    own->io = sim_io_of(io);
    own->all = (struct io_threads){.io = io,
                                   .threads = own->threads,
                                   .count = THREADS,
                                   .is_simulated = true,
                                   .stop = stop_threads};
    for (size_t i = 0; i < THREADS; i++) {
        network_thread_init(&own->threads[i], &own->all, io);
    }
    for (size_t i = 0; i < QUEUES; i++) {
        struct network_thread *thread = &own->threads[i / 2];
        struct courier *courier = &own->couriers[i];
        courier->own = own;
        courier->queue = i % 2 == 0 ? &thread->orders : &thread->reports;
        courier->queue->on_first = on_first_call;
        courier->queue->context = courier;
        courier->arrival.run = on_arrival;
        list_init(&courier->ready.node);
    }
    io->threads = &own->all;
}

struct io_stream *sim_threads_take(struct sim_io *io, const struct io_accept *accept,
                                   struct io_stream *stream)
{
    struct io_threads *all = accept->uses_threads ? io->io.threads : NULL;
    return all == NULL ? stream : proxy_new(all, -1, stream, &stream->peer);
}

/*
 * Runs CPU-intensive jobs on a background thread, one at a time. The thread uses at most half of
 * the CPU time that the process may use, so that a small container is not throttled because of it.
 *
 * In a simulated world, or if the system refuses a thread, io_run runs each job after a delay.
 */
#ifndef IO_WORKER_H
#define IO_WORKER_H

struct io;
struct io_worker;

/* An operation as in io.h. `run` sees all writes made before the start, and `on_done` sees all
 * writes of `run`. */
struct io_job {
    /* Should take some milliseconds, and has a small stack. It must not allocate or free memory:
     * the thread has no reserve, and its heap would take 64 MiB of address space. */
    void (*run)(struct io_job *job);
    void (*on_done)(struct io_job *job);
};

/* Starts the thread. */
struct io_worker *io_worker_new(struct io *io);

/* The previous job must have completed. */
void io_worker_start(struct io_worker *worker, struct io_job *job);

/* Waits for a job that is running, but does not call its `on_done`. A job that has not begun may
 * never run. `worker` may be NULL. */
void io_worker_free(struct io_worker *worker);

#endif

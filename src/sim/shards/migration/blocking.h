/* A process, or a thread of one, that waits in io_run as the tools do. It runs in a fiber. */
#ifndef SIM_SHARDS_MIGRATION_BLOCKING_H
#define SIM_SHARDS_MIGRATION_BLOCKING_H

#include "sim/shards/run.h"

struct blocking_process {
    struct simulation *simulation;
    struct sim_host *host;
    struct fiber *fiber;
    struct sim_event wake;
    struct trace output; /* of `kvapp migrate` */
    void (*main)(struct blocking_process *process);
    struct io *io; /* NULL: the process is down */
    bool has_begun;
    bool is_killed;       /* It only unwinds, so it must not affect anything. */
    char last_error[300]; /* that it has printed, also in an earlier life */
};

/* Creates the host. `kill` gets the process when a fault hits it, and must call blocking_kill. */
void blocking_init(struct blocking_process *process, struct sharded *run,
                   void (*main)(struct blocking_process *process), void (*kill)(void *process));
void blocking_done(struct blocking_process *process);

/* `main` begins in the host's next turn. */
void blocking_start(struct blocking_process *process);

/* Cuts the process off, and lets `main` run into its timeouts, so that it frees its memory. Does
 * nothing if the process is down. Do not call it from a fiber. */
void blocking_kill(void *process);

static inline bool blocking_is_up(const struct blocking_process *process)
{
    return process->io != NULL;
}

#endif

/*
 * Shards that share a machine compete for its cores. A leader that waits for a core sees its
 * batches finish late, and its clients return late. With the usual limits, it would then begin many
 * small batches, which cost even more CPU time. So while its main thread waits for a core at least
 * half as long as it runs, batches of writes and reads may wait longer for their clients.
 */
#ifndef SHARDS_CPU_CONTENTION_H
#define SHARDS_CPU_CONTENTION_H

#include "io/process.h"

struct kvapp_node;

/* A zeroed struct is ready. */
struct cpu_contention {
    uint64_t sampled_us;
    struct io_scheduling sample;
};

/* Takes the next sample, and returns whether the thread was short of CPU since the previous one. */
bool cpu_contention_sample(struct cpu_contention *contention, uint64_t now_us,
                           struct io_scheduling sample);

/* Call it once a turn in a shard's server. */
void cpu_contention_step(struct cpu_contention *contention, struct kvapp_node *node);

#endif

#include "shards/cpu_contention.h"

#include "base/amounts.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "cluster/writes/write_queue.h"
#include "server/server.h"

enum {
    PERIOD_US = 100 * 1000,
    BUSY_PERCENT_MIN = 5, /* An idle server has no CPU time to save. */
    DOUBLINGS = 3,        /* of each wait */
};

bool cpu_contention_sample(struct cpu_contention *contention, uint64_t now_us,
                           struct io_scheduling sample)
{
    /* An application may move an embedded server to another thread, whose counters are lower. */
    const uint64_t ran_us = minus(sample.ran_us, contention->sample.ran_us);
    const uint64_t waited_us = minus(sample.waited_us, contention->sample.waited_us);
    const uint64_t period_us = now_us - contention->sampled_us;
    *contention = (struct cpu_contention){.sampled_us = now_us, .sample = sample};
    return 100 * ran_us >= BUSY_PERCENT_MIN * period_us && 2 * waited_us >= ran_us;
}

void cpu_contention_step(struct cpu_contention *contention, struct kvapp_node *node)
{
    const uint64_t now_us = io_now_us(node->io);
    /* A simulated server must not depend on the real scheduler. */
    if (node->server->owns_io && node_leads(node) && now_us >= contention->sampled_us + PERIOD_US) {
        const bool is_contended = cpu_contention_sample(contention, now_us, io_scheduling());
        node->queue->delay.doublings = node->reads->delay.doublings = is_contended ? DOUBLINGS : 0;
    }
}

/* State that all parts of a node share. */
#ifndef CLUSTER_SHARED_H
#define CLUSTER_SHARED_H

#include "base/trace.h"
#include "cluster/callbacks.h"
#include "cluster/config.h"
#include "io/io.h"
#include "io/task.h"

struct shared {
    struct io *io;
    const struct node_config *config;
    const struct kvapp_node_options *options;
    const struct trace *trace;
    const struct node_callbacks *callbacks;
    struct peers *peers; /* the connections to other servers */
    struct scheduler scheduler;
    enum node_state state;
    size_t waiting_bytes; /* request_cost of all requests that are not finished */
    bool more_work;       /* Another turn must follow immediately. */
    int stopped_err;      /* an error for which the next turn stops the node, 0: none */
    char stopped_by[512]; /* the sentence that explains stopped_err */

    /* Facts that many layers need. Only the named directory changes them. */
    /* snapshots: the state has no keys any more, to make room for the one that is being loaded */
    bool has_dropped_state;
    bool is_script_running; /* scripts: one has paused, so no write may be proposed */
    bool has_starved_reads; /* reads: some wait for memory */
    /* reads: when the applied state was last known to be current; UINT64_MAX: not known */
    uint64_t fresh_ms;
    uint64_t fresh_index; /* reads: the read index that showed it */
    /* src/server: the users_digest by which the fronts check permissions. The leader refuses
     * forwarded requests with KV_ERR_BUSY if its users are newer. */
    const uint64_t *checked_users;
};

/* Makes the next turn stop the node with an error. `format` gives the explanation. */
__attribute__((format(printf, 3, 4))) void shared_stop(struct shared *shared, int err,
                                                       const char *format, ...);

static inline uint64_t shared_now_ms(const struct shared *shared)
{
    return io_now_us(shared->io) / 1000;
}

/* See node_callbacks. */
static inline bool shared_find_peer(const struct shared *shared, uint64_t id,
                                    struct peer_view *ret_view)
{
    return shared->callbacks->find_peer(shared->peers, id, ret_view);
}

static inline struct send_buffer *shared_send_buffer(const struct shared *shared, uint64_t id)
{
    return shared->callbacks->send_buffer(shared->peers, id);
}

#endif

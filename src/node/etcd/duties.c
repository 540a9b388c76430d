#include "node/etcd/duties.h"

#include "base/protobuf.h"
#include "etcd/calls.h"
#include "etcd/keyspace.h"
#include "node/node.h"

#include <inttypes.h>

enum {
    /* Changes that a call sweeps, or leases and keys that it ends: about a millisecond. Under load
     * it does more, so that it keeps up with the writes, but never above the maximum. */
    WORK_MIN = 512,
    WORK_MAX = 8192,
    RETRY_US = 100 * 1000,
    FULL_DISK_PAUSE_US = 1000 * 1000, /* The room that is left in the log is for deletes. */
    /* History is looked at ten times in the time for which it is kept, within these limits. */
    LOOK_MS_MIN = 100,
    LOOK_MS_MAX = 10 * 1000,
    WAKE_MS_MAX = 60 * 1000,
};

static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct kvapp_node *node = caller->node;
    struct etcd_duty_state *duty = &node->etcd_duties.duties[request->id];
    duty->open--;
    if (request->id == DUTY_RESTART_LEASES && result->reply.status != 0) {
        node->etcd_duties.restart.after = 0; /* The next walk finds this lease again. */
        node->etcd_duties.restart.count--;
    }
    duty->passed = request->index > request->context ? request->index - request->context - 1 : 0;
    if (result->reply.status != 0 || node->disk_full.is_full) {
        duty->next_us =
            io_now_us(node->io) + (node->disk_full.is_full ? FULL_DISK_PAUSE_US : RETRY_US);
    }
}

void etcd_duties_init(struct etcd_duties *duties, struct kvapp_node *node)
{
    *duties = (struct etcd_duties){.wake_us = UINT64_MAX};
    caller_init(&duties->caller, node, on_done);
    duties->caller.has_many_clients = true;
}

/* Submits a call whose request is one number. */
static void submit(struct kvapp_node *node, enum etcd_duty duty, enum etcd_call_number call,
                   uint64_t number)
{
    struct buf message = {0};
    struct buf arguments = {0};
    struct buf bytes = {0};
    protobuf_put_number(&message, 1, number);
    const struct command command = etcd_call_make(call, buf_slice(&message), 0, &arguments);
    command_encode(&command, &bytes);
    const struct request request = {
        .caller = &node->etcd_duties.caller,
        .id = duty,
        .context = kv_applied_index(node->machine.kv),
        .started_us = io_now_us(node->io),
        .size = (uint32_t)bytes.size,
    };
    node->etcd_duties.duties[duty].open++;
    request_accept(&request);
    request_submit(&request, buf_slice(&bytes));
    node->shared.more_work = true;
    buf_done(&message);
    buf_done(&arguments);
    buf_done(&bytes);
}

static void wake_at(struct etcd_duties *duties, uint64_t moment_us)
{
    duties->wake_us = moment_us < duties->wake_us ? moment_us : duties->wake_us;
}

static bool may_begin(struct kvapp_node *node, enum etcd_duty which)
{
    const struct etcd_duty_state *duty = &node->etcd_duties.duties[which];
    if (duty->next_us > io_now_us(node->io)) {
        wake_at(&node->etcd_duties, duty->next_us);
        return false;
    }
    return duty->open == 0;
}

static uint64_t work_of(const struct etcd_duties *duties, enum etcd_duty duty)
{
    const uint64_t work = WORK_MIN + 2 * duties->duties[duty].passed;
    return work < WORK_MAX ? work : WORK_MAX;
}

/* Gives the next leases their whole TTL again. Ordinary keepalives do that at every feature level,
 * and later leaders find the result in the state. */
static void restart_leases(struct kvapp_node *node, const struct map *map)
{
    struct lease_restart *restart = &node->etcd_duties.restart;
    struct etcd_lease_walk walk;
    struct etcd_lease lease;
    int64_t ids[WORK_MIN];
    size_t count = 0;
    size_t seen = 0;
    etcd_leases_begin(&walk, map, restart->after);
    for (; seen < WORK_MIN && etcd_leases_next(&walk, &lease); seen++) {
        restart->after = lease.id;
        if (lease.end_ms < restart->time_ms + 1000 * (uint64_t)lease.ttl) {
            ids[count++] = lease.id;
        }
    }
    restart->count += count;
    for (size_t i = 0; i < count; i++) {
        submit(node, DUTY_RESTART_LEASES, ETCD_CALL_LEASE_KEEP_ALIVE, (uint64_t)ids[i]);
    }
    node->etcd_duties.outage.is_unhandled = seen > 0;
    node->shared.more_work = true;
    if (seen == 0 && restart->count > 0) {
        TRACE(&node->trace, TRACE_INFO,
              "restarted the TTL of etcd's leases after an outage: %" PRIu64 " in all",
              restart->count);
    }
}

static void end_leases(struct kvapp_node *node, const struct map *map)
{
    const uint64_t end_ms = etcd_leases_first_end_ms(map);
    const uint64_t now_ms = cluster_clock_now_ms(&node->clock);
    if (end_ms <= now_ms) {
        submit(node, DUTY_END_LEASES, ETCD_CALL_END_LEASES,
               work_of(&node->etcd_duties, DUTY_END_LEASES));
    } else if (end_ms - now_ms <= WAKE_MS_MAX) {
        wake_at(&node->etcd_duties, io_now_us(node->io) + 1000 * (end_ms - now_ms));
    }
}

static void compact_old_history(struct kvapp_node *node, const struct map *map)
{
    const uint64_t kept_ms = node->options.etcd_history_ms;
    const uint64_t look_ms = kept_ms / 10 < LOOK_MS_MIN   ? LOOK_MS_MIN
                             : kept_ms / 10 > LOOK_MS_MAX ? LOOK_MS_MAX
                                                          : kept_ms / 10;
    node->etcd_duties.duties[DUTY_COMPACT].next_us = io_now_us(node->io) + 1000 * look_ms;

    const uint64_t now_ms = cluster_clock_now_ms(&node->clock);
    const uint64_t bytes = etcd_sizes(map).history_bytes;
    const uint64_t bytes_max =
        node->memory.nearest.memory.state_max / 100 * node->options.etcd_history_percent;
    if (bytes < bytes_max || now_ms < kept_ms) {
        return;
    }
    const int64_t revision = etcd_revision_before(map, now_ms - kept_ms);
    if (revision > 0 && revision > etcd_compacted(map)) {
        TRACE(&node->trace, TRACE_INFO,
              "compacting etcd's history to revision %" PRId64 ": it takes %" PRIu64
              " KiB, and is older than --etcd-history says",
              revision, bytes >> 10);
        submit(node, DUTY_COMPACT, ETCD_CALL_COMPACT, (uint64_t)revision);
    }
}

/* A failover that is shorter than an outage leaves the ends of leases as they are, so that frequent
 * elections keep no lease alive. Clients get the lost time plus an election timeout to renew. */
static void begin_leading(struct kvapp_node *node)
{
    struct etcd_duties *duties = &node->etcd_duties;
    const uint64_t lost_ms = duties->outage.is_unhandled ? 0 : duties->outage.gap_ms;
    duties->term = raft_term(node->core.raft);
    duties->duties[DUTY_END_LEASES].next_us =
        io_now_us(node->io) + 1000 * (lost_ms + node->config.timing.election_max_ms);
    duties->restart = (struct lease_restart){.index = raft_last_index(node->core.raft),
                                             .time_ms = cluster_clock_now_ms(&node->clock)};
}

void etcd_duties_step(struct kvapp_node *node)
{
    struct etcd_duties *duties = &node->etcd_duties;
    const struct map *map = kv_map(node->machine.kv);
    const bool ends_outage = outage_step(&duties->outage, node);
    duties->wake_us = UINT64_MAX;
    if (node->core.role != RAFT_LEADER || node->shared.state != NODE_SERVING) {
        return;
    }
    if (ends_outage || duties->term != raft_term(node->core.raft)) {
        begin_leading(node);
    }
    if (map == NULL || !etcd_is_used(map) ||
        disk_full_expiry_us(&node->disk_full) > io_now_us(node->io)) {
        return;
    }
    if (duties->outage.is_unhandled) {
        if (kv_applied_index(node->machine.kv) >= duties->restart.index &&
            may_begin(node, DUTY_RESTART_LEASES)) {
            restart_leases(node, map);
        }
    } else if (may_begin(node, DUTY_END_LEASES)) {
        end_leases(node, map);
    }
    if (may_begin(node, DUTY_SWEEP) && !etcd_is_swept(map, etcd_compacted(map))) {
        submit(node, DUTY_SWEEP, ETCD_CALL_SWEEP, work_of(duties, DUTY_SWEEP));
    }
    if (node->options.etcd_history_ms != 0 && may_begin(node, DUTY_COMPACT)) {
        compact_old_history(node, map);
    }
}

#include "front/etcd/leader/duties.h"

#include "base/amounts.h"
#include "base/protobuf.h"
#include "front/etcd/etcd_front.h"
#include "front/front.h"
#include "node/memory/refusal.h"
#include "state/etcd/calls.h"
#include "state/etcd/keyspace.h"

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
    OVERDRAWN_PARTS = 4, /* of the free memory, which the history of deletions may use */
};

static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct front *front = front_of(caller->node);
    struct etcd_duty_state *duty = &front->etcd->duties.duties[request->id];
    duty->open--;
    if (request->id == DUTY_RESTART_LEASES && result->reply.status != 0) {
        front->etcd->duties.restart.after = 0; /* The next walk finds this lease again. */
        front->etcd->duties.restart.count--;
    }
    duty->passed = request->index > request->context ? request->index - request->context - 1 : 0;
    if (result->reply.status != 0 || view_stats(front->node).is_disk_full) {
        duty->next_us = io_now_us(front->io) +
                        (view_stats(front->node).is_disk_full ? FULL_DISK_PAUSE_US : RETRY_US);
    }
}

void etcd_duties_init(struct etcd_duties *duties, struct kvapp_node *node)
{
    *duties = (struct etcd_duties){.wake_us = UINT64_MAX};
    caller_init(&duties->caller, node, on_done);
    duties->caller.is_maintenance = true;
    duties->caller.has_many_clients = true;
}

/* Submits a call whose request is one number. */
static void submit(struct front *front, enum etcd_duty duty, enum etcd_call_number call,
                   uint64_t number)
{
    struct buf message = {0};
    struct buf arguments = {0};
    protobuf_put_number(&message, 1, number);
    const struct command command = etcd_call_make(call, buf_slice(&message), 0, &arguments);
    const struct request request = {
        .caller = &front->etcd->duties.caller,
        .id = duty,
        .context = kv_applied_index(view_keys(front->node)),
    };
    front->etcd->duties.duties[duty].open++;
    submit_own(request, &command);
    buf_done(&message);
    buf_done(&arguments);
}

static void wake_at(struct etcd_duties *duties, uint64_t moment_us)
{
    duties->wake_us = moment_us < duties->wake_us ? moment_us : duties->wake_us;
}

static bool may_begin(struct front *front, enum etcd_duty which)
{
    const struct etcd_duty_state *duty = &front->etcd->duties.duties[which];
    if (duty->next_us > io_now_us(front->io)) {
        wake_at(&front->etcd->duties, duty->next_us);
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
static void restart_leases(struct front *front, const struct map *map)
{
    struct lease_restart *restart = &front->etcd->duties.restart;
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
        submit(front, DUTY_RESTART_LEASES, ETCD_CALL_LEASE_KEEP_ALIVE, (uint64_t)ids[i]);
    }
    front->etcd->duties.outage.is_unhandled = seen > 0;
    node_wake(front->node);
    if (seen == 0 && restart->count > 0) {
        TRACE(front->trace, TRACE_INFO,
              "restarted the TTL of etcd's leases after an outage: %" PRIu64 " in all",
              restart->count);
    }
}

static void end_leases(struct front *front, const struct map *map)
{
    const uint64_t end_ms = etcd_leases_first_end_ms(map);
    const uint64_t now_ms = view_time_ms(front->node);
    if (end_ms <= now_ms) {
        submit(front, DUTY_END_LEASES, ETCD_CALL_END_LEASES,
               work_of(&front->etcd->duties, DUTY_END_LEASES));
    } else if (end_ms - now_ms <= WAKE_MS_MAX) {
        wake_at(&front->etcd->duties, io_now_us(front->io) + 1000 * (end_ms - now_ms));
    }
}

static void compact_old_history(struct front *front, const struct map *map)
{
    const uint64_t kept_ms = front->options->etcd_history_ms;
    const uint64_t look_ms = kept_ms / 10 < LOOK_MS_MIN   ? LOOK_MS_MIN
                             : kept_ms / 10 > LOOK_MS_MAX ? LOOK_MS_MAX
                                                          : kept_ms / 10;
    front->etcd->duties.duties[DUTY_COMPACT].next_us = io_now_us(front->io) + 1000 * look_ms;

    const uint64_t now_ms = view_time_ms(front->node);
    const uint64_t bytes = etcd_sizes(map).history_bytes;
    const uint64_t bytes_max = front->memory->members.nearest.memory.state_max / 100 *
                               front->options->etcd_history_percent;
    if (bytes < bytes_max || now_ms < kept_ms) {
        return;
    }
    const int64_t revision = etcd_revision_before(map, now_ms - kept_ms);
    if (revision > 0 && revision > etcd_compacted(map)) {
        TRACE(front->trace, TRACE_INFO,
              "compacting etcd's history to revision %" PRId64 ": it takes %" PRIu64
              " KiB, and is older than --etcd-history says",
              revision, bytes >> 10);
        submit(front, DUTY_COMPACT, ETCD_CALL_COMPACT, (uint64_t)revision);
    }
}

/* Whether deletions have added so much history since memory became full that more of them would
 * endanger a server. Exceeding only `maxmemory` is harmless. */
static bool is_overdrawn(struct front *front, const struct map *map)
{
    struct etcd_duties *duties = &front->etcd->duties;
    const uint64_t left = least(memory_growth_left(front->memory), INT64_MAX);
    const uint64_t bytes = etcd_sizes(map).changes_bytes;
    /* `left` does not show what ending leases has cost until the next reading. */
    const bool may_rise = left > 0 && etcd_leases_first_end_ms(map) > view_time_ms(front->node);
    duties->bytes_max = may_rise ? bytes + left : least(duties->bytes_max, bytes + left);
    const uint64_t excess = minus(bytes, duties->bytes_max);
    return excess > 0 && excess > memory_system_left(front->memory) / OVERDRAWN_PARTS;
}

/* Frees the oldest history, however recent. Returns false if there is none. */
static bool make_room(struct front *front, const struct map *map)
{
    if (!etcd_is_swept(map, etcd_compacted(map))) {
        return true;
    }
    const int64_t revision = etcd_revision_after_changes(map, WORK_MAX);
    if (revision <= etcd_compacted(map)) {
        return false;
    }
    if (may_begin(front, DUTY_MAKE_ROOM)) {
        TRACE(front->trace, TRACE_WARN,
              "compacting etcd's history to revision %" PRId64
              ": memory is full, and deletions need room",
              revision);
        submit(front, DUTY_MAKE_ROOM, ETCD_CALL_COMPACT, (uint64_t)revision);
    }
    return true;
}

/* A failover that is shorter than an outage leaves the ends of leases as they are, so that frequent
 * elections keep no lease alive. Clients get the lost time plus an election timeout to renew. */
static void begin_leading(struct front *front)
{
    struct etcd_duties *duties = &front->etcd->duties;
    const uint64_t lost_ms = duties->outage.is_unhandled ? 0 : duties->outage.gap_ms;
    duties->term = view_of(front->node).term;
    duties->bytes_max = UINT64_MAX;
    duties->duties[DUTY_END_LEASES].next_us =
        io_now_us(front->io) + 1000 * (lost_ms + front->config->timing.election_max_ms);
    duties->restart = (struct lease_restart){.index = view_of(front->node).last_index,
                                             .time_ms = view_time_ms(front->node)};
}

void etcd_duties_step(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct etcd_duties *duties = &front->etcd->duties;
    const struct map *map = kv_map(view_keys(front->node));
    const bool ends_outage = outage_step(&duties->outage, front);
    duties->wake_us = UINT64_MAX;
    if (!view_is_leader(front->node) || !view_is_serving(front->node)) {
        return;
    }
    if (ends_outage || duties->term != view_of(front->node).term) {
        begin_leading(front);
    }
    if (map == NULL || !etcd_is_used(map) || view_expiry_us(front->node) > io_now_us(front->io)) {
        return;
    }
    const bool is_making_room = is_overdrawn(front, map) && make_room(front, map);
    if ((kv_followed(view_keys(front->node)) & FOLLOWED_ETCD) != 0) {
        duties->outage.is_unhandled = false; /* The cut-over restarts all leases. */
    } else if (duties->outage.is_unhandled) {
        if (kv_applied_index(view_keys(front->node)) >= duties->restart.index &&
            may_begin(front, DUTY_RESTART_LEASES)) {
            restart_leases(front, map);
        }
    } else if (!is_making_room && may_begin(front, DUTY_END_LEASES)) {
        end_leases(front, map);
    }
    if (may_begin(front, DUTY_SWEEP) && !etcd_is_swept(map, etcd_compacted(map))) {
        submit(front, DUTY_SWEEP, ETCD_CALL_SWEEP, work_of(duties, DUTY_SWEEP));
    }
    if (front->options->etcd_history_ms != 0 && may_begin(front, DUTY_COMPACT)) {
        compact_old_history(front, map);
    }
}

uint64_t etcd_duties_next_us(const struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    return front->config->timing.paced ? UINT64_MAX : front->etcd->duties.wake_us;
}

/*
 * The leader compacts etcd's history when it is old or memory is full, and then sweeps it.
 *
 * A cluster that evicts keys does not compact early to make room for them, because watchers rely on
 * --etcd-history.
 */
#include "base/amounts.h"
#include "etcd/etcd_front.h"
#include "etcd/state/keyspace.h"
#include "server/connections/front.h"

#include <inttypes.h>

enum {
    /* History is looked at ten times in the time for which it is kept, within these limits. */
    LOOK_MS_MIN = 100,
    LOOK_MS_MAX = 10 * 1000,
    OVERDRAWN_PARTS = 4, /* of the free memory, which the history of deletions may use */
};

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
              "compacting etcd history to revision %" PRId64 ": it uses %" PRIu64
              " KiB and is older than --etcd-history",
              revision, bytes >> 10);
        duty_submit(front, DUTY_COMPACT, ETCD_CALL_COMPACT, (uint64_t)revision);
    }
}

void history_compaction_step(struct front *front, const struct map *map)
{
    if (duty_may_begin(front, DUTY_SWEEP) && !etcd_is_swept(map, etcd_compacted(map))) {
        duty_submit(front, DUTY_SWEEP, ETCD_CALL_SWEEP,
                    duty_work(&front->etcd->duties, DUTY_SWEEP));
    }
    if (front->options->etcd_history_ms != 0 && duty_may_begin(front, DUTY_COMPACT)) {
        compact_old_history(front, map);
    }
}

/* Whether deletions have added so much history since memory became full that more of them would
 * endanger a server. Exceeding only `maxmemory` is harmless. */
static bool is_overdrawn(struct front *front, const struct map *map)
{
    struct etcd_duties *duties = &front->etcd->duties;
    const uint64_t left = least(view_space(front->node).growth_left, INT64_MAX);
    const uint64_t bytes = etcd_sizes(map).changes_bytes;
    /* `left` does not show what ending leases has cost until the next reading. */
    const bool may_rise = left > 0 && etcd_leases_first_end_ms(map) > view_time_ms(front->node);
    duties->bytes_max = may_rise ? bytes + left : least(duties->bytes_max, bytes + left);
    const uint64_t excess = minus(bytes, duties->bytes_max);
    return excess > 0 && excess > view_space(front->node).system_left / OVERDRAWN_PARTS;
}

bool history_compaction_make_room(struct front *front, const struct map *map)
{
    if (!is_overdrawn(front, map)) {
        return false;
    }
    if (!etcd_is_swept(map, etcd_compacted(map))) {
        return true;
    }
    const int64_t revision = etcd_revision_after_changes(map, DUTY_WORK_MAX);
    if (revision <= etcd_compacted(map)) {
        return false;
    }
    if (duty_may_begin(front, DUTY_MAKE_ROOM)) {
        TRACE(front->trace, TRACE_WARN,
              "compacting etcd history to revision %" PRId64
              ": memory is full, and deletes need space",
              revision);
        duty_submit(front, DUTY_MAKE_ROOM, ETCD_CALL_COMPACT, (uint64_t)revision);
    }
    return true;
}

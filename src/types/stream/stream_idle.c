/*
 * A group gets its index from its first CLAIM or XNACK at LEVEL_IDLE_INDEX, so other groups do not
 * pay for one. Below that level, a search scans the SCANNED_MAX pending entries with the lowest
 * ids.
 *
 * As in Redis, a deleted entry stays pending, but cannot be claimed. It leaves the index when it
 * reaches the start, or every search would have to skip it.
 */
#include "types/stream/stream_idle.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/pause.h"
#include "store/executor/executor.h"
#include "types/stream/stream_commands.h"

#include <stdlib.h>

enum { SCANNED_MAX = 20000 };

/* ---- the index ---- */

static bool starts_with_deleted(const struct stream *stream, const struct stream_group *group,
                                struct stream_pending *ret_first)
{
    struct record_range index = pending_by_time(stream, group, 0);
    struct stream_entry entry;
    return next_pending(stream, group, &index, ret_first) &&
           !stream_find(stream, ret_first->id, &entry);
}

bool idle_index_is_stale(const struct stream *stream, const struct stream_group *group)
{
    return !group->has_index || starts_with_deleted(stream, group, &(struct stream_pending){0});
}

/* A write invalidates a range, so this copies a chunk of entries at a time. */
static void build_index(struct stream *stream, struct stream_group *group)
{
    struct stream_pending chunk[LIMIT(128, 4)];
    struct stream_id from = STREAM_ID_ZERO;
    group->has_index = true;
    for (bool has_more = true; has_more;) {
        struct record_range range = pending_of(stream, group, 0, from);
        size_t count = 0;
        while (count < sizeof chunk / sizeof *chunk &&
               next_pending(stream, group, &range, &chunk[count])) {
            from = chunk[count++].id;
        }
        has_more = range.count > 0 && stream_id_next(&from);
        for (size_t i = 0; i < count; i++) {
            pause_point(WORK_ELEMENT / 2);
            pending_index(stream, group, &chunk[i]);
        }
    }
}

bool idle_index_update(struct store *store, struct stream *stream, struct stream_group *group,
                       struct reply *reply)
{
    if (!group->has_index) {
        const uint64_t count = pending_of(stream, group, 0, STREAM_ID_ZERO).count;
        if (!spend_work(store, count * WORK_ELEMENT, reply) ||
            !growth_fits(store, count * INDEXED_WEIGHT, reply)) {
            return false;
        }
        build_index(stream, group);
    }
    for (struct stream_pending first; starts_with_deleted(stream, group, &first);) {
        pause_point(2 * WORK_ELEMENT);
        pending_unindex(stream, group, &first);
    }
    return true;
}

uint64_t idle_release_ms(const struct stream *stream, const struct stream_group *group)
{
    static const uint64_t released_ms_max = UINT32_MAX; /* February 1970 */
    struct record_range index = pending_by_time(stream, group, 0);
    const uint64_t released = index.count - pending_by_time(stream, group, released_ms_max).count;
    struct stream_pending last;
    if (released == 0) {
        return 0;
    }
    elements_seek(index.records, elements_rank(index.records, &index.place) + released - 1,
                  &index.place);
    CHECK(next_pending(stream, group, &index, &last));
    return last.delivered_ms + 1;
}

/* ---- searching ---- */

static struct record_range searched_range(const struct stream *stream,
                                          const struct stream_group *group)
{
    if (group->has_index) {
        return pending_by_time(stream, group, 0);
    }
    struct record_range range = pending_of(stream, group, 0, STREAM_ID_ZERO);
    range.count = least(range.count, SCANNED_MAX);
    return range;
}

uint64_t idle_scanned_count(const struct stream *stream, const struct stream_group *group)
{
    return group->has_index ? 0 : searched_range(stream, group).count;
}

static int compare_deliveries(const void *left, const void *right)
{
    pause_point(PAUSE_COMPARE);
    const struct stream_pending *one = left;
    const struct stream_pending *other = right;
    if (one->delivered_ms != other->delivered_ms) {
        return one->delivered_ms < other->delivered_ms ? -1 : 1;
    }
    return stream_id_compare(one->id, other->id);
}

void idle_walk_begin(struct idle_walk *walk, const struct stream *stream,
                     const struct stream_group *group, uint64_t min_idle_ms, uint64_t now_ms)
{
    *walk = (struct idle_walk){
        .stream = stream,
        .group = group,
        .delivered_ms_max = min_idle_ms == 0 ? UINT64_MAX : now_ms - min_idle_ms,
        .index = searched_range(stream, group),
    };
    if (min_idle_ms > now_ms) {
        walk->index.count = 0;
    }
    if (!group->has_index) {
        struct stream_pending *idle = memory_new(walk->index.count + 1, sizeof *idle);
        size_t count = 0;
        while (next_pending(stream, group, &walk->index, &idle[count])) {
            count += idle[count].delivered_ms <= walk->delivered_ms_max;
        }
        qsort(idle, count, sizeof *idle, compare_deliveries);
        walk->scanned = idle;
        walk->scanned_count = count;
    }
}

bool idle_walk_next(struct idle_walk *walk, struct stream_pending *ret_pending,
                    struct stream_entry *ret_entry)
{
    do {
        pause_point(WORK_ELEMENT);
        if (walk->at < walk->scanned_count) {
            *ret_pending = walk->scanned[walk->at++];
        } else if (!next_pending(walk->stream, walk->group, &walk->index, ret_pending) ||
                   ret_pending->delivered_ms > walk->delivered_ms_max) {
            return false;
        }
    } while (!stream_find(walk->stream, ret_pending->id, ret_entry));
    return true;
}

void idle_walk_done(struct idle_walk *walk)
{
    free(walk->scanned);
}

uint64_t idle_ms_until(const struct stream *stream, const struct stream_group *group,
                       uint64_t min_idle_ms, uint64_t now_ms)
{
    struct record_range range = searched_range(stream, group);
    struct stream_pending pending;
    struct stream_entry entry;
    uint64_t until_ms = UINT64_MAX;
    while (until_ms > 0 && next_pending(stream, group, &range, &pending)) {
        const uint64_t left_ms = minus(min_idle_ms, minus(now_ms, pending.delivered_ms));
        if (left_ms < until_ms && (left_ms > 0 || stream_find(stream, pending.id, &entry))) {
            until_ms = left_ms;
            if (group->has_index) {
                break;
            }
        }
    }
    return until_ms;
}

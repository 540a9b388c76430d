#include "etcd/watch/watches.h"

#include "base/memory.h"
#include "etcd/rights.h"
#include "etcd/state/range_changes.h"
#include "etcd/watch/stream.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum {
    TURN_WORK = 8192, /* takes a millisecond or two */
    BYTES_PER_WORK = 256,
    RECHECK_INTERVAL_MS = 500,
    EVENTS_KEPT = 256,
    KEPT_EVENT_SIZE_MAX = 16 * 1024,
};

struct encoded_event {
    int64_t revision;
    uint64_t sub;
    int64_t compacted; /* It decides whether there is a prev_kv. */
    struct buf bytes;
};

void etcd_watches_init(struct etcd_watches *watches, struct front *front)
{
    *watches = (struct etcd_watches){.front = front, .progress_ms = UINT64_MAX};
    range_index_init(&watches->index);
    list_init(&watches->streams);
    list_init(&watches->ready);
}

void etcd_watches_done(struct etcd_watches *watches)
{
    for (size_t i = 0; watches->events != NULL && i < EVENTS_KEPT; i++) {
        buf_done(&watches->events[i].bytes);
    }
    free(watches->events);
    range_index_done(&watches->index);
}

void etcd_watches_add(struct etcd_watches *watches, const struct map *map,
                      struct indexed_range *range)
{
    if (list_empty(&watches->index.all)) {
        watches->told = etcd_revision(map);
        watches->told_more = 0;
    }
    range_index_add(&watches->index, range);
}

void etcd_watches_put_event(struct etcd_watches *watches, const struct etcd_changes *changes,
                            const struct etcd_change *change, bool with_prev_kv, struct buf *out)
{
    if (watches->events == NULL) {
        watches->events = memory_new(EVENTS_KEPT, sizeof *watches->events);
    }
    const uint64_t place = 2 * (7 * (uint64_t)change->revision + change->sub) + with_prev_kv;
    struct encoded_event *event = &watches->events[place % EVENTS_KEPT];
    const size_t begin = out->size;
    if (event->revision == change->revision && event->sub == change->sub &&
        event->compacted == changes->compacted) {
        buf_append_slice(out, buf_slice(&event->bytes));
    } else {
        etcd_change_put_event(changes, change, with_prev_kv, out);
        if (change->sub != ETCD_SUB_UNKNOWN && out->size - begin <= KEPT_EVENT_SIZE_MAX) {
            *event = (struct encoded_event){change->revision, change->sub, changes->compacted,
                                            event->bytes};
            buf_clear(&event->bytes);
            buf_append(&event->bytes, out->data + begin, out->size - begin);
        }
    }
    watches->work_left -= (int64_t)((out->size - begin) / BYTES_PER_WORK);
}

/* Tells the index of new changes. Returns false if there are more than one turn may take. */
static bool tell_changes(struct etcd_watches *watches, const struct map *map)
{
    const int64_t newest = etcd_revision(map);
    if (watches->told == newest || list_empty(&watches->index.all)) {
        return true;
    }
    const int64_t compacted = etcd_compacted(map);
    if (watches->told + 1 < compacted) {
        /* Nobody can say any more which keys have changed. */
        range_index_tell_all(&watches->index, watches->told + 1, compacted - 1);
        watches->told = compacted - 1;
        watches->told_more = 0;
    }
    struct etcd_changes changes;
    struct etcd_change change;
    etcd_changes_begin(&changes, map, watches->told + 1, watches->told_more);
    for (size_t work = 0; etcd_changes_next(&changes, &change);) {
        if (work >= TURN_WORK) {
            watches->told = change.revision - 1;
            watches->told_more = change.sub;
            return false;
        }
        work += 1 + range_index_tell(&watches->index, change.key, change.revision) / 8;
    }
    watches->told = newest;
    watches->told_more = 0;
    return true;
}

static void notify_progress(struct etcd_watches *watches)
{
    const uint64_t now_ms = front_now_ms(watches->front);
    if (now_ms < watches->progress_ms) {
        return;
    }
    watches->progress_ms = now_ms + watches->front->options->etcd_progress_interval_ms;
    LIST_EACH (struct watch_stream, stream, &watches->streams, link) {
        watch_stream_notify_progress(stream);
    }
}

/* After a change of users, each watch is checked before it sends an event. Idle watches are checked
 * at intervals, or each of many changes would visit all watches. */
static void check_rights(struct etcd_watches *watches)
{
    watches->rights_version = etcd_rights_version(watches->front);
    if (watches->rights_version == watches->rechecked_version ||
        front_now_ms(watches->front) < watches->recheck_ms) {
        return;
    }
    watches->rechecked_version = watches->rights_version;
    watches->recheck_ms = front_now_ms(watches->front) + RECHECK_INTERVAL_MS;
    LIST_EACH (struct watch_stream, stream, &watches->streams, link) {
        watch_stream_recheck(stream);
    }
}

void etcd_watches_step(struct etcd_watches *watches)
{
    struct front *front = watches->front;
    const struct map *map = view_map(front->node);
    notify_progress(watches);
    if (map == NULL) {
        return;
    }
    check_rights(watches);
    const bool is_told = tell_changes(watches, map);
    struct list ready;
    list_init(&ready);
    list_move(&ready, &watches->ready);
    for (watches->work_left = TURN_WORK; watches->work_left > 0 && !list_empty(&ready);) {
        watch_stream_step(CONTAINER_OF(list_pop(&ready), struct watch_stream, ready_link), map);
    }
    list_move(&ready, &watches->ready); /* Streams that had no turn come first. */
    list_move(&watches->ready, &ready);
    if (!is_told || !list_empty(&watches->ready)) {
        node_wake(front->node);
    }
}

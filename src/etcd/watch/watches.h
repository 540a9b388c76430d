/*
 * What all watches of a server share. No event is queued for a watch: history has them all, and a
 * watch only remembers which revisions it has yet to send.
 *
 *     a new change ──range_index──► the watches of its key are behind ──► their streams are ready
 *     a ready stream with room ──► reads history for each watch that is behind ──► the client
 *
 * So a watch whose keys do not change costs nothing, and neither does one whose client is slow.
 */
#ifndef ETCD_WATCH_WATCHES_H
#define ETCD_WATCH_WATCHES_H

#include "etcd/state/keyspace.h"
#include "etcd/watch/range_index.h"

struct encoded_event;
struct front;

struct etcd_watches {
    struct front *front;
    struct range_index index;     /* of watches, and of calls that wait for a lock or a leader */
    int64_t told;                 /* The index was notified of all changes up to this revision, */
    uint64_t told_more;           /* and of this many changes of the next revision. */
    struct list streams;          /* struct watch_stream */
    struct list ready;            /* those that have something to do */
    size_t bytes;                 /* the memory of all watches */
    uint64_t progress_ms;         /* when notifications of progress are due; UINT64_MAX: never */
    uint64_t rights_version;      /* of the current users */
    uint64_t rechecked_version;   /* of the users when all watches were last rechecked, */
    uint64_t recheck_ms;          /* and the earliest time for the next recheck */
    int64_t work_left;            /* in this turn, in changes that may be looked at */
    struct encoded_event *events; /* the events that were sent last; NULL: none so far */
};

void etcd_watches_init(struct etcd_watches *watches, struct front *front);
void etcd_watches_done(struct etcd_watches *watches);
void etcd_watches_step(struct etcd_watches *watches);

/* Adds a range to the index. Its on_change is called for all changes after the map's revision, and
 * possibly for some earlier ones. */
void etcd_watches_add(struct etcd_watches *watches, const struct map *map,
                      struct indexed_range *range);

/* Like etcd_change_put_event, but an event that several watches send is encoded once. */
void etcd_watches_put_event(struct etcd_watches *watches, const struct etcd_changes *changes,
                            const struct etcd_change *change, bool with_prev_kv, struct buf *out);

#endif

/* Finds the pending entries of a group that have been idle longest, for XREADGROUP CLAIM. */
#ifndef TYPES_STREAM_STREAM_IDLE_H
#define TYPES_STREAM_STREAM_IDLE_H

#include "types/stream/stream_groups.h"

struct reply;
struct store;

/* ---- the index (stream_groups.h) ---- */

/* Whether idle_index_update has anything to do. */
bool idle_index_is_stale(const struct stream *stream, const struct stream_group *group);

/* Builds the index if the group has none, and removes deleted entries from its start. The caller
 * stores the group. Returns false, and changes nothing, if that exceeds a limit. */
bool idle_index_update(struct store *store, struct stream *stream, struct stream_group *group,
                       struct reply *reply);

/* Returns the delivery time for an entry that XNACK releases. It is close to the Unix epoch, but
 * after that of the entries that were released before. The group must have an index. */
uint64_t idle_release_ms(const struct stream *stream, const struct stream_group *group);

/* ---- searching ---- */

/* Returns how many pending entries a search examines because the group has no index. */
uint64_t idle_scanned_count(const struct stream *stream, const struct stream_group *group);

/* Iterates over the undeleted pending entries, by delivery time and then by id. Valid until the
 * next write. */
struct idle_walk {
    const struct stream *stream;
    const struct stream_group *group;
    uint64_t delivered_ms_max;
    struct record_range index;
    struct stream_pending *scanned; /* without an index */
    size_t scanned_count;
    size_t at;
};

void idle_walk_begin(struct idle_walk *walk, const struct stream *stream,
                     const struct stream_group *group, uint64_t min_idle_ms, uint64_t now_ms);
bool idle_walk_next(struct idle_walk *walk, struct stream_pending *ret_pending,
                    struct stream_entry *ret_entry);
void idle_walk_done(struct idle_walk *walk);

/* Returns a lower bound for the time until an undeleted pending entry has been idle for
 * `min_idle_ms`, or UINT64_MAX if there is none. */
uint64_t idle_ms_until(const struct stream *stream, const struct stream_group *group,
                       uint64_t min_idle_ms, uint64_t now_ms);

#endif

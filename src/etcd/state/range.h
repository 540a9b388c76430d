/*
 * Reads that may take many turns: Range and HashKV. A cursor holds no pointer into the state, and
 * its memory is limited, whatever the size of the response. Entries may be applied between its
 * steps, because the history preserves the cursor's revision. A step takes about a millisecond at
 * most.
 *
 *     etcd_range_new ──► etcd_range_step ──done──► one small message
 *                              │ not done: etcd_range_rewind
 *                              ▼
 *                        etcd_range_measure, until done ──► announce the size
 *                              ▼
 *                        etcd_range_step, until done ──► the chunks
 *
 * RangeStream needs no size: each non-empty chunk is a RangeResponse of its own.
 *
 * A frozen tree would let a slow client hold memory. The cost of remembering only a key is that a
 * Compact beyond the cursor's revision ends the response with an error.
 */
#ifndef ETCD_STATE_RANGE_H
#define ETCD_STATE_RANGE_H

#include "base/bytes.h"
#include "etcd/state/errors.h"

struct etcd_range;
struct map;

/* Takes a RangeRequest that has passed etcd_request_check, and copies what it needs of it. The
 * first step chooses the revision. */
struct etcd_range *etcd_range_new(struct slice request);
void etcd_range_free(struct etcd_range *range); /* Takes NULL. */

/* Returns the bytes that it keeps between steps in order to sort. */
size_t etcd_range_memory(const struct etcd_range *range);

/* Whether the request has no filter and no sort order other than ascending by key. etcd's
 * RangeStream accepts only such requests. As in etcd, a sort target without an order is allowed. */
bool etcd_range_is_plain(const struct etcd_range *range);

struct etcd_progress {
    /* ETCD_ERR_COMPACTED, which any step may return, or ETCD_ERR_FUTURE_REVISION. After an error,
     * nothing was appended, and the other fields are 0. */
    enum etcd_error error;
    bool is_done;
    int64_t revision; /* for the header: the newest one at the first step */
    uint64_t size;    /* bytes that were appended or measured so far */
    uint64_t work;    /* of the same steps; a unit takes about 50 ns */
};

/*
 * Appends the next fields `kvs` of the RangeResponse, perhaps none. Stops after the field that
 * brings the appended size to `size_max` bytes or more. The last step also appends `more` and
 * `count`.
 */
struct etcd_progress etcd_range_step(struct etcd_range *range, const struct map *map,
                                     size_t size_max, struct buf *out);

/* Makes the next etcd_range_step restart the response, at the same revision. */
void etcd_range_rewind(struct etcd_range *range);

/* Computes the size of the whole response, in steps. */
struct etcd_progress etcd_range_measure(struct etcd_range *range, const struct map *map);

/* ---- HashKV ---- */

struct etcd_hash;

/* Hashes the keys at a revision (0: the newest one), and the changes up to it that are not
 * compacted. Servers with the same compacted revision get the same hash. */
struct etcd_hash *etcd_hash_new(int64_t revision);
void etcd_hash_free(struct etcd_hash *hash); /* Takes NULL. */

/* The last step appends the fields of the HashKVResponse. */
struct etcd_progress etcd_hash_step(struct etcd_hash *hash, const struct map *map, struct buf *out);

#endif

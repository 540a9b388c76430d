/*
 * Reads that may take many turns: Range and HashKV. A cursor holds no pointer into the state, and
 * its memory is limited, whatever the size of the answer. Entries may be applied between its steps,
 * because history keeps its revision as it was. A step takes about a millisecond at most.
 *
 *     etcd_range_new ──► etcd_range_step ──done──► one small message
 *                              │ not done: etcd_range_rewind
 *                              ▼
 *                        etcd_range_measure, until done ──► announce the size
 *                              ▼
 *                        etcd_range_step, until done ──► the pieces
 *
 * RangeStream needs no size: each piece that is not empty is a RangeResponse of its own.
 *
 * A frozen tree would let a slow client hold memory. The cost of remembering only a key is that a
 * Compact beyond the cursor's revision ends the response with an error.
 */
#ifndef STATE_ETCD_RANGE_H
#define STATE_ETCD_RANGE_H

#include "base/bytes.h"
#include "state/etcd/errors.h"

struct etcd_range;
struct map;

/* Takes a RangeRequest that has passed etcd_request_check, and copies what it needs of it. The
 * first step chooses the revision. */
struct etcd_range *etcd_range_new(struct slice request);
void etcd_range_free(struct etcd_range *range); /* Takes NULL. */

/* Returns the bytes that it keeps between steps in order to sort. */
size_t etcd_range_memory(const struct etcd_range *range);

/* Whether the request has no filter, and no order but that of ascending keys. etcd's RangeStream
 * takes no others. A sort target without an order passes, as in etcd. */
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
 * Appends the next fields `kvs` of the RangeResponse, perhaps none. It stops behind the one with
 * which it has appended `size_max` bytes. The last step also appends `more` and `count`.
 */
struct etcd_progress etcd_range_step(struct etcd_range *range, const struct map *map,
                                     size_t size_max, struct buf *out);

/* Lets the next etcd_range_step begin the answer again, at the same revision. */
void etcd_range_rewind(struct etcd_range *range);

/* Finds, in steps, how many bytes the whole answer has. */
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

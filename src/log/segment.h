/*
 * Segments: the log's files, log-%016x with increasing numbers. Each has its full size from the
 * start, so that a write into it changes no metadata. The first sector is the header, and batches
 * follow.
 *
 *      0        8     12      16     24   32   40         48      56    60          64
 *      ├────────┼─────┼───────┼──────┼────┼────┼──────────┼───────┼─────┼───────────┤
 *      │checksum│magic│version│number│size│salt│cluster id│node id│flags│sector size│ zeros to the
 *      └────────┴─────┴───────┴──────┴────┴────┴──────────┴───────┴─────┴───────────┘ sector
 *
 * Header and batches begin at multiples of the sector size. In the first layout the field is 0 and
 * means 512. In the sector layout it is at least the sector size of the disk on which the segment
 * was made. A log may have segments of both layouts, in any order.
 *
 * The file gets a new random salt with each number, so that the old content of a recycled file is
 * not mistaken for batches of the new segment. This module has the format and the table of
 * segments; segment_prealloc.h creates the files.
 */
#ifndef LOG_SEGMENT_H
#define LOG_SEGMENT_H

#include "base/bytes.h"
#include "log/batch.h"
#include "log/identity.h"
#include "log/layout.h"

enum { SEGMENT_HEADER_SIZE = 64 };

struct segment {
    uint64_t number;
    uint64_t size; /* size of the file */
    uint64_t salt;
    uint32_t sector_size; /* the first batch begins at the second sector */
    bool sector_layout;   /* see layout.h */
    bool recycled;        /* the last batch is followed by old content, not zeros */
};

static inline struct batch_place segment_place(const struct segment *segment, uint64_t offset)
{
    return (struct batch_place){
        .salt = segment->salt,
        .offset = offset,
        .sector_size = segment->sector_size,
    };
}

void segment_encode(const struct segment *segment, const struct identity *identity,
                    uint8_t at[SECTOR_SIZE]);
/* Returns 0, KV_ERR_DAMAGED, KV_ERR_VERSION, or KV_ERR_MISMATCH for another node's segment. Without
 * an identity it accepts any node. */
int segment_decode(const uint8_t at[SECTOR_SIZE], const struct identity *identity,
                   struct segment *ret_segment);

/* The segments that exist, numbered consecutively. The preallocated one is the last. */
struct segments {
    struct segment *at;
    size_t count;
};

void segments_done(struct segments *segments);
/* Adds a segment. Its number must be one higher than that of the last segment. */
void segments_push(struct segments *segments, const struct segment *segment);
/* Returns NULL when there is no such segment. */
const struct segment *segments_find(const struct segments *segments, uint64_t number);
/* Removes the last segment. */
void segments_pop(struct segments *segments);
/* Removes the segments with numbers below `number`. */
void segments_remove_below(struct segments *segments, uint64_t number);

#endif

/*
 * The rules by which the log is read back. Recovery and `kvapp inspect` share them, so that both
 * find the same batches and the same damage.
 *
 *     batch ─► batch ─► ... ──the next one is missing──► gap ──nothing after it───► end of the log
 *       ▲                                                 │ │
 *       └──── the next segment begins with it ◄───────────┘ └──a later batch──► damaged
 *
 * Batch N + 1 is written only after batch N was synced. So when batch N cannot be read, and a later
 * batch exists anywhere after it, or VOTE records that batch N was synced, then batch N was stored
 * and is damaged. Otherwise it was never reported as stored, and it is a torn tail.
 *
 * The caller opens the segments in order, enters each of them, and asks for the next event until
 * the segment ends. This module does no I/O.
 */
#ifndef LOG_LOG_WALK_H
#define LOG_LOG_WALK_H

#include "base/log_terms.h"
#include "log/batch.h"
#include "log/segment.h"

enum log_event {
    LOG_NO_BYTES,        /* `bytes` returned NULL: call again when the bytes have been read */
    LOG_BATCH,           /* `batch` and `entries` are undamaged; call log_walk_skip_batch next */
    LOG_GAP,             /* the next batch is not at the position, or is damaged: see `gap` */
    LOG_GAP_CLOSED,      /* the missing batch begins this segment, which follows the gap */
    LOG_LATER_BATCH,     /* `batch` follows the gap, so the missing batch is damaged, not torn */
    LOG_UNKNOWN_VERSION, /* the batch at the position is in a newer format */
    LOG_SEGMENT_END,
};

/* The position at which the next batch was expected. */
struct log_gap {
    bool open;
    bool has_header; /* the batch's header is undamaged, but its entries are not */
    struct segment segment;
    uint64_t offset;
};

struct log_walk {
    /* Returns `size` bytes of the segment at the position, valid until the next call, or NULL. */
    const uint8_t *(*bytes)(struct log_walk *walk, uint64_t size);
    uint64_t first_segment; /* number of the log's first segment, from VOTE */
    struct segment segment; /* the segment that is being read */
    uint64_t end;           /* offset at which the readable part of the segment ends */
    uint64_t position;
    uint64_t expected; /* sequence of the next batch; 0: not known, since the log was compacted */
    bool resyncs;      /* after damage: accept the next undamaged batch, whatever its sequence */
    bool has_first;    /* a batch was placed: the log's first index is known */
    bool was_reset;    /* a batch with the `reset` flag was placed */
    struct log_gap gap;
    /* The range of unexpected non-zero bytes in this segment, from the gap on; 0: there are none. A
     * recycled segment may hold anything there. */
    uint64_t stray_begin;
    uint64_t stray_end; /* rounded up to the sector */

    struct batch batch;
    struct slice entries; /* the batch's entries, valid until the next call of `bytes` */
};

/* Prepares for a log whose first segment has this number. */
void log_walk_init(struct log_walk *walk, uint64_t first_segment,
                   const uint8_t *(*bytes)(struct log_walk *walk, uint64_t size));

/* Continues at the beginning of a segment, of which `size` bytes can be read. */
void log_walk_enter(struct log_walk *walk, const struct segment *segment, uint64_t size);

enum log_event log_walk_next(struct log_walk *walk);

/* Steps over the batch that LOG_BATCH has reported. */
void log_walk_skip_batch(struct log_walk *walk);

/* How a batch continues the log. */
enum log_order {
    LOG_BEGINS,    /* the log begins with this batch; all earlier entries are dropped */
    LOG_CONTINUES, /* the batch replaces the entries from its first index on, if there are any */
    LOG_DISAGREES, /* the batch does not fit the entries before it */
};

/* Decides how the current batch continues the log. `terms` holds the entries of earlier batches,
 * and those that this batch replaces are removed from it. Changes nothing when it returns
 * LOG_DISAGREES. */
enum log_order log_walk_place_batch(struct log_walk *walk, struct log_terms *terms);

/* Whether the log cannot end here, since VOTE records that the missing batch was synced. */
bool log_walk_lacks_synced(const struct log_walk *walk, uint64_t synced_sequence);

#endif

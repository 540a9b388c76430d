/*
 * Preallocates the log's next segment in the background, and recycles or removes segments that
 * compaction has freed.
 *
 *     idle ──► create spare.tmp ─► fill with zeros ───────────────────────────────► full size
 *       ├──► rename a freed segment to spare.tmp ─► sync directory ─► open ─► size ─► full size
 *       │    or the preallocated one, when the layout has changed
 *       └──too many are free──► remove one ──► idle
 *
 *     full size ──► write header ─► rename to log-N ─► sync directory ─► segment ready ──► idle
 *
 *     any of these ──no space──► remove spare.tmp ─► pause ──over, or a segment was freed──► idle
 *
 * A segment gets its name after its full size and its header are on the disk. So a file with a
 * segment's name and a wrong header is damaged. At most one preallocated segment is kept.
 *
 * Filling a file with zeros doubles the bytes that the log writes. So while the log grows quickly,
 * freed segments are kept for reuse, up to the number of segments in the log, which would soon
 * allocate them again anyway. Otherwise, or if the disk was recently short of space, only one is
 * kept.
 *
 * A disk without space is not a failure. The unfinished file is removed, so that a snapshot may
 * find space, and the attempt is repeated. The pause is long compared with an attempt.
 */
#ifndef LOG_SEGMENT_PREALLOC_H
#define LOG_SEGMENT_PREALLOC_H

#include "io/io.h"
#include "log/layout.h"
#include "log/segment.h"

enum {
    /* The pause after an attempt without space: the shortest, the longest, and its length as a
     * multiple of the time that the attempt took. */
    PREALLOC_PAUSE_US = 250 * 1000,
    PREALLOC_PAUSE_US_MAX = 5 * 1000 * 1000,
    PREALLOC_PAUSE_FACTOR = 20,
    /* The log grows quickly if it needs a segment within this time. */
    PREALLOC_GROWTH_US = 2 * 1000 * 1000,
    /* A disk counts as short of space for this time after it was full. */
    PREALLOC_SHORTAGE_US = 600 * 1000 * 1000,
};

struct storage;

struct segment_prealloc {
    struct storage *storage;
    bool busy;
    bool stopped; /* the storage closes: start nothing new */
    bool full;    /* the last attempt found no space */
    uint64_t began_us;
    uint64_t short_until_us;
    struct io_timer pause;
    struct io_timer growth; /* set while the log grows quickly */
    void (*step)(struct segment_prealloc *prealloc);
    int64_t result; /* of the operation before the step */
    struct io_file_op op;
    struct io_file *file;
    struct segment segment;
    bool recycles_freed; /* the new segment is made from a freed one */
    uint64_t filled;
    struct iovec part;
    uint8_t header[SECTOR_SIZE];
    uint64_t freed_first; /* number of the first segment that compaction has freed */
    uint64_t freed_end;   /* number of the last freed segment, plus one */
};

void segment_prealloc_init(struct segment_prealloc *prealloc, struct storage *storage);
void segment_prealloc_done(struct segment_prealloc *prealloc);

/* Starts the next task: makes a segment if there is none ready, or removes a freed one. */
void segment_prealloc_continue(struct segment_prealloc *prealloc);

/* Ends the pause after an attempt without space. */
void segment_prealloc_retry(struct segment_prealloc *prealloc);

/* Notes that a write failed for lack of space, so that freed segments are removed. */
void segment_prealloc_note_shortage(struct segment_prealloc *prealloc);

/* Recycles or removes the segments from `first` up to number - 1, which are not needed any more. */
void segment_prealloc_recycle(struct segment_prealloc *prealloc, uint64_t first, uint64_t number);

#endif

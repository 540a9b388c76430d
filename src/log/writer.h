/*
 * Forms log batches from the cache, and writes each with one durable write.
 *
 *     idle ──writer_write, writer_write_end_marker──► writing ──done──► idle (storage_continue)
 *       └──no room──► waiting for the next segment ──writer_segment_ready──► writing
 *
 * Invariant: one write is in flight. Batch N + 1 is written only after batch N was synced. Recovery
 * relies on this (log_walk.h).
 */
#ifndef LOG_WRITER_H
#define LOG_WRITER_H

#include "io/io.h"
#include "log/batch.h"
#include "log/layout.h"
#include "log/segment.h"

/* The parts of one write are the header, runs of entries, and padding. */
enum {
    PADDING_SIZE = 16 * 1024,
    PADDING_PARTS = DISK_SECTOR_SIZE_MAX / PADDING_SIZE,
    WRITER_PARTS_MAX = 64,
};

struct storage;

struct writer {
    struct storage *storage;
    struct io_file *file; /* the current segment's file; NULL: the next batch needs a new segment */
    struct segment segment;
    uint64_t offset;           /* where the next batch begins in the segment */
    uint64_t sequence;         /* of the newest synced batch */
    uint64_t synced_segment;   /* number of the segment with the newest synced batch */
    struct io_file *next_file; /* the preallocated segment's file, or NULL */
    struct segment next_segment;

    bool busy;              /* writing, or waiting for a segment */
    bool waiting;           /* waiting until the next segment is ready */
    bool writes_end_marker; /* the batch is empty */
    bool has_truncated; /* a truncation has removed entries of the batch in flight: the cache must
                           keep their blocks */
    bool was_reset;     /* the log was reset while the batch was in flight */
    struct io_file_op op;
    struct iovec parts[WRITER_PARTS_MAX];
    size_t part_count;
    uint8_t header[BATCH_HEADER_SIZE];
    struct batch batch;
    uint64_t batch_last; /* last index of the batch; a truncation lowers it */
    uint64_t begun_us;   /* when its write was started */
    struct histogram *durations;
};

/* Writes the next batch: entries from synced_last + 1 to at most `last`, or only a truncation. */
void writer_write(struct writer *writer, uint64_t last);

/* Writes an empty batch, the first half of an end marker. */
void writer_write_end_marker(struct writer *writer);

/* Notes that the entries from `from` on were truncated. The write in flight may contain them. */
void writer_truncate(struct writer *writer, uint64_t from);

/* Notes that the log was reset in memory, and that its last index is `last` now. */
void writer_reset(struct writer *writer, uint64_t last);

/* Gives the writer the preallocated segment, and continues a write that waited for it. Takes
 * ownership of the file. */
void writer_segment_ready(struct writer *writer, const struct segment *segment,
                          struct io_file *file);

#endif

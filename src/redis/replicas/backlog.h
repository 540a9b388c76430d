/*
 * The newest bytes of the replication stream, which all replicas of a server share. Small writes
 * are copied into chunks of 64 KiB. A large write becomes a chunk of its own, without being copied.
 */
#ifndef REDIS_REPLICAS_BACKLOG_H
#define REDIS_REPLICAS_BACKLOG_H

#include "base/bytes.h"

struct backlog_chunk;

/* An offset is the number of bytes that precede a position in the stream. */
struct backlog {
    struct backlog_chunk *chunks;
    size_t count;
    size_t capacity;
    uint64_t begin;
    uint64_t end;
};

/* Frees all bytes. The next ones are appended at `offset`. */
void backlog_reset(struct backlog *backlog, uint64_t offset);

/* Adds `shift` to all offsets. */
void backlog_shift(struct backlog *backlog, uint64_t shift);

void backlog_append(struct backlog *backlog, struct slice bytes);

/* Appends the last `size` bytes of the buffer, and takes ownership of it. */
void backlog_adopt(struct backlog *backlog, struct buf bytes, size_t size);

/* Frees the oldest chunks until about `size` bytes are left, but no byte from `needed_offset` on.
 */
void backlog_trim(struct backlog *backlog, uint64_t size, uint64_t needed_offset);

/* These take an offset that is at least `begin`, and below `end`. */

/* Returns between one byte and 64 KiB, starting at the offset. */
struct slice backlog_at(const struct backlog *backlog, uint64_t offset);

/* Returns the size of the largest chunk, counting only the bytes from the offset on. */
uint64_t backlog_largest_chunk(const struct backlog *backlog, uint64_t offset);

#endif

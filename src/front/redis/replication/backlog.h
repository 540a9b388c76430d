/* The newest bytes of the replication stream, which all replicas of a server share. */
#ifndef FRONT_REDIS_REPLICATION_BACKLOG_H
#define FRONT_REDIS_REPLICATION_BACKLOG_H

#include "base/bytes.h"

/* An offset is the number of bytes that precede a place in the stream. */
struct backlog {
    struct buf chunks; /* pointers to chunks of one size, the first of which starts at `begin` */
    uint64_t begin;
    uint64_t end;
};

/* Frees all bytes. The next ones are appended at `offset`. */
void backlog_reset(struct backlog *backlog, uint64_t offset);

void backlog_append(struct backlog *backlog, struct slice bytes);

/* Frees the chunks that the last `size` bytes do not need. */
void backlog_trim(struct backlog *backlog, uint64_t size);

/* Returns one or more bytes from an offset that is at least `begin`, and below `end`. */
struct slice backlog_at(const struct backlog *backlog, uint64_t offset);

#endif

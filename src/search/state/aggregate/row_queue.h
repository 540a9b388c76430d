/* A queue of byte strings of less than 4 GiB each, which frees its memory as it is read. */
#ifndef SEARCH_STATE_AGGREGATE_ROW_QUEUE_H
#define SEARCH_STATE_AGGREGATE_ROW_QUEUE_H

#include "base/bytes.h"

struct row_block;

struct row_position {
    struct row_block *block; /* NULL at the end */
    size_t offset;
};

/* A zeroed struct is an empty queue. */
struct row_queue {
    struct row_position first;
    struct row_block *last;
    uint64_t memory;
};

/* Returns how much memory row_queue_push would allocate. */
size_t row_queue_growth(const struct row_queue *queue, size_t row_size);
void row_queue_push(struct row_queue *queue, struct slice row);

/* Returns the row at a position before the end, and advances the position. */
struct slice row_queue_next(struct row_position *position);

/* Removes the rows before the position. */
void row_queue_consume(struct row_queue *queue, struct row_position position);

void row_queue_done(struct row_queue *queue);

#endif

/* A block holds whole rows, each after its size. Blocks grow with the queue. */
#include "search/state/aggregate/row_queue.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "search/state/aggregate/datum.h"

#include <stdlib.h>

enum { BLOCK_SIZE_MAX = 64 * 1024 };

struct row_block {
    struct row_block *next;
    size_t size;
    size_t capacity;
    uint8_t bytes[];
};

size_t row_queue_growth(const struct row_queue *queue, size_t row_size)
{
    const size_t needed = sizeof(uint32_t) + row_size;
    if (queue->last != NULL && needed <= queue->last->capacity - queue->last->size) {
        return 0;
    }
    return sizeof(struct row_block) + larger(needed, least(queue->memory, BLOCK_SIZE_MAX));
}

void row_queue_push(struct row_queue *queue, struct slice row)
{
    const size_t growth = row_queue_growth(queue, row.size);
    if (queue->last == NULL || growth > 0) {
        struct row_block *block = memory_grow(NULL, growth);
        *block = (struct row_block){.capacity = growth - sizeof *block};
        *(queue->last == NULL ? &queue->first.block : &queue->last->next) = block;
        queue->last = block;
        queue->memory += growth;
    }
    uint8_t *at = queue->last->bytes + queue->last->size;
    put_u32(at, (uint32_t)row.size);
    datum_copy_bytes(at + sizeof(uint32_t), row);
    queue->last->size += sizeof(uint32_t) + row.size;
}

struct slice row_queue_next(struct row_position *position)
{
    const uint8_t *at = position->block->bytes + position->offset;
    const struct slice row = slice_of(at + sizeof(uint32_t), get_u32(at));
    position->offset += sizeof(uint32_t) + row.size;
    if (position->offset == position->block->size) {
        *position = (struct row_position){.block = position->block->next};
    }
    return row;
}

void row_queue_consume(struct row_queue *queue, struct row_position position)
{
    while (queue->first.block != position.block) {
        struct row_block *block = queue->first.block;
        queue->first.block = block->next;
        queue->memory -= sizeof *block + block->capacity;
        free(block);
    }
    queue->first = position;
    if (position.block == NULL) {
        queue->last = NULL;
    }
}

void row_queue_done(struct row_queue *queue)
{
    row_queue_consume(queue, (struct row_position){0});
}

/* A server has few cursors, so they are kept in an unordered array. */
#include "search/state/aggregate/cursors.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/prng.h"
#include "search/state/aggregate/datum.h"

#include <stdlib.h>

/* ---- the queue of rows ---- */

/* A block holds whole rows, each after its size. Blocks grow with the queue. */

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

/* ---- cursors ---- */

enum {
    FIRST_MEMORY_MAX = 1024 * 1024, /* until the first step */
    COPY_PARTS = 4,                 /* of the free memory of all cursors */
    COPY_SIZE_MAX = LIMIT(8 * 1024 * 1024, 64),
};

struct cursors {
    struct cursor **open;
    size_t count;
    size_t capacity;
    struct prng ids;
    uint64_t memory_max;
    bool has_script; /* Some cursors have `is_of_script`. */
    struct elements_garbage garbage;
    struct buf released; /* struct held_cursor */
};

struct cursors *cursors_new(uint64_t seed)
{
    struct cursors *cursors = memory_new(1, sizeof *cursors);
    cursors->memory_max = FIRST_MEMORY_MAX;
    prng_init(&cursors->ids, seed);
    return cursors;
}

void cursors_free(struct cursors *cursors)
{
    while (cursors->count > 0) {
        cursors_close(cursors, cursors->open[0]);
    }
    CHECK(cursors_free_step(cursors, SIZE_MAX));
    free(cursors->garbage.nodes);
    free(cursors->open);
    buf_done(&cursors->released);
    free(cursors);
}

void cursors_step(struct cursors *cursors, uint64_t now_ms, uint64_t memory_max)
{
    cursors->memory_max = memory_max;
    for (size_t i = cursors->count; i-- > 0;) {
        struct cursor *cursor = cursors->open[i];
        const bool waits = cursor->remote != NULL && cursor->remote->is_in_use;
        if (cursor->used_ms == 0) {
            cursor->used_ms = now_ms;
        } else if (minus(now_ms, cursor->used_ms) >
                   cursor->idle_ms_max + (waits ? CURSOR_SLACK_MS : 0)) {
            cursors_close(cursors, cursor);
        }
    }
}

void cursors_close_frozen(struct cursors *cursors)
{
    for (size_t i = cursors->count; i-- > 0;) {
        if (cursors->open[i]->layout.size > 0 && cursors->open[i]->remote == NULL) {
            cursors_close(cursors, cursors->open[i]);
        }
    }
}

void cursors_note_script(struct cursors *cursors, struct cursor *cursor)
{
    cursor->is_of_script = true;
    cursors->has_script = true;
}

void cursors_end_script(struct cursors *cursors, bool runs_again)
{
    for (size_t i = cursors->has_script ? cursors->count : 0; i-- > 0;) {
        struct cursor *cursor = cursors->open[i];
        if (cursor->is_of_script && runs_again) {
            cursors_close(cursors, cursor);
        } else {
            cursor->is_of_script = false;
        }
    }
    cursors->has_script = false;
}

bool cursors_free_step(struct cursors *cursors, size_t nodes)
{
    return elements_free_step(&cursors->garbage, &nodes);
}

uint64_t cursors_copy_room(const struct cursors *cursors)
{
    return least(minus(cursors->memory_max, cursors_memory(cursors)) / COPY_PARTS, COPY_SIZE_MAX);
}

uint64_t cursors_memory(const struct cursors *cursors)
{
    uint64_t memory = 0;
    for (size_t i = 0; i < cursors->count; i++) {
        const struct cursor *cursor = cursors->open[i];
        memory += sizeof *cursor + cursor->index_name.capacity + cursor->rows.memory +
                  cursor->layout.capacity + (cursor->remote == NULL ? 0 : sizeof *cursor->remote);
    }
    return memory;
}

size_t cursors_count(const struct cursors *cursors, struct slice index_name)
{
    size_t count = 0;
    for (size_t i = 0; i < cursors->count; i++) {
        count += index_name.size == 0 ||
                 slice_equal(buf_slice(&cursors->open[i]->index_name), index_name);
    }
    return count;
}

static struct cursor *find(const struct cursors *cursors, uint64_t id)
{
    for (size_t i = 0; i < cursors->count; i++) {
        if (cursors->open[i]->id == id) {
            return cursors->open[i];
        }
    }
    return NULL;
}

struct cursor *cursors_open(struct cursors *cursors, struct slice index_name,
                            struct row_queue *rows, struct search_error *error)
{
    if (cursors->count == CURSORS_MAX) {
        search_error_set(error,
                         "Too many cursors: this server has %d. Close them with FT.CURSOR DEL, or "
                         "lower MAXIDLE",
                         CURSORS_MAX);
        return NULL;
    }
    if (cursors_memory(cursors) + rows->memory > cursors->memory_max) {
        char size[SIZE_TEXT];
        search_error_set(
            error,
            "OOM the cursors of this server would hold more than %s. Compute fewer values, "
            "narrow the query, or close cursors with FT.CURSOR DEL",
            number_describe_size(cursors->memory_max, size));
        return NULL;
    }
    struct cursor *cursor = memory_new(1, sizeof *cursor);
    buf_append_slice(&cursor->index_name, index_name);
    cursors->open = memory_make_room(cursors->open, cursors->count, &cursors->capacity,
                                     sizeof(struct cursor *));
    do { /* Some clients store the id in 32 bits. */
        cursor->id = prng_between(&cursors->ids, 1, INT32_MAX);
    } while (find(cursors, cursor->id) != NULL);
    cursor->rows = *rows;
    *rows = (struct row_queue){0};
    cursors->open[cursors->count++] = cursor;
    return cursor;
}

void cursor_freeze(struct cursor *cursor, struct buf *layout, const struct map *map)
{
    buf_move(&cursor->layout, layout);
    cursor->frozen = (struct frozen_keys){map->databases[0], map_expiry_time(map)};
    cursor->frozen.database.items.known.is_found = false;
    elements_share(cursor->frozen.database.items.elements.root);
}

struct cursor *cursors_use(struct cursors *cursors, struct slice index_name, uint64_t id)
{
    struct cursor *cursor = find(cursors, id);
    if (cursor == NULL || !slice_equal(buf_slice(&cursor->index_name), index_name)) {
        return NULL;
    }
    cursor->used_ms = 0;
    return cursor;
}

void cursors_close(struct cursors *cursors, struct cursor *cursor)
{
    size_t position = 0;
    while (cursors->open[position] != cursor) {
        position++;
    }
    cursors->open[position] = cursors->open[--cursors->count];
    buf_done(&cursor->index_name);
    row_queue_done(&cursor->rows);
    buf_done(&cursor->layout);
    elements_drop(cursor->frozen.database.items.elements.root, &cursors->garbage);
    if (cursor->remote != NULL) {
        buf_append_slice(&cursors->released,
                         slice_of(cursor->remote->held, sizeof cursor->remote->held));
        remote_values_forget_fetched(cursor->remote);
        free(cursor->remote);
    }
    free(cursor);
}

/* ---- cursors across shards ---- */

struct remote_values *cursors_find_remote(const struct cursors *cursors, uint64_t id)
{
    const struct cursor *cursor = find(cursors, id);
    return cursor == NULL ? NULL : cursor->remote;
}

void cursors_abandon(struct cursors *cursors, uint64_t id)
{
    struct cursor *cursor = find(cursors, id);
    if (cursor != NULL) {
        cursor->idle_ms_max = 0;
        cursor->used_ms = 1;
        if (cursor->remote != NULL) {
            cursor->remote->is_in_use = false;
        }
    }
}

bool cursors_take_released(struct cursors *cursors, struct held_cursor *ret_held)
{
    struct buf *released = &cursors->released;
    if (released->size == 0) {
        return false;
    }
    released->size -= sizeof *ret_held;
    memcpy(ret_held, released->data + released->size, sizeof *ret_held);
    return true;
}

void remote_values_forget_fetched(struct remote_values *remote)
{
    for (size_t shard = 0; shard < SHARDS_MAX; shard++) {
        buf_done(&remote->fetched[shard]);
    }
    remote->is_fetched = false;
}

#include "redis/replicas/backlog.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

enum { CHUNK_SIZE = 64 * 1024 };

/* Its part of the stream ends with the buffer, and begins where the previous chunk ends. */
struct backlog_chunk {
    struct buf bytes;
    uint64_t end;
};

/* ---- removing ---- */

void backlog_reset(struct backlog *backlog, uint64_t offset)
{
    for (size_t i = 0; i < backlog->count; i++) {
        buf_done(&backlog->chunks[i].bytes);
    }
    free(backlog->chunks);
    *backlog = (struct backlog){.begin = offset, .end = offset};
}

void backlog_trim(struct backlog *backlog, uint64_t size, uint64_t needed_offset)
{
    size_t count = 0;
    while (minus(backlog->end - backlog->begin, CHUNK_SIZE) > size &&
           backlog->chunks[count].end <= needed_offset) {
        backlog->begin = backlog->chunks[count].end;
        buf_done(&backlog->chunks[count++].bytes);
    }
    if (count > 0) {
        backlog->count -= count;
        memmove(backlog->chunks, backlog->chunks + count, backlog->count * sizeof *backlog->chunks);
    }
}

/* ---- adding ---- */

void backlog_shift(struct backlog *backlog, uint64_t shift)
{
    backlog->begin += shift;
    backlog->end += shift;
    for (size_t i = 0; i < backlog->count; i++) {
        backlog->chunks[i].end += shift;
    }
}

void backlog_adopt(struct backlog *backlog, struct buf bytes, size_t size)
{
    backlog->chunks = memory_make_room(backlog->chunks, backlog->count, &backlog->capacity,
                                       sizeof *backlog->chunks);
    backlog->end += size;
    backlog->chunks[backlog->count++] = (struct backlog_chunk){bytes, backlog->end};
}

void backlog_append(struct backlog *backlog, struct slice bytes)
{
    for (size_t done = 0; done < bytes.size;) {
        if (backlog->count == 0 || backlog->chunks[backlog->count - 1].bytes.size >= CHUNK_SIZE) {
            struct buf empty = {0};
            (void)buf_reserve(&empty, CHUNK_SIZE);
            backlog_adopt(backlog, empty, 0);
        }
        struct backlog_chunk *last = &backlog->chunks[backlog->count - 1];
        const size_t size = least(bytes.size - done, CHUNK_SIZE - last->bytes.size);
        buf_append(&last->bytes, bytes.data + done, size);
        last->end += size;
        backlog->end += size;
        done += size;
    }
}

/* ---- reading ---- */

static size_t find_chunk(const struct backlog *backlog, uint64_t offset)
{
    CHECK(offset >= backlog->begin && offset < backlog->end);
    size_t low = 0;
    for (size_t high = backlog->count - 1; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (backlog->chunks[middle].end <= offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct slice backlog_at(const struct backlog *backlog, uint64_t offset)
{
    const struct backlog_chunk *chunk = &backlog->chunks[find_chunk(backlog, offset)];
    const size_t left = chunk->end - offset;
    return slice_of(chunk->bytes.data + chunk->bytes.size - left, least(left, CHUNK_SIZE));
}

uint64_t backlog_largest_chunk(const struct backlog *backlog, uint64_t offset)
{
    uint64_t largest = 0;
    for (size_t i = find_chunk(backlog, offset); i < backlog->count; i++) {
        const uint64_t size = backlog->chunks[i].end - offset;
        largest = size > largest ? size : largest;
        offset += size;
    }
    return largest;
}

#include "front/redis/replication/backlog.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

enum { CHUNK_SIZE = 64 * 1024 };

static uint8_t *chunk_at(const struct backlog *backlog, size_t place)
{
    uint8_t *chunk;
    memcpy(&chunk, backlog->chunks.data + place * sizeof chunk, sizeof chunk);
    return chunk;
}

static void free_first(struct backlog *backlog, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(chunk_at(backlog, i));
    }
    buf_consume(&backlog->chunks, count * sizeof(uint8_t *));
}

void backlog_reset(struct backlog *backlog, uint64_t offset)
{
    free_first(backlog, backlog->chunks.size / sizeof(uint8_t *));
    buf_done(&backlog->chunks);
    *backlog = (struct backlog){.begin = offset, .end = offset};
}

void backlog_append(struct backlog *backlog, struct slice bytes)
{
    for (size_t done = 0; done < bytes.size;) {
        const size_t stored = backlog->end - backlog->begin;
        const size_t used = stored % CHUNK_SIZE;
        if (used == 0) {
            uint8_t *chunk = memory_grow(NULL, CHUNK_SIZE);
            buf_append(&backlog->chunks, &chunk, sizeof chunk);
        }
        const size_t size = least(bytes.size - done, CHUNK_SIZE - used);
        memcpy(chunk_at(backlog, stored / CHUNK_SIZE) + used, bytes.data + done, size);
        backlog->end += size;
        done += size;
    }
}

void backlog_trim(struct backlog *backlog, uint64_t size)
{
    const uint64_t stored = backlog->end - backlog->begin;
    const size_t count = stored > size ? (stored - size) / CHUNK_SIZE : 0;
    if (count > 0) {
        free_first(backlog, count);
        backlog->begin += count * CHUNK_SIZE;
    }
}

struct slice backlog_at(const struct backlog *backlog, uint64_t offset)
{
    CHECK(offset >= backlog->begin && offset < backlog->end);
    const size_t place = offset - backlog->begin;
    return slice_of(chunk_at(backlog, place / CHUNK_SIZE) + place % CHUNK_SIZE,
                    least(backlog->end - offset, CHUNK_SIZE - place % CHUNK_SIZE));
}

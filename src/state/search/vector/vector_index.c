/* An exact index: every document that has a vector is a candidate. */
#include "state/search/vector/vector_index.h"

#include "base/memory.h"

#include <stdlib.h>

struct vector_pool {
    size_t index_count;
};

struct vector_index {
    struct buf counts; /* a u32 for each document */
    uint64_t count;
};

struct vector_pool *vector_pool_new(void)
{
    return memory_new(1, sizeof(struct vector_pool));
}
void vector_pool_free(struct vector_pool *pool)
{
    free(pool);
}
uint64_t vector_pool_memory(const struct vector_pool *pool)
{
    (void)pool;
    return 0;
}

struct vector_index *vector_index_new(struct vector_pool *pool,
                                      const struct vector_options *options, uint64_t identity)
{
    (void)pool, (void)options, (void)identity;
    return memory_new(1, sizeof(struct vector_index));
}

void vector_index_drop(struct vector_index *index)
{
    buf_done(&index->counts);
    free(index);
}

void vector_index_put(struct vector_index *index, uint32_t document, uint64_t key_hash,
                      const struct slice blobs[], size_t count)
{
    (void)key_hash, (void)blobs;
    while (index->counts.size / 4 <= document) {
        buf_put_u32(&index->counts, 0);
    }
    uint8_t *at = index->counts.data + (size_t)document * 4;
    index->count += count - get_u32(at);
    put_u32(at, (uint32_t)count);
}

void vector_index_end_scan(struct vector_index *index)
{
    (void)index;
}

struct vector_figures vector_index_figures(const struct vector_index *index)
{
    return (struct vector_figures){.count = index->count, .memory = index->counts.capacity};
}

void vector_index_nearest(struct vector_index *index, struct vector_search *search)
{
    const size_t end = index->counts.size / 4;
    const size_t count = search->filter != NULL ? search->filter_count : end;
    for (size_t i = 0; i < count && search->spend(search, 100, 0); i++) {
        const size_t document = search->filter != NULL ? search->filter[i] : i;
        if (document < end && get_u32(index->counts.data + document * 4) > 0) {
            search->on_candidate(search, (uint32_t)document);
        }
    }
}

void vector_index_within(struct vector_index *index, struct vector_search *search)
{
    vector_index_nearest(index, search);
}

#include "base/heavy_hitters.h"

#include "base/hash.h"

#include <stdlib.h>

void heavy_hitters_clear(struct heavy_hitters *hitters)
{
    for (size_t i = 0; i < hitters->count; i++) {
        hash_table_remove(&hitters->by_name, &hitters->at[i].hashed);
        heap_remove(&hitters->by_rank, &hitters->at[i].ranked);
    }
    hitters->count = 0;
}

void heavy_hitters_done(struct heavy_hitters *hitters)
{
    for (size_t i = 0; i < HEAVY_HITTERS_MAX; i++) {
        buf_done(&hitters->at[i].name);
    }
    hash_table_done(&hitters->by_name);
    heap_done(&hitters->by_rank);
    *hitters = (struct heavy_hitters){0};
}

static struct heavy_hitter *find(const struct heavy_hitters *hitters, struct slice name,
                                 uint64_t hash)
{
    for (struct hash_node *node = hash_table_find(&hitters->by_name, hash); node != NULL;
         node = hash_node_next(node)) {
        struct heavy_hitter *hitter = CONTAINER_OF(node, struct heavy_hitter, hashed);
        if (slice_equal(buf_slice(&hitter->name), name)) {
            return hitter;
        }
    }
    return NULL;
}

/* Takes the counter with the lowest rank from its name. To count a known name does not move it in
 * the heap, so nodes that have a higher rank by now are moved here. */
static struct heavy_hitter *take_lowest(struct heavy_hitters *hitters)
{
    for (;;) {
        struct heavy_hitter *lowest =
            CONTAINER_OF(heap_top(&hitters->by_rank), struct heavy_hitter, ranked);
        const bool is_lowest = lowest->ranked.key == lowest->rank;
        heap_remove(&hitters->by_rank, &lowest->ranked);
        if (is_lowest) {
            hash_table_remove(&hitters->by_name, &lowest->hashed);
            return lowest;
        }
        heap_push(&hitters->by_rank, &lowest->ranked, lowest->rank);
    }
}

static struct heavy_hitter *take_counter(struct heavy_hitters *hitters)
{
    if (hitters->count == HEAVY_HITTERS_MAX) {
        return take_lowest(hitters);
    }
    struct heavy_hitter *hitter = &hitters->at[hitters->count++];
    hitter->rank = 0;
    return hitter;
}

void heavy_hitters_add(struct heavy_hitters *hitters, struct slice name, unsigned kind,
                       uint64_t weight)
{
    CHECK(kind < HEAVY_HITTER_KINDS);
    const uint64_t hash = hash_bytes(name.data, name.size);
    struct heavy_hitter *hitter = find(hitters, name, hash);
    if (hitter != NULL) {
        hitter->rank += weight;
        hitter->counts[kind] += weight;
        return;
    }
    hitter = take_counter(hitters);
    memset(hitter->counts, 0, sizeof hitter->counts);
    hitter->rank += weight;
    hitter->counts[kind] = weight;
    buf_set(&hitter->name, name);
    hash_table_insert(&hitters->by_name, &hitter->hashed, hash);
    heap_push(&hitters->by_rank, &hitter->ranked, hitter->rank);
}

static uint64_t sum(const struct heavy_hitter *hitter)
{
    return hitter->counts[0] + hitter->counts[1];
}

/* Equal counts are in the order of the names, so that a list that is shown again does not jump. */
static int compare(const void *a, const void *b)
{
    const struct heavy_hitter *left = *(const struct heavy_hitter *const *)a;
    const struct heavy_hitter *right = *(const struct heavy_hitter *const *)b;
    return sum(left) != sum(right) ? (sum(left) < sum(right) ? 1 : -1)
                                   : slice_compare(buf_slice(&left->name), buf_slice(&right->name));
}

size_t heavy_hitters_top(const struct heavy_hitters *hitters, size_t max,
                         const struct heavy_hitter *ret_top[])
{
    const struct heavy_hitter *all[HEAVY_HITTERS_MAX] = {NULL};
    for (size_t i = 0; i < hitters->count; i++) {
        all[i] = &hitters->at[i];
    }
    qsort(all, hitters->count, sizeof all[0], compare);
    const size_t count = hitters->count < max ? hitters->count : max;
    memcpy(ret_top, all, count * sizeof all[0]);
    return count;
}

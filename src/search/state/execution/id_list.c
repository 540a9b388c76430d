/* Lists of documents, whose memory counts as the search's. The functions are declared in plan.h. */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <stdlib.h>

enum {
    ID_WORK = 4,
    SORTED_ID_WORK = 200,
    /* A bitmap sorts faster than comparisons do if the list has one in this many ids. */
    BITMAP_SHARE = 4096,
    STRIDE = 8, /* between the ids whose bits are set one after the other */
};

bool ids_reserve(struct search *search, struct id_list *ids, size_t count)
{
    if (ids->at != NULL && ids->count + count <= ids->capacity) {
        return true;
    }
    const size_t capacity = larger(ids->count + count + 1, 2 * ids->capacity);
    if (!search_reserve(search, (capacity - ids->capacity) * sizeof *ids->at)) {
        return false;
    }
    ids->at = memory_grow(ids->at, capacity * sizeof *ids->at);
    ids->capacity = capacity;
    return true;
}

bool ids_append(struct search *search, struct id_list *ids, const struct id_list *more)
{
    if (more->count == 0) {
        return true;
    }
    if (!search_spend(search, more->count) || !ids_reserve(search, ids, more->count)) {
        return false;
    }
    memcpy(ids->at + ids->count, more->at, more->count * sizeof *ids->at);
    ids->is_unsorted = ids->count > 0 || more->is_unsorted;
    ids->count += more->count;
    return true;
}

void ids_done(struct search *search, struct id_list *ids)
{
    search_release(search, ids->capacity * sizeof *ids->at);
    free(ids->at);
    *ids = (struct id_list){0};
}

/* Replaces the ids with those of a bitmap, for which the list has room. */
static bool read_bitmap(struct search *search, struct id_list *ids, const uint64_t *bitmap,
                        size_t expected)
{
    const uint32_t size = search->index->column_capacity / 64;
    const uint64_t work = 2 + ID_WORK * expected / larger(size, 1);
    uint32_t *out = ids->at;
    for (uint32_t i = 0; i < size && spend_each(search, i, work); i++) {
        for (uint64_t bits = bitmap[i]; bits != 0; bits &= bits - 1) {
            *out++ = 64 * i + (uint32_t)__builtin_ctzll(bits);
        }
    }
    ids->count = (size_t)(out - ids->at);
    return search_is_running(search);
}

bool ids_select_all(struct search *search, struct id_list *ids)
{
    const struct search_index *index = search->index;
    return ids_reserve(search, ids, index->document_count) &&
           read_bitmap(search, ids, index->documents, index->document_count);
}

static bool sort_with_bitmap(struct search *search, struct id_list *ids)
{
    const size_t size = search->index->column_capacity / 64;
    if (!search_reserve(search, size * sizeof(uint64_t))) {
        return false;
    }
    uint64_t *bitmap = memory_new(size, sizeof *bitmap);
    const uint32_t *end = ids->at + ids->count;
    for (const uint32_t *id = ids->at; id < end && search_is_running(search);) {
        const size_t count = least((size_t)(end - id), SPENDING_INTERVAL);
        /* Neighbors often share a word, and would wait for each other's stores. */
        for (size_t first = 0; first < STRIDE; first++) {
            for (size_t i = first; i < count; i += STRIDE) {
                bitmap[id[i] / 64] |= UINT64_C(1) << id[i] % 64;
            }
        }
        id += count;
        (void)search_spend(search, ID_WORK * count);
    }
    const bool is_sorted = read_bitmap(search, ids, bitmap, ids->count);
    free(bitmap);
    search_release(search, size * sizeof(uint64_t));
    return is_sorted;
}

static int compare_ids(const void *a, const void *b)
{
    return (int)*(const uint32_t *)a - (int)*(const uint32_t *)b;
}

bool ids_sort(struct search *search, struct id_list *ids)
{
    const bool is_sorted = !ids->is_unsorted || ids->count < 2;
    ids->is_unsorted = false;
    if (is_sorted) {
        return true;
    }
    if (ids->count > search->index->column_capacity / BITMAP_SHARE + 4) {
        return sort_with_bitmap(search, ids);
    }
    qsort(ids->at, ids->count, sizeof *ids->at, compare_ids);
    size_t count = 1;
    for (size_t i = 1; i < ids->count; i++) {
        ids->at[count] = ids->at[i];
        count += ids->at[i] != ids->at[count - 1];
    }
    ids->count = count;
    return search_spend(search, SORTED_ID_WORK * count);
}

bool ids_keep(struct search *search, struct id_list *ids, const struct id_list *other,
              bool if_present)
{
    size_t count = 0;
    size_t position = 0;
    for (size_t i = 0; i < ids->count && spend_each(search, i, 3 * ID_WORK); i++) {
        const uint32_t id = ids->at[i];
        position = ids_seek(other, position, id);
        ids->at[count] = id;
        count += (position < other->count && other->at[position] == id) == if_present;
    }
    ids->count = count;
    return search_is_running(search);
}

/* A record is a struct import_load, followed by the bytes of its arguments. */
#include "tools/import_export/load_window.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/prefetch.h"

#include <stdlib.h>

enum {
    HEAD_SIZE = 24,
    RADIX_COUNT_MIN = 24,   /* Fewer places are sorted by comparing them. */
    PREFETCH_DISTANCE = 16, /* records */
    PREFETCHED_SIZE = 4 * CACHE_LINE,
};

/* A record, with the beginning of what it is sorted by. */
struct load_place {
    uint8_t head[HEAD_SIZE]; /* the database, and the first bytes of the name */
    const uint8_t *record;
};

void load_window_add(struct load_window *window, const struct import_load *call)
{
    CHECK(window->places == NULL);
    buf_append(&window->records, call, sizeof *call);
    buf_append_slice(&window->records, call->arguments);
    window->count++;
}

static struct import_load record_at(const uint8_t *at)
{
    struct import_load call;
    memcpy(&call, at, sizeof call);
    import_move_arguments(&call, at + sizeof call);
    return call;
}

/* ---- sorting ---- */

int import_compare_keys(const struct import_load *a, const struct import_load *b)
{
    return a->key.database != b->key.database ? (a->key.database < b->key.database ? -1 : 1)
                                              : slice_compare(a->key.name, b->key.name);
}

static struct load_place place_of(const struct import_load *call, const uint8_t *record)
{
    struct load_place place = {.head = {(uint8_t)call->key.database}, .record = record};
    memcpy(place.head + 1, call->key.name.data, least(call->key.name.size, HEAD_SIZE - 1));
    return place;
}

static int compare_places(const void *a, const void *b)
{
    const struct load_place *left = a;
    const struct load_place *right = b;
    const int head_order = memcmp(left->head, right->head, HEAD_SIZE);
    if (head_order != 0) {
        return head_order;
    }
    const struct import_load calls[] = {record_at(left->record), record_at(right->record)};
    const int order = import_compare_keys(&calls[0], &calls[1]);
    return order != 0 ? order : left->record < right->record ? -1 : 1;
}

/* An MSD radix sort of places whose heads are equal before the byte `at`. */
static void sort_places(struct load_place *places, struct load_place *spare, size_t count,
                        size_t at)
{
    if (count < RADIX_COUNT_MIN || at == HEAD_SIZE) {
        qsort(places, count, sizeof *places, compare_places);
        return;
    }
    uint32_t next[UINT8_MAX + 2] = {0}; /* where the next place with each byte goes */
    for (size_t i = 0; i < count; i++) {
        next[places[i].head[at] + 1]++;
    }
    if (next[places[0].head[at] + 1] == count) {
        sort_places(places, spare, count, at + 1);
        return;
    }
    for (size_t byte = 1; byte <= UINT8_MAX; byte++) {
        next[byte] += next[byte - 1];
    }
    for (size_t i = 0; i < count; i++) {
        spare[next[places[i].head[at]]++] = places[i];
    }
    memcpy(places, spare, count * sizeof *places);
    for (size_t byte = 0, begin = 0; begin < count; begin = next[byte++]) {
        if (next[byte] - begin > 1) {
            sort_places(places + begin, spare, next[byte] - begin, at + 1);
        }
    }
}

void load_window_sort(struct load_window *window)
{
    window->places = memory_new(window->count, sizeof *window->places);
    const uint8_t *record = window->records.data;
    for (size_t i = 0; i < window->count; i++) {
        const struct import_load call = record_at(record);
        window->places[i] = place_of(&call, record);
        record = slice_end(call.arguments);
    }
    struct load_place *spare = memory_new(window->count, sizeof *spare);
    sort_places(window->places, spare, window->count, 0);
    free(spare);
}

/* ---- reading ---- */

struct import_load load_window_at(const struct load_window *window, size_t index)
{
    CHECK(index < window->count);
    if (index + PREFETCH_DISTANCE < window->count) {
        for (size_t at = 0; at < PREFETCHED_SIZE; at += CACHE_LINE) {
            PREFETCH(window->places[index + PREFETCH_DISTANCE].record + at);
        }
    }
    return record_at(window->places[index].record);
}

void load_window_clear(struct load_window *window)
{
    free(window->places);
    buf_clear(&window->records);
    *window = (struct load_window){.records = window->records};
}

void load_window_done(struct load_window *window)
{
    load_window_clear(window);
    buf_done(&window->records);
}

/* A record is a struct import_load, followed by the bytes of its arguments. */
#include "tools/import_export/load_window.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/prefetch.h"

#include <endian.h>
#include <stdlib.h>

enum {
    HEAD_WORDS = 3,
    PREFETCH_DISTANCE = 16, /* records */
    PREFETCHED_SIZE = 4 * CACHE_LINE,
};

/* A record, with the beginning of what it is sorted by. */
struct load_place {
    uint64_t head[HEAD_WORDS]; /* the database, and the first bytes of the name */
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
    struct load_place place = {.record = record};
    uint8_t *head = (uint8_t *)place.head;
    head[0] = (uint8_t)call->key.database;
    memcpy(head + 1, call->key.name.data, least(call->key.name.size, sizeof place.head - 1));
    for (size_t i = 0; i < HEAD_WORDS; i++) {
        place.head[i] = be64toh(place.head[i]);
    }
    return place;
}

static int compare_places(const void *a, const void *b)
{
    const struct load_place *left = a;
    const struct load_place *right = b;
    for (size_t i = 0; i < HEAD_WORDS; i++) {
        if (left->head[i] != right->head[i]) {
            return left->head[i] < right->head[i] ? -1 : 1;
        }
    }
    const struct import_load calls[] = {record_at(left->record), record_at(right->record)};
    const int order = import_compare_keys(&calls[0], &calls[1]);
    return order != 0 ? order : left->record < right->record ? -1 : 1;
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
    qsort(window->places, window->count, sizeof *window->places, compare_places);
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

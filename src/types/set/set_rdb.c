/* Dumps sets in Redis's format, and loads them with KV.LOAD. */
#include "base/pause.h"
#include "types/dump/dump.h"
#include "types/rdb/write.h"
#include "types/set/set_kind.h"

#include <stdlib.h>

enum { SET_COUNT_MAX = 512 }; /* Redis 7.0 packs up to this many integers into one string. */

static bool has_only_integers(const struct collection *set)
{
    struct elements_place place;
    struct element element;
    int64_t number;
    if (elements_count(&set->elements) > SET_COUNT_MAX) {
        return false;
    }
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        if (!rdb_is_integer(element.key, &number)) {
            return false;
        }
    }
    return true;
}

uint8_t set_rdb_type(const struct item *item, uint64_t time_ms)
{
    const struct collection set = collection_of_item(item, time_ms);
    return has_only_integers(&set) ? RDB_SET_INTSET : RDB_SET;
}

const char *set_encoding(const struct item *item, uint8_t rdb_type)
{
    (void)item;
    return rdb_type == RDB_SET_INTSET ? "intset" : "hashtable";
}

static int compare_numbers(const void *a, const void *b)
{
    const int64_t left = *(const int64_t *)a;
    const int64_t right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

/* Puts integers in their order, in as many bytes each as the largest one needs. */
static void dump_integers(const struct collection *set, struct buf *out)
{
    int64_t numbers[SET_COUNT_MAX] = {0};
    struct elements_place place;
    struct element element;
    size_t count = 0;
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        CHECK(rdb_is_integer(element.key, &numbers[count]));
        count++;
    }
    qsort(numbers, count, sizeof numbers[0], compare_numbers);
    const int64_t low = numbers[0];
    const int64_t high = numbers[count - 1];
    const uint32_t width = low >= INT16_MIN && high <= INT16_MAX   ? 2
                           : low >= INT32_MIN && high <= INT32_MAX ? 4
                                                                   : 8;
    struct buf bytes = {0};
    buf_put_u32(&bytes, width);
    buf_put_u32(&bytes, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        uint8_t number[8];
        put_u64(number, (uint64_t)numbers[i]);
        buf_append(&bytes, number, width);
    }
    rdb_put_packed(out, buf_slice(&bytes));
    buf_done(&bytes);
}

static void dump_set(const struct collection *set, struct buf *out)
{
    struct elements_place place;
    struct element element;
    rdb_put_length(out, elements_count(&set->elements));
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        pause_point(DUMP_ELEMENT_WORK);
        rdb_put_string(out, element.key);
    }
}

void set_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
{
    const struct collection set = collection_of_item(item, time_ms);
    (rdb_type == RDB_SET_INTSET ? dump_integers : dump_set)(&set, out);
}

/* ---- KV.LOAD ---- */

static void add_member(struct store *store, struct collection *set, struct reader *strings)
{
    const struct slice member = reader_sized(strings);
    struct elements_place place;
    (void)store;
    if (!elements_find(&set->elements, member, &place)) {
        elements_insert(&set->elements, &place, &(const struct element){.key = member});
    }
}

bool set_load(struct store *store, struct load *load)
{
    return load_collection(store, load, add_member);
}

/*
 * The row of sets, and its functions. store/values/value_kind.h and types/transfer.h have their
 * contracts.
 */
#include "base/pause.h"
#include "types/dump/dump.h"
#include "types/dump/load.h"
#include "types/effects/compare.h"
#include "types/rdb/write.h"

#include <stdlib.h>

/* ---- DUMP ---- */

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

static uint8_t set_rdb_type(const struct item *item, uint64_t time_ms)
{
    const struct collection set = collection_of_item(item, time_ms);
    return has_only_integers(&set) ? RDB_SET_INTSET : RDB_SET;
}

static const char *set_encoding(const struct item *, uint8_t rdb_type)
{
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

static void set_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
{
    const struct collection set = collection_of_item(item, time_ms);
    (rdb_type == RDB_SET_INTSET ? dump_integers : dump_set)(&set, out);
}

/* ---- KV.LOAD ---- */

static void add_member(struct store *, struct collection *set, struct reader *strings)
{
    const struct slice member = reader_sized(strings);
    struct elements_place place;
    if (!elements_find(&set->elements, member, &place)) {
        elements_insert(&set->elements, &place, &(const struct element){.key = member});
    }
}

/* ---- replicas ---- */

static void emit_added(struct emitter *out, struct emitter_key key,
                       const struct elements_diff *diff)
{
    emitter_variadic(out, "SADD", key);
    emitter_bytes(out, diff->after.element.key);
}

static void emit_removed(struct emitter *out, struct emitter_key key, const struct collection *,
                         const struct element *element)
{
    emitter_variadic(out, "SREM", key);
    emitter_bytes(out, element->key);
}

/* ---- undo ---- */

static struct member get(const struct collection *collection, struct slice name)
{
    struct elements_place place;
    return (struct member){.exists = elements_find(&collection->elements, name, &place)};
}

static void set(struct collection *collection, struct slice name, const struct member *member)
{
    struct elements_place place;
    if (!member->exists) {
        (void)elements_delete(&collection->elements, name);
    } else if (!elements_find(&collection->elements, name, &place)) {
        elements_insert(&collection->elements, &place, &(struct element){.key = name});
    }
}

static void patch_member(struct patcher *patcher, struct slice name, const struct member *member,
                         bool)
{
    patcher->call(patcher, member->exists ? "sadd" : "srem", &name, 1);
}

static const struct value_repair set_repair = {.merge = members_merge,
                                               .patch = members_patch,
                                               .get = get,
                                               .set = set,
                                               .patch_member = patch_member};

/* ---- the row ---- */

static struct shown_element show(const struct element *element)
{
    return (struct shown_element){.content = string_value_of_bytes(element->key)};
}

static const struct value_transfer transfer = {
    .rdb_type = ON_SERVER(set_rdb_type),
    .dump = ON_SERVER(set_dump),
    .encoding = ON_SERVER(set_encoding),
    .forms = {{.word = "set", .width = 1, .add = ON_SERVER(add_member)}},
    .emit_diff = ON_SERVER(compare_members),
    .emit_added = ON_SERVER(emit_added),
    .emit_removed = ON_SERVER(emit_removed),
    .repair = SERVER_OBJECT(set_repair),
};

const struct value_kind set_kind = {
    .name = "set",
    .noun = "a set",
    .group = "set",
    .read_command = "smembers",
    .read_arguments = "",
    .event_class = EVENT_SET,
    .shape = {.is_sorted = true, .has_members = true},
    .length = ON_SERVER(collection_length),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};

/* Dumps sorted sets in Redis's format, and loads them with KV.LOAD. */
#include "base/double_bits.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"
#include "types/dump/dump.h"
#include "types/rdb/write.h"
#include "types/sorted_set/sorted_set.h"
#include "types/sorted_set/sorted_set_kind.h"

#include <math.h>
#include <stdlib.h>

enum { PACKED_COUNT_MAX = 128 }; /* Redis 7.0 packs up to this many members into one string. */

uint8_t sorted_set_rdb_type(const struct item *item, uint64_t time_ms)
{
    const struct collection set = collection_of_item(item, time_ms);
    return dump_is_small(&set, SCORE_SIZE + PACKED_ELEMENT_MAX, PACKED_COUNT_MAX)
               ? RDB_SORTED_SET_LISTPACK
               : RDB_SORTED_SET;
}

const char *sorted_set_encoding(const struct item *item, uint8_t rdb_type)
{
    (void)item;
    return rdb_type == RDB_SORTED_SET ? "skiplist" : "listpack";
}

/* A score is a number if it is a whole one. */
static void put_score(struct buf *listpack, double score)
{
    const double whole_max = 4e18;
    char text[DOUBLE_TEXT_SIZE_MAX];
    if (score > -whole_max && score < whole_max && (double)(int64_t)score == score) {
        listpack_put_number(listpack, (int64_t)score);
    } else {
        const size_t size = number_format_double(score, text);
        listpack_put(listpack, slice_of(text, size));
    }
}

static void dump_small_sorted_set(const struct collection *set, struct buf *out)
{
    struct elements_place place;
    struct element element;
    struct buf listpack = {0};
    listpack_begin(&listpack);
    elements_seek(&set->elements, 0, &place);
    while (elements_next(&set->elements, &place, &element)) {
        const struct scored_member member = sorted_set_decode(&element);
        listpack_put(&listpack, member.member);
        put_score(&listpack, member.score);
    }
    dump_listpack(&listpack, 2 * elements_count(&set->elements), out);
    buf_done(&listpack);
}

/* The greatest score comes first: so Redis adds each member in front when it reads them. */
static void dump_sorted_set(const struct collection *set, struct buf *out)
{
    const uint64_t count = elements_count(&set->elements);
    struct elements_walk *walk = memory_new(1, sizeof *walk);
    struct element element;
    rdb_put_length(out, count);
    elements_walk_begin(&set->elements, count, true, walk);
    while (elements_walk_next(walk, &element)) {
        const struct scored_member member = sorted_set_decode(&element);
        pause_point(DUMP_ELEMENT_WORK);
        rdb_put_string(out, member.member);
        buf_put_u64(out, double_to_bits(member.score));
    }
    free(walk);
}

void sorted_set_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type, struct buf *out)
{
    const struct collection set = collection_of_item(item, time_ms);
    (rdb_type == RDB_SORTED_SET ? dump_sorted_set : dump_small_sorted_set)(&set, out);
}

/* ---- KV.LOAD ---- */

static double score_of(struct slice bytes)
{
    const double score = double_from_bits(get_u64(bytes.data));
    return score == 0 ? 0 : score; /* There is no -0. */
}

bool sorted_set_load_is_valid(size_t place, struct slice string)
{
    return place == 0 || (string.size == SCORE_SIZE && !isnan(score_of(string)));
}

static void add_member(struct store *store, struct collection *set, struct reader *strings)
{
    const struct slice member = reader_sized(strings);
    const double score = score_of(reader_sized(strings));
    double before;
    (void)store;
    if (sorted_set_score(set, member, &before)) {
        sorted_set_change(set, member, before, score);
    } else {
        sorted_set_add(set, member, score);
    }
}

bool sorted_set_load(struct store *store, struct load *load)
{
    return load_collection(store, load, add_member);
}

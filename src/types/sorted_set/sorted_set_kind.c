/*
 * The row of sorted sets, and its functions. store/values/value_kind.h and types/transfer.h have
 * their contracts.
 */
#include "base/double_bits.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"
#include "types/dump/dump.h"
#include "types/dump/load.h"
#include "types/effects/compare.h"
#include "types/rdb/write.h"
#include "types/sorted_set/sorted_set.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- DUMP ---- */

enum { PACKED_COUNT_MAX = 128 }; /* Redis 7.0 packs up to this many members into one string. */

static uint8_t sorted_set_rdb_type(const struct item *item, uint64_t time_ms)
{
    const struct collection set = collection_of_item(item, time_ms);
    return dump_is_small(&set, SCORE_SIZE + PACKED_ELEMENT_MAX, PACKED_COUNT_MAX)
               ? RDB_SORTED_SET_LISTPACK
               : RDB_SORTED_SET;
}

static const char *sorted_set_encoding(const struct item *, uint8_t rdb_type)
{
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

static void sorted_set_dump(const struct item *item, uint64_t time_ms, uint8_t rdb_type,
                            struct buf *out)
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

static bool sorted_set_load_is_valid(size_t place, struct slice string)
{
    return place == 0 || (string.size == SCORE_SIZE && !isnan(score_of(string)));
}

static void add_member(struct store *, struct collection *set, struct reader *strings)
{
    const struct slice member = reader_sized(strings);
    const double score = score_of(reader_sized(strings));
    double before;
    if (sorted_set_score(set, member, &before)) {
        sorted_set_change(set, member, before, score);
    } else {
        sorted_set_add(set, member, score);
    }
}

/* ---- replicas ---- */

static void emit_added(struct emitter *out, struct emitter_key key,
                       const struct elements_diff *diff)
{
    const struct scored_member member = sorted_set_decode(&diff->after.element);
    char score[DOUBLE_TEXT_SIZE_MAX];
    emitter_variadic(out, "ZADD", key);
    emitter_bytes(out, slice_of(score, number_format_double(member.score, score)));
    emitter_bytes(out, member.member);
}

/* A member whose score has changed is another element, which ZADD has sent already. */
static void emit_removed(struct emitter *out, struct emitter_key key,
                         const struct collection *after, const struct element *element)
{
    const struct slice member = sorted_set_decode(element).member;
    double score;
    if (!sorted_set_score(after, member, &score)) {
        emitter_variadic(out, "ZREM", key);
        emitter_bytes(out, member);
    }
}

/* ---- undo ---- */

static struct slice name_of(const struct element *element)
{
    return sorted_set_decode(element).member;
}

static struct member get(const struct collection *collection, struct slice name)
{
    struct member member = {0};
    member.exists = sorted_set_score(collection, name, &member.score);
    return member;
}

static void set(struct collection *collection, struct slice name, const struct member *member)
{
    (void)sorted_set_remove(collection, name);
    if (member->exists) {
        sorted_set_add(collection, name, member->score);
    }
}

static void patch_member(struct patcher *patcher, struct slice name, const struct member *member,
                         bool is_new)
{
    if (!member->exists) {
        patcher->call(patcher, "zrem", &name, 1);
        return;
    }
    char score[32];
    (void)snprintf(score, sizeof score, "%.17g", member->score);
    const struct slice words[] = {slice_of_string(is_new ? "NX" : "XX"), slice_of_string(score),
                                  name};
    patcher->call(patcher, "zadd", words, 3);
}

static const struct value_repair sorted_set_repair = {.merge = members_merge,
                                                      .needs_trial = members_need_trial,
                                                      .patch = members_patch,
                                                      .name_of = name_of,
                                                      .get = get,
                                                      .set = set,
                                                      .patch_member = patch_member};

/* ---- the row ---- */

static struct shown_element show(const struct element *element)
{
    const struct scored_member scored = sorted_set_decode(element);
    return (struct shown_element){
        .content = string_value_of_bytes(scored.member), .has_score = true, .score = scored.score};
}

static const struct value_transfer transfer = {
    .rdb_type = ON_SERVER(sorted_set_rdb_type),
    .dump = ON_SERVER(sorted_set_dump),
    .encoding = ON_SERVER(sorted_set_encoding),
    .forms = {{.word = "zset",
               .width = 2,
               .is_valid = ON_SERVER(sorted_set_load_is_valid),
               .add = ON_SERVER(add_member)}},
    .emit_diff = ON_SERVER(compare_members),
    .emit_added = ON_SERVER(emit_added),
    .emit_removed = ON_SERVER(emit_removed),
    .repair = SERVER_OBJECT(sorted_set_repair),
};

const struct value_kind sorted_set_kind = {
    .name = "zset",
    .noun = "a sorted set",
    .group = "sorted-set",
    .read_command = "zrange",
    .read_arguments = " 0 -1 withscores",
    .event_class = EVENT_SORTED_SET,
    .shape = {.is_sorted = true,
              .has_members = true,
              .is_awaited = true,
              .second_tree = SECOND_TREE_INDEX},
    .length = ON_SERVER(collection_length),
    .check_index = ON_SERVER(sorted_set_check),
    .append = ON_SERVER(sorted_set_append),
    .show = ON_SERVER(show),
    .transfer = &transfer,
};

/*
 * A union merges its sets:
 *
 *     next member of each set ──► heap ──► equal members, in the order of their sets ──► one member
 *
 * A small sorted set is not stored in the order of its members, so that order is computed first. It
 * takes two bytes for each of them.
 *
 * An intersection or difference reads only one set from the beginning to the end, and searches its
 * members in the others. A difference merges its sets instead if that is less work.
 *
 * A sum of scores depends on the order of additions, and all servers, also those of other versions,
 * must get the same one. As in Redis, the smallest set comes first.
 */
#include "types/sorted_set/sorted_set_combine.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/pause.h"
#include "store/commands/arguments.h"

#include <math.h>
#include <stdlib.h>

enum { WORK_SEARCH = 4 * WORK_ELEMENT_READ };

/* ---- the sets ---- */

void combination_init(struct combination *combination, size_t count_max)
{
    combination->sets = memory_new(count_max, sizeof combination->sets[0]);
}

bool combination_add(struct store *store, struct combination *combination, struct slice key)
{
    struct item room;
    const struct item *item = map_find(&store->map, key, &room);
    const bool is_set = item != NULL && (item->type & ITEM_TYPE) == TYPE_SET;
    struct collection found;
    if (!read_collection(store, key, is_set ? TYPE_SET : TYPE_SORTED_SET, &found)) {
        return false;
    }
    const bool is_small = !is_set && found.members.root == NULL;
    combination->sets[combination->count] = (struct combined_set){
        .elements = is_set || is_small ? found.elements : found.members,
        .by_score = found.elements,
        .count = elements_count(&found.elements),
        .weight = 1,
        .number = (uint32_t)combination->count,
        .has_scores = !is_set,
        .is_small = is_small,
    };
    combination->count++;
    return true;
}

static int compare_sets(const void *a, const void *b)
{
    pause_point(PAUSE_COMPARE);
    const struct combined_set *left = a;
    const struct combined_set *right = b;
    if (left->count != right->count) {
        return left->count < right->count ? -1 : 1;
    }
    return (left->number > right->number) - (left->number < right->number);
}

/* Returns what an element says. */
static struct scored_member decode(const struct combined_set *set, const struct element *element)
{
    struct scored_member member = {.score = 1, .member = element->key};
    if (set->is_small) {
        return sorted_set_decode(element);
    }
    if (set->has_scores) {
        member.score = sorted_set_decode_score(element->value);
    }
    return member;
}

static bool find_score(const struct combined_set *set, struct slice member, double *ret_score)
{
    struct elements_place place;
    struct element element;
    if (set->is_small) {
        return sorted_set_score_in_run(&set->elements, member, ret_score);
    }
    const bool exists = set->place != NULL
                            ? elements_reach(&set->elements, set->place, member, &element) &&
                                  slice_equal(element.key, member)
                            : elements_find(&set->elements, member, &place) &&
                                  elements_at(&set->elements, &place, &element);
    if (exists) {
        *ret_score = decode(set, &element).score;
    }
    return exists;
}

/* Prepares a set for being read or searched in the order of its members. */
static void place_at_first(struct combined_set *set)
{
    if (!set->is_small) {
        set->place = memory_new(1, sizeof *set->place);
        elements_seek(&set->elements, 0, set->place);
    }
}

/* ---- scores ---- */

static double product_of(enum aggregate aggregate, const struct combined_set *set, double score)
{
    return aggregate == AGGREGATE_COUNT ? set->weight : score * set->weight;
}

/* Infinity times 0 is 0 here. */
static double weighted(enum aggregate aggregate, const struct combined_set *set, double score)
{
    const double product = product_of(aggregate, set, score);
    return isnan(product) ? 0 : product;
}

/* Infinity minus infinity is 0 here. */
static double aggregated(enum aggregate aggregate, double a, double b)
{
    const double sum = a + b;
    switch (aggregate) {
    case AGGREGATE_MIN:
        return b < a ? b : a;
    case AGGREGATE_MAX:
        return b > a ? b : a;
    case AGGREGATE_SUM:
    case AGGREGATE_COUNT:
    default:
        return isnan(sum) ? 0 : sum;
    }
}

/* ---- unions ---- */

/* A member of a small sorted set, and where it is in the run. */
struct placed_member {
    struct slice member;
    uint16_t offset;
};

static int compare_members(const void *a, const void *b)
{
    return slice_compare(((const struct placed_member *)a)->member,
                         ((const struct placed_member *)b)->member);
}

/* Finds the order of a small sorted set's members. `members` has room for them. */
static void order_members(struct combined_set *set, struct placed_member *members, uint16_t *order)
{
    struct elements_place place;
    struct element element;
    elements_seek(&set->elements, 0, &place);
    for (uint64_t i = 0; i < set->count; i++) {
        members[i].offset = (uint16_t)place.offset;
        CHECK(elements_next(&set->elements, &place, &element));
        members[i].member = sorted_set_decode(&element).member;
    }
    qsort(members, set->count, sizeof members[0], compare_members);
    for (uint64_t i = 0; i < set->count; i++) {
        order[i] = members[i].offset;
    }
    set->order = order;
}

/* The same for all small sorted sets. */
static void order_small_sets(struct combination *combination)
{
    uint64_t count = 0;
    uint64_t largest = 0;
    for (size_t i = 0; i < combination->count; i++) {
        const struct combined_set *set = &combination->sets[i];
        const uint64_t small = set->is_small ? set->count : 0;
        count += small;
        largest = small > largest ? small : largest;
    }
    if (count == 0) {
        return;
    }
    struct placed_member *members = memory_new(largest, sizeof members[0]);
    combination->orders = memory_new(count, sizeof combination->orders[0]);
    uint16_t *order = combination->orders;
    for (size_t i = 0; i < combination->count; i++) {
        struct combined_set *set = &combination->sets[i];
        if (set->is_small && set->count > 0) {
            order_members(set, members, order);
            order += set->count;
        }
    }
    free(members);
}

/* Returns the next element of a small sorted set, in the order of the members. */
static bool next_of_small(struct combined_set *set, struct element *ret_element)
{
    if (set->next == set->count) {
        return false;
    }
    struct elements_place place = {.offset = set->order[set->next]};
    set->next++;
    return elements_next(&set->elements, &place, ret_element);
}

/* Reads the next member of a set, and remembers its score. Returns false behind the last one. */
static bool read_next(struct combined_set *set, struct slice *ret_member)
{
    struct element element;
    const bool exists = set->is_small ? next_of_small(set, &element)
                                      : elements_next(&set->elements, set->place, &element);
    if (exists) {
        const struct scored_member member = decode(set, &element);
        set->score = member.score;
        *ret_member = member.member;
    }
    return exists;
}

static void begin_merge(struct combination *combination)
{
    order_small_sets(combination);
    member_heap_init(&combination->heap, combination->count);
    for (size_t i = 0; i < combination->count; i++) {
        struct combined_set *set = &combination->sets[i];
        struct slice member;
        place_at_first(set);
        if (read_next(set, &member)) {
            member_heap_add(&combination->heap, member, i);
        }
    }
}

/* Returns the weighted score of the heap's first member, and reads the next one of its set. */
static double take_first(struct combination *combination)
{
    struct combined_set *set = &combination->sets[combination->heap.first[0].source];
    const double score = weighted(combination->aggregate, set, set->score);
    struct slice member;
    if (read_next(set, &member)) {
        member_heap_replace_first(&combination->heap, member);
    } else {
        member_heap_remove_first(&combination->heap);
    }
    return score;
}

static bool next_of_union(struct combination *combination, struct scored_member *ret_member)
{
    const struct member_heap *heap = &combination->heap;
    if (heap->count == 0) {
        return false;
    }
    const struct slice member = heap->first[0].member;
    combination->is_behind_score = combination->sets[heap->first[0].source].is_small;
    double score = take_first(combination);
    while (heap->count > 0 && slice_equal(heap->first[0].member, member)) {
        score = aggregated(combination->aggregate, score, take_first(combination));
    }
    *ret_member = (struct scored_member){.score = score, .member = member};
    return true;
}

/* ---- intersections and differences ---- */

static bool next_of_merged_difference(struct combination *combination,
                                      struct scored_member *ret_member)
{
    const struct member_heap *heap = &combination->heap;
    while (heap->count > 0) {
        const struct slice member = heap->first[0].member;
        bool is_only_in_first = heap->first[0].source == 0;
        const double score = take_first(combination);
        while (heap->count > 0 && slice_equal(heap->first[0].member, member)) {
            is_only_in_first = false;
            (void)take_first(combination);
        }
        if (is_only_in_first) {
            *ret_member = (struct scored_member){.score = score, .member = member};
            return true;
        }
    }
    return false;
}

/* Whether the other sets let a member of the first one belong to the result. Computes its score. */
static bool belongs(const struct combination *combination, struct scored_member *member)
{
    const bool intersects = combination->operation == SET_INTERSECTION;
    if (intersects) {
        member->score = weighted(combination->aggregate, &combination->sets[0], member->score);
    }
    for (size_t i = 1; i < combination->count; i++) {
        const struct combined_set *set = &combination->sets[i];
        double score = 0;
        const uint64_t work =
            work_estimate(combination->store, WORK_SEARCH + member->member.size / 4, 0);
        if (!spend_work(combination->store, work, combination->reply) ||
            find_score(set, member->member, &score) != intersects) {
            return false;
        }
        if (intersects) {
            /* As in Redis, infinity times 0 lets the sum be 0, and has no influence otherwise. */
            member->score = aggregated(combination->aggregate, member->score,
                                       product_of(combination->aggregate, set, score));
        }
    }
    return true;
}

static bool next_of_first(struct combination *combination, struct scored_member *ret_member)
{
    const struct combined_set *first = &combination->sets[0];
    struct element element;
    while (combination->reply->status == 0 &&
           (combination->descends
                ? elements_walk_next(&combination->descent, &element)
                : elements_next(&first->elements, &combination->first_next, &element))) {
        note_new_work(combination->store, WORK_ELEMENT_READ / 4);
        struct scored_member member =
            combination->descends ? sorted_set_decode(&element) : decode(first, &element);
        if (belongs(combination, &member)) {
            *ret_member = member;
            return true;
        }
    }
    return false;
}

/* ---- all operations ---- */

/* Released feature levels count reading a member and searching for it like adding it. */
static bool spend_in_advance(struct combination *combination)
{
    const struct combined_set *first = &combination->sets[0];
    const bool is_union = combination->operation == SET_UNION;
    uint64_t members = 0;
    uint64_t merging = 0;
    for (size_t i = 0; i < combination->count; i++) {
        const struct combined_set *set = &combination->sets[i];
        members += set->count;
        merging += set->count * merge_work(combination->count) +
                   element_bytes_work(&set->elements, set->count) / 2;
    }
    const uint64_t searches = first->count * combination->count;
    combination->merges =
        is_union || (combination->operation == SET_DIFFERENCE && first->count > RUN_SIZE_MAX &&
                     merging < searches * WORK_SEARCH);
    const uint64_t work = work_estimate(combination->store, combination->merges ? merging : 0,
                                        (is_union ? members : searches) * WORK_ELEMENT);
    return spend_work(combination->store, work, combination->reply);
}

bool combination_begin(struct store *store, struct combination *combination, struct reply *reply)
{
    combination->store = store;
    combination->reply = reply;
    if (combination->operation != SET_DIFFERENCE) {
        qsort(combination->sets, combination->count, sizeof combination->sets[0], compare_sets);
    }
    if (!spend_in_advance(combination)) {
        return false;
    }
    const struct combined_set *first = &combination->sets[0];
    combination->descends = combination->descends && first->has_scores && !first->is_small;
    combination->is_behind_score = first->is_small || combination->descends;
    if (combination->merges) {
        begin_merge(combination);
    } else if (combination->descends) {
        elements_walk_begin(&first->by_score, first->count, true, &combination->descent);
    } else {
        elements_seek(&first->elements, 0, &combination->first_next);
        for (size_t i = 1; i < combination->count && !first->is_small; i++) {
            place_at_first(&combination->sets[i]);
        }
    }
    return true;
}

bool combination_next(struct combination *combination, struct scored_member *ret_member)
{
    if (!combination->merges) {
        return next_of_first(combination, ret_member);
    }
    return combination->operation == SET_UNION ? next_of_union(combination, ret_member)
                                               : next_of_merged_difference(combination, ret_member);
}

void combination_done(struct combination *combination)
{
    for (size_t i = 0; i < combination->count; i++) {
        free(combination->sets[i].place);
    }
    free(combination->sets);
    free(combination->orders);
    member_heap_done(&combination->heap);
}

/*
 * Sorts hits. Two integers stand for a hit's value and the start of its key, so most comparisons
 * read neither the record nor the key. A few hits are kept in a sorted array, whose last one
 * rejects most others at once. Many hits go through a sorter.
 */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "base/prefetch.h"
#include "base/sorter.h"
#include "search/state/execution/profile.h"
#include "search/state/extract.h"
#include "search/state/index/record.h"
#include "search/state/merge/part.h"
#include "search/state/words.h"

#include <math.h>

enum {
    FEW_MAX = LIMIT(128, 4),
    HIT_WORK = 12,
    SCORE_WORK = 3,
    KEPT_WORK = 200,
    DIGITS_WORK = 200,
    SORTED_WORK = 1000,
    BATCH = 64,         /* hits whose cache misses overlap */
    SKIPPED_MAX = 4096, /* scores that are examined for one batch */
    GROUP = 8,          /* scores that one branch skips */
    AHEAD = 16,
};

static const uint64_t VALUE_MISSING = UINT64_MAX;

struct ranked {
    uint64_t value;
    uint64_t key_head;
    const uint8_t *text; /* if the value is a text or a large number */
    uint32_t text_size;
    uint32_t position; /* in `matches` */
};

struct ranking {
    struct search *search;
    const struct hit_order *order;
    const double *column; /* if the value is a NUMERIC field */
    size_t wanted;
    struct ranked *few; /* or NULL */
    size_t few_count;
    struct sorter many;
    struct extraction extraction;
    struct buf text; /* of the current hit */
};

static int compare(const void *first, const void *second, void *context)
{
    const struct ranked *a = first;
    const struct ranked *b = second;
    const struct ranking *ranking = context;
    if (a->value != b->value) {
        return a->value < b->value ? -1 : 1;
    }
    if (a->text != b->text) {
        const int order =
            slice_compare(slice_of(a->text, a->text_size), slice_of(b->text, b->text_size));
        if (order != 0) {
            return (order < 0) != ranking->order->is_descending ? -1 : 1;
        }
    }
    if (a->key_head != b->key_head) {
        return a->key_head < b->key_head ? -1 : 1;
    }
    return slice_compare(search_hit_key(ranking->search, a->position),
                         search_hit_key(ranking->search, b->position));
}

static uint64_t value_of_number(double number, bool is_descending)
{
    return isnan(number) ? VALUE_MISSING : ordered_of_double(is_descending ? -number : number);
}

/* The text is valid until the next call. */
static void read_text(struct ranking *ranking, struct ranked *hit)
{
    struct search *search = ranking->search;
    const struct schema_field *field = ranking->order->field;
    struct slice text;
    hit->value = VALUE_MISSING;
    if (!search_open_hit(search, hit->position) ||
        !extract_sort_text(&ranking->extraction, &search->source, field, &text)) {
        return;
    }
    if (field_sorts_in_lowercase(field)) {
        if (!search_reserve(search, 2 * minus(text.size, ranking->text.capacity))) {
            return;
        }
        buf_clear(&ranking->text);
        words_lowercase(text, &ranking->text);
        text = buf_slice(&ranking->text);
    }
    const uint64_t head = ordered_of_text(text, 0);
    hit->value = least(ranking->order->is_descending ? ~head : head, VALUE_MISSING - 1);
    hit->text = text.size == 0 ? NULL : text.data;
    hit->text_size = (uint32_t)text.size;
}

/* Large numbers with the same double are ordered by a text, which a merge of shards compares too.
 * The text is valid until the next call. */
static void read_digits(struct ranking *ranking, struct ranked *hit, uint32_t id)
{
    struct search *search = ranking->search;
    const struct schema_field *field = ranking->order->field;
    const struct exact_number number = field_number_at(&search->index->fields[field->number], id);
    struct slice text = {0};
    if (!search_spend(search, DIGITS_WORK) ||
        (number.rest == REST_UNKNOWN &&
         !(search_open_hit(search, hit->position) &&
           source_text(&search->source, &field->locator, SOURCE_FIRST, &text)))) {
        return;
    }
    buf_clear(&ranking->text);
    exact_put_sort_text(number, text, &ranking->text);
    hit->text = ranking->text.data;
    hit->text_size = (uint32_t)ranking->text.size;
}

static inline void read_value(struct ranking *ranking, struct ranked *hit, uint32_t id)
{
    const struct search *search = ranking->search;
    const struct hit_order *order = ranking->order;
    if (order->by == BY_SCORE && search->scores != NULL) {
        hit->value = value_of_number(search->scores[hit->position], true);
    } else if (ranking->column != NULL) {
        hit->value = value_of_number(ranking->column[id], order->is_descending);
    } else if (order->by == BY_FIELD) {
        read_text(ranking, hit);
    } else if (order->by == BY_DISTANCE) {
        double distance = NAN;
        (void)search_hit_distance(search, hit->position, order->vector, &distance);
        hit->value = value_of_number(distance, order->is_descending);
    }
}

static void keep(struct ranking *ranking, struct ranked hit)
{
    struct search *search = ranking->search;
    if (!search_spend(search, ranking->few != NULL ? KEPT_WORK : SORTED_WORK) ||
        !search_reserve(search, hit.text_size)) {
        return;
    }
    if (hit.text != NULL) {
        hit.text = arena_copy(&search->arena, slice_of(hit.text, hit.text_size)).data;
    }
    if (ranking->few == NULL) {
        sorter_add(&ranking->many, &hit);
        return;
    }
    ranking->few_count = least(ranking->few_count + 1, ranking->wanted);
    struct ranked *at = ranking->few + ranking->few_count - 1;
    for (; at > ranking->few && compare(&hit, at - 1, ranking) < 0; at--) {
        *at = at[-1];
    }
    *at = hit;
}

/* Returns the hit that a better one would displace, or NULL if there is still room. */
static const struct ranked *worst_of(const struct ranking *ranking)
{
    return ranking->few_count == ranking->wanted ? &ranking->few[ranking->wanted - 1] : NULL;
}

static void rank(struct ranking *ranking, uint32_t position)
{
    struct search *search = ranking->search;
    const uint32_t id = search->matches.at[position];
    const struct ranked *worst = worst_of(ranking);
    struct ranked hit = {.position = position};
    read_value(ranking, &hit, id);
    if (worst != NULL && hit.value > worst->value) {
        return;
    }
    if (ranking->column != NULL && double_is_large(ranking->column[id])) {
        read_digits(ranking, &hit, id);
    }
    hit.key_head = search->prefers_short_keys ? search_hit_key(search, position).size
                                              : search->index->key_heads[id];
    if (worst == NULL || compare(&hit, worst, ranking) < 0) {
        keep(ranking, hit);
    }
}

static inline double higher(double a, double b)
{
    return a > b ? a : b; /* fmax would be a call. */
}

static inline double highest_of_group(const double at[GROUP])
{
    return higher(higher(higher(at[0], at[1]), higher(at[2], at[3])),
                  higher(higher(at[4], at[5]), higher(at[6], at[7])));
}

/* Finds the next positions from `*next` on whose scores are high enough. Returns their number. */
static size_t take_by_score(const struct ranking *ranking, size_t *next, uint32_t positions[BATCH])
{
    const double *scores = ranking->search->scores;
    const struct ranked *worst = worst_of(ranking);
    const double lowest = worst != NULL ? scores[worst->position] : -(double)INFINITY;
    const size_t end = least(ranking->search->matches.count, *next + SKIPPED_MAX);
    size_t count = 0;
    size_t at = *next;
    while (at < end && count + GROUP <= BATCH) {
        const size_t group_end = least(at + GROUP, end);
        if (at + GROUP <= end && highest_of_group(scores + at) < lowest) {
            at = group_end;
        }
        for (; at < group_end; at++) {
            positions[count] = (uint32_t)at;
            count += !(scores[at] < lowest);
        }
    }
    *next = at;
    return count;
}

/* The same for all positions. Values often rise with the ids, as times do, and the best hits should
 * come first. */
static size_t take_all(const struct ranking *ranking, size_t *next, uint32_t positions[BATCH])
{
    const size_t total = ranking->search->matches.count;
    const bool is_backward = ranking->column != NULL && ranking->order->is_descending;
    const size_t count = least(total - *next, BATCH);
    for (size_t i = 0; i < count; i++) {
        positions[i] = (uint32_t)(is_backward ? total - 1 - (*next + i) : *next + i);
    }
    *next += count;
    return count;
}

static void rank_all(struct ranking *ranking)
{
    struct search *search = ranking->search;
    const bool is_by_score = ranking->order->by == BY_SCORE && search->scores != NULL;
    uint32_t positions[BATCH] = {0};
    for (size_t next = 0; next < search->matches.count;) {
        const size_t first = next;
        const size_t count = is_by_score ? take_by_score(ranking, &next, positions)
                                         : take_all(ranking, &next, positions);
        if (!search_spend(search, (next - first) * (is_by_score ? SCORE_WORK : HIT_WORK))) {
            return;
        }
        for (size_t i = 0; i < count; i++) {
            const uint32_t id = search->matches.at[positions[i]];
            PREFETCH(ranking->column != NULL ? (const void *)&ranking->column[id]
                                             : &search->index->key_heads[id]);
        }
        for (size_t i = 0; i < count; i++) {
            rank(ranking, positions[i]);
        }
    }
}

static bool write_order(struct ranking *ranking)
{
    uint32_t *order = search_allocate(ranking->search, ranking->wanted, sizeof *order);
    struct part_output *part = ranking->search->part;
    if (part != NULL) {
        part->ranks = search_allocate(ranking->search, ranking->wanted, sizeof *part->ranks);
    }
    if (order == NULL || (part != NULL && part->ranks == NULL)) {
        return false;
    }
    sorter_begin(&ranking->many);
    for (size_t i = 0; i < ranking->wanted; i++) {
        const struct ranked *hit =
            ranking->few != NULL ? &ranking->few[i] : sorter_next(&ranking->many);
        order[i] = hit->position;
        if (part != NULL) {
            part->ranks[i] = (struct hit_rank){hit->value, slice_of(hit->text, hit->text_size)};
        }
        if (i < AHEAD) {
            PREFETCH(
                &ranking->search->index->records.slots[ranking->search->matches.at[hit->position]]);
        }
    }
    ranking->search->order = order;
    return true;
}

bool search_sort(struct search *search, const struct hit_order *order, uint64_t count)
{
    struct ranked few[FEW_MAX];
    const size_t wanted = least(count, search->matches.count);
    struct ranking ranking = {
        .search = search, .order = order, .wanted = wanted, .few = wanted <= FEW_MAX ? few : NULL};
    search->order = NULL;
    search->hit_count = wanted;
    const uint64_t size = least(2 * wanted, search->matches.count) * sizeof few[0];
    if (wanted == 0 || !search_reserve(search, size)) {
        return search_is_running(search);
    }
    if (order->by == BY_FIELD && order->field->type == FIELD_NUMERIC) {
        (void)search_may_use(search, order->field);
        ranking.column = search->index->fields[order->field->number].column;
    }
    sorter_init(&ranking.many, sizeof few[0], compare, &ranking, wanted);
    const uint64_t work_before = search->store->work.spent;
    rank_all(&ranking);
    profile_note_stage(search, STAGE_SORT, work_before, wanted);
    const bool is_sorted = write_order(&ranking);
    sorter_done(&ranking.many);
    extraction_done(&ranking.extraction);
    buf_done(&ranking.text);
    search_release(search, size);
    return is_sorted;
}

/* The comparisons here must give the order of execution/sort.c. */
#include "search/state/merge/merge.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/pause.h"
#include "base/sorter.h"
#include "search/state/execution/plan.h"
#include "store/encoding/reply_value.h"

#include <math.h>

enum { READ_WORK = 100, SORTED_WORK = 1000 };

struct merge_order {
    enum { OF_RANK, OF_SCORE, OF_DISTANCE } of;
    bool is_descending; /* for the text of a rank */
    bool prefers_short_keys;
};

/* Some of merge->all, in an order. */
struct selection {
    struct shard_hit **at;
    size_t count;
};

bool merge_fail_malformed(struct search *search)
{
    return search_fail(&search->error, "ERR a shard has sent a malformed result");
}

/* Decodes the hits into `all`, or only counts them if that is NULL. */
static bool read_parts(struct search *search, struct shard_hit *all, size_t *ret_count)
{
    const struct search_parts *parts = search->merge->parts;
    struct shard_hit hit = {0};
    size_t count = 0;
    for (size_t i = 0; i < parts->count; i++) {
        for (struct reader body = reader_of(parts->at[i].body); body.left > 0; count++) {
            if (!spend_each(search, count, READ_WORK)) {
                return false;
            }
            struct shard_hit *read = all == NULL ? &hit : &all[count];
            if (!part_read_hit(&body, read)) {
                return merge_fail_malformed(search);
            }
            read->shard = (uint8_t)i;
        }
    }
    *ret_count = count;
    return true;
}

static bool select_all(struct search *search, struct selection *ret_selection)
{
    struct merge *merge = search->merge;
    if (merge->all == NULL) {
        if (!read_parts(search, NULL, &merge->all_count)) {
            return false;
        }
        merge->all = search_allocate(search, merge->all_count + 1, sizeof *merge->all);
        if (merge->all == NULL || !read_parts(search, merge->all, &merge->all_count)) {
            return false;
        }
    }
    struct shard_hit **at = search_allocate(search, merge->all_count + 1, sizeof(void *));
    for (size_t i = 0; at != NULL && i < merge->all_count && spend_each(search, i, 2); i++) {
        at[i] = &merge->all[i];
    }
    *ret_selection = (struct selection){at, merge->all_count};
    return at != NULL && search_is_running(search);
}

static uint64_t value_of(const struct shard_hit *hit, const struct merge_order *order)
{
    const double number = order->of == OF_SCORE ? -hit->score : hit->distance;
    return order->of == OF_RANK ? hit->rank.value
           : isnan(number)      ? UINT64_MAX
                                : ordered_of_double(number);
}

/* Hits with the same key stay in the order of their part. */
static int compare(const void *first, const void *second, void *context)
{
    const struct shard_hit *a = *(struct shard_hit *const *)first;
    const struct shard_hit *b = *(struct shard_hit *const *)second;
    const struct merge_order *order = context;
    if (value_of(a, order) != value_of(b, order)) {
        return value_of(a, order) < value_of(b, order) ? -1 : 1;
    }
    const int of_texts = order->of == OF_RANK ? slice_compare(a->rank.text, b->rank.text) : 0;
    if (of_texts != 0) {
        return (of_texts < 0) != order->is_descending ? -1 : 1;
    }
    if (order->prefers_short_keys && a->key.size != b->key.size) {
        return a->key.size < b->key.size ? -1 : 1;
    }
    const int of_keys = slice_compare(a->key, b->key);
    return of_keys != 0 ? of_keys : a < b ? -1 : 1;
}

/* Sorts the selection, and keeps the first `count`. */
static bool keep_first(struct search *search, struct selection *selection, struct merge_order order,
                       uint64_t count)
{
    const size_t wanted = least(count, selection->count);
    const uint64_t size = selection->count * sizeof(void *);
    if (wanted > 0 && search_reserve(search, size)) {
        struct sorter sorter;
        sorter_init(&sorter, sizeof(void *), compare, &order, wanted);
        for (size_t i = 0; i < selection->count && search_spend(search, SORTED_WORK); i++) {
            sorter_add(&sorter, &selection->at[i]);
        }
        sorter_begin(&sorter);
        for (size_t i = 0; i < wanted && search_is_running(search); i++) {
            selection->at[i] = *(struct shard_hit *const *)sorter_next(&sorter);
        }
        sorter_done(&sorter);
        search_release(search, size);
    }
    selection->count = wanted;
    return search_is_running(search);
}

/* Returns the number by which the scores are divided. `nearest` are the matches of a KNN. */
static double score_divisor(const struct search *search, const struct query *query,
                            struct selection nearest)
{
    const struct search_parts *parts = search->merge->parts;
    double highest = 0;
    if (query == NULL || query->scorer != SCORER_BM25STD_NORM) {
        return 1;
    }
    for (size_t i = 0; query->nearest == NULL && i < parts->count; i++) {
        highest = fmax(highest, parts->at[i].highest_score);
    }
    for (size_t i = 0; query->nearest != NULL && i < nearest.count; i++) {
        highest = fmax(highest, nearest.at[i]->score);
        pause_point(PAUSE_COMPARE);
    }
    return highest > 0 ? highest : 1;
}

static bool use_hits(struct search *search, struct selection selection, double divisor)
{
    struct slice *keys = search_allocate(search, selection.count + 1, sizeof *keys);
    if (keys == NULL || !search_reserve(search, selection.count * sizeof(double))) {
        return false;
    }
    search->scores = memory_new(selection.count + 1, sizeof(double));
    for (size_t i = 0; i < selection.count && spend_each(search, i, READ_WORK); i++) {
        keys[i] = selection.at[i]->key;
        search->scores[i] = isnan(selection.at[i]->score) ? 0 : selection.at[i]->score / divisor;
    }
    search->merge->hits = selection.at;
    search_use_keys(search, keys, selection.count);
    return search_is_running(search);
}

bool merge_hits(struct search *search, const struct query *query, bool is_descending,
                uint64_t count)
{
    const struct search_parts *parts = search->merge->parts;
    struct selection selection;
    if (!select_all(search, &selection)) {
        return false;
    }
    if (query != NULL && query->timeout_ms != 0) {
        search_set_timeout(search, query->timeout_ms);
    }
    for (size_t i = 0; i < parts->count; i++) {
        search->total += parts->at[i].total;
    }
    if (query != NULL && query->nearest != NULL) {
        const uint64_t k = query->nearest->query.k;
        search->total = least(search->total, k);
        if (!keep_first(search, &selection, (struct merge_order){.of = OF_DISTANCE}, k)) {
            return false;
        }
    }
    const double divisor = score_divisor(search, query, selection);
    const struct merge_order order = {.of = OF_RANK, .is_descending = is_descending};
    return keep_first(search, &selection, order, count) && use_hits(search, selection, divisor);
}

/* ---- the contents of a page ---- */

/* The margin begins with 2 hits on each side, and grows fourfold. At last, all hits are chosen. */
enum { MARGIN_ROUNDS_MAX = 7 };

bool merge_has_contents(struct search *search)
{
    if (search->merge->wants_stubs && search_is_running(search)) {
        search->reply->status = KV_ERR_CONDITION;
    }
    return search_is_running(search);
}

/* Chooses the wanted hits of one part, and their neighbors. The new part replaces this one, so that
 * includes the hits that have their contents now. Leaves `choice` empty if all do. */
static void choose(const struct shard_hit hits[], size_t count, unsigned round, struct buf *choice)
{
    size_t lowest = SIZE_MAX;
    bool wants_stubs = false;
    for (size_t i = 0; i < count; i++) {
        lowest = hits[i].is_wanted ? least(lowest, i) : lowest;
        wants_stubs |= hits[i].is_wanted && hits[i].is_stub;
        pause_point(2);
    }
    if (!wants_stubs) {
        return;
    }
    if (round >= MARGIN_ROUNDS_MAX) {
        buf_put_u8(choice, CHOICE_ALL);
        return;
    }
    const size_t margin = (size_t)2 << 2 * round;
    const size_t first = minus(lowest, margin);
    buf_put_u8(choice, CHOICE_POSITIONS);
    buf_put_u32(choice, (uint32_t)first);
    const size_t bits_at = choice->size;
    for (size_t i = lowest, next = first; i < count; i++) {
        for (; hits[i].is_wanted && next <= i + margin; next++) {
            const size_t bit = next - first;
            if (bit % 8 == 0) {
                buf_put_u8(choice, 0);
            }
            choice->data[bits_at + bit / 8] |= (uint8_t)((next + margin >= i) << bit % 8);
        }
        pause_point(4);
    }
}

void merge_put_follow_up(struct search *search)
{
    const struct merge *merge = search->merge;
    if (!merge->wants_stubs || search->reply->status != KV_ERR_CONDITION) {
        return;
    }
    struct follow_up follow_up = {.count = merge->parts->count};
    struct buf choices[SHARDS_MAX] = {0};
    for (size_t shard = 0, begin = 0, end = 0; shard < follow_up.count; shard++, begin = end) {
        for (; end < merge->all_count && merge->all[end].shard == shard; end++) {
            pause_point(2);
        }
        choose(merge->all + begin, end - begin, merge->parts->follow_up_count, &choices[shard]);
        follow_up.at[shard].choice = buf_slice(&choices[shard]);
    }
    search->reply->status = 0;
    follow_up_encode(&follow_up, &search->store->page);
    for (size_t shard = 0; shard < follow_up.count; shard++) {
        buf_done(&choices[shard]);
    }
}

/* ---- FT.HYBRID ---- */

/* Sets one of the two scores of each hit in the query's window. `scores` has a pair for each hit of
 * merge->all, and `sums` a number. */
static bool rank_window(struct search *search, const struct query *query, enum hybrid_part part,
                        const struct fusion *fusion, double *scores, double *sums)
{
    const struct merge_order order = {.of = part == HYBRID_TEXT ? OF_SCORE : OF_DISTANCE,
                                      .prefers_short_keys = true};
    const uint64_t window =
        query->nearest == NULL ? fusion->window : least(fusion->window, query->nearest->query.k);
    struct selection best;
    if (query->timeout_ms != 0) {
        search_set_timeout(search, query->timeout_ms);
    }
    if (!select_all(search, &best) || !keep_first(search, &best, order, window)) {
        return false;
    }
    const double divisor = part == HYBRID_TEXT ? score_divisor(search, query, best) : 1;
    for (size_t rank = 0; rank < best.count && value_of(best.at[rank], &order) != UINT64_MAX &&
                          spend_each(search, rank, READ_WORK);
         rank++) {
        const struct shard_hit *hit = best.at[rank];
        const size_t number = (size_t)(hit - search->merge->all);
        const double score =
            part == HYBRID_TEXT ? hit->score / divisor : fusion_similarity(query, hit->distance);
        scores[HYBRID_PARTS * number + part] = score;
        sums[number] += fusion_amount(fusion, part, rank, score);
    }
    return search_is_running(search);
}

/* Keeps the hits that are in a window, in the order of their combined scores. */
static bool use_fused(struct search *search, struct selection fused, const double *scores,
                      const double *sums)
{
    struct shard_hit *all = search->merge->all;
    size_t count = 0;
    for (size_t i = 0; i < fused.count && spend_each(search, i, READ_WORK); i++) {
        const double *pair = &scores[HYBRID_PARTS * i];
        all[i].rank = (struct hit_rank){.value = ordered_of_double(-sums[i])};
        fused.at[count] = &all[i];
        count += !isnan(pair[HYBRID_TEXT]) || !isnan(pair[HYBRID_VECTOR]);
    }
    fused.count = count;
    search->total = count;
    search->part_scores = search_allocate(search, HYBRID_PARTS * count + 1, sizeof(double));
    const struct merge_order order = {.of = OF_RANK, .prefers_short_keys = true};
    if (search->part_scores == NULL || !keep_first(search, &fused, order, count) ||
        !use_hits(search, fused, 1)) {
        return false;
    }
    for (size_t hit = 0; hit < count && spend_each(search, hit, READ_WORK); hit++) {
        const size_t number = (size_t)(fused.at[hit] - all);
        search->scores[hit] = sums[number];
        memcpy(&search->part_scores[HYBRID_PARTS * hit], &scores[HYBRID_PARTS * number],
               HYBRID_PARTS * sizeof(double));
    }
    return search_is_running(search);
}

bool merge_fuse(struct search *search, const struct query *const queries[HYBRID_PARTS],
                const struct fusion *fusion)
{
    struct selection fused;
    if (!select_all(search, &fused)) {
        return false;
    }
    double *scores = search_allocate(search, HYBRID_PARTS * fused.count + 1, sizeof(double));
    double *sums = search_allocate(search, fused.count + 1, sizeof(double));
    if (scores == NULL || sums == NULL) {
        return false;
    }
    for (size_t i = 0; i < HYBRID_PARTS * fused.count && spend_each(search, i, 2); i++) {
        scores[i] = NAN;
    }
    for (enum hybrid_part part = 0; part < HYBRID_PARTS; part++) {
        if (queries[part] != NULL &&
            !rank_window(search, queries[part], part, fusion, scores, sums)) {
            return false;
        }
    }
    return use_fused(search, fused, scores, sums);
}

/* ---- FT.INFO ---- */

/*
 * FT.INFO for all shards. The reply is that of the first hit, except for the figures in the table
 * below. The shards rank their replies so that one with a problem comes first.
 */

enum combination { OF_FIRST, SUM, MEAN, MINIMUM, MAXIMUM };

static enum combination combination_of(struct slice name)
{
    static const struct {
        enum combination combination;
        const char *names;
    } table[] = {
        {SUM, "max_doc_id num_terms num_records inverted_sz_mb vector_index_sz_mb "
              "doc_table_size_mb total_index_memory_sz_mb hash_indexing_failures "
              "total_indexing_time"},
        {MEAN, "records_per_doc_avg bytes_per_record_avg"},
        {MINIMUM, "percent_indexed"},
        {MAXIMUM, "indexing cleaning number_of_uses"},
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        if (slice_is_one_of(name, table[i].names)) {
            return table[i].combination;
        }
    }
    return OF_FIRST;
}

/* Takes a value with all its children, and returns their bytes. */
static struct slice take_value(struct reader *reader, struct reply_value *ret_value)
{
    const uint8_t *begin = reader->at;
    struct reply_value child;
    struct reply_value *next = ret_value;
    for (uint64_t left = 1; left > 0 && !reader->failed; left--, next = &child) {
        reader->failed = !reply_value_next(reader, next);
        left += next->kind == VALUE_ARRAY ? (uint64_t)next->integer
                : next->kind == VALUE_MAP ? 2 * (uint64_t)next->integer
                                          : 0;
        pause_point(PAUSE_COMPARE);
    }
    return slice_of(begin, reader->failed ? 0 : (size_t)(reader->at - begin));
}

static double number_of(const struct reply_value *value)
{
    return value->kind == VALUE_INTEGER ? (double)value->integer : value->number;
}

/* Returns the number with this name in a shard's reply, or 0. */
static double find_number(struct slice reply, struct slice wanted)
{
    struct reader reader = reader_of(reply);
    struct reply_value name;
    struct reply_value value;
    (void)reply_value_next(&reader, &value);
    while (reader.left > 0 && !reader.failed) {
        (void)take_value(&reader, &name);
        if (take_value(&reader, &value).size > 0 && slice_equal(name.bytes, wanted)) {
            return number_of(&value);
        }
    }
    return 0;
}

static double combine(const struct search *search, struct slice name, enum combination combination)
{
    double result = find_number(merge_payload(search, 0), name);
    for (size_t hit = 1; hit < search->hit_count; hit++) {
        const double number = find_number(merge_payload(search, hit), name);
        result = combination == MINIMUM   ? fmin(result, number)
                 : combination == MAXIMUM ? fmax(result, number)
                                          : result + number;
    }
    return combination == MEAN ? result / (double)search->hit_count : result;
}

void merge_put_info(struct search *search)
{
    struct buf *page = &search->store->page;
    if (!merge_hits(search, NULL, false, SHARDS_MAX) ||
        (search->hit_count == 0 && !merge_fail_malformed(search))) {
        return;
    }
    struct reader first = reader_of(merge_payload(search, 0));
    struct reply_value name;
    struct reply_value value;
    (void)reply_value_next(&first, &value);
    reply_put_value(page, &value);
    while (first.left > 0 && !first.failed) {
        buf_append_slice(page, take_value(&first, &name));
        const struct slice encoded = take_value(&first, &value);
        const enum combination combination = combination_of(name.bytes);
        if (slice_is_word(name.bytes, "num_docs")) {
            reply_put_integer(page, (int64_t)search->total);
        } else if (first.failed || combination == OF_FIRST) {
            buf_append_slice(page, encoded);
        } else if (value.kind == VALUE_INTEGER) {
            reply_put_integer(page, (int64_t)combine(search, name.bytes, combination));
        } else {
            reply_put_double(page, combine(search, name.bytes, combination));
        }
    }
    if (first.failed) {
        (void)merge_fail_malformed(search);
    }
}

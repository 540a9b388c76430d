/* Distances are small integers, so they are exact, and ties are broken by key. */
#include "sim/search/queries.h"

#include "base/amounts.h"
#include "base/number.h"
#include "sim/redis/replies.h"

#include <limits.h>
#include <stdlib.h>

enum { HYBRID_WINDOW = 6 };

static const char no_index[] = "no such index";
static const char no_field[] = "Unknown field";

/* ---- requests ---- */

static bool is_on_vectors(const struct shelf_query *query)
{
    return query->form == SHELF_NEAREST || query->form == SHELF_APPROXIMATE;
}

static struct shelf_condition draw_condition(struct simulation *simulation, bool has_rank,
                                             struct buf *text, bool is_first)
{
    static const enum shelf_field fields[] = {SHELF_TAGS, SHELF_TEXT, SHELF_SIZE, SHELF_RANK};
    struct shelf_condition condition = {
        .field = fields[simulation_draw(simulation, 0, has_rank ? 3 : 2)]};
    condition.low = (int)simulation_draw(simulation, 0, SHELF_WORDS - 1);
    condition.high = (int)simulation_draw(simulation, SHELF_WORDS - 1, SHELF_NUMBER_MAX);
    condition.is_negated = simulation_chance(simulation, 30);
    condition.is_alternative = !is_first && simulation_chance(simulation, 60);
    buf_print(text, "%s%s@%s:", condition.is_alternative ? " | " : " ",
              condition.is_negated ? "-" : "", shelf_fields[condition.field]);
    if (condition.field >= SHELF_SIZE) {
        buf_print(text, "[%d %d])", condition.low, condition.high);
    } else {
        const bool is_prefix = simulation_chance(simulation, 20);
        buf_print(text, condition.field == SHELF_TAGS ? "{%.*s%s})" : "(%.*s%s))",
                  is_prefix ? 3 : 5, shelf_words[condition.low], is_prefix ? "*" : "");
    }
    return condition;
}

static void put_options(const struct shelf_query *query, struct buf *words)
{
    if (query->form == SHELF_HYBRID) { /* With this scorer, all matches of the text tie. */
        redis_put_words(words,
                        "SCORER DOCSCORE VSIM @flat $point KNN 2 K %zu COMBINE RRF 4 CONSTANT 1 "
                        "WINDOW %d LOAD 2 @__key @size LIMIT 0 %d PARAMS 2 point",
                        query->limit, HYBRID_WINDOW, SHELF_KEYS);
        shelf_put_vector(words, query->coordinate);
        return;
    }
    if (query->form == SHELF_AGGREGATED) {
        redis_put_words(words, "GROUPBY 0 REDUCE COUNT 0 AS count REDUCE SUM 1 @size AS sum");
    } else {
        redis_put_words(words, "RETURN 1 size LIMIT 0 %zu", query->limit);
    }
    if (is_on_vectors(query)) {
        redis_put_words(words, "SORTBY distance PARAMS 2 point");
        shelf_put_vector(words, query->coordinate);
    } else if (query->form == SHELF_ASCENDING || query->form == SHELF_DESCENDING) {
        redis_put_words(words, "SORTBY size %s", query->form == SHELF_ASCENDING ? "ASC" : "DESC");
    }
    redis_put_words(words, "DIALECT 2");
}

struct shelf_query shelf_query_draw(struct simulation *simulation, const struct shelf *shelf,
                                    struct buf *words)
{
    struct shelf_query query = {
        .type = (enum shelf_type)simulation_draw(simulation, 0, SHELF_TYPES - 1)};
    query.form = (enum shelf_query_form)simulation_draw(simulation, 0, SHELF_HYBRID);
    query.condition_count = simulation_draw(simulation, 0, SHELF_CONDITIONS_MAX);
    query.limit = query.form == SHELF_ALL_MATCHES ? SHELF_KEYS : simulation_draw(simulation, 1, 6);
    query.coordinate = (int)simulation_draw(simulation, 0, SHELF_NUMBER_MAX);
    struct buf text = {0};
    buf_print(&text, "%.*s%s", (int)query.condition_count, "(((",
              query.condition_count == 0 ? "*" : "");
    for (size_t i = 0; i < query.condition_count; i++) {
        query.conditions[i] = draw_condition(
            simulation, shelf->field_counts[query.type] == SHELF_FIELDS, &text, i == 0);
    }
    if (is_on_vectors(&query)) {
        buf_print(&text, "=>[KNN %zu @%s $point AS distance]", query.limit,
                  query.form == SHELF_NEAREST ? "flat" : "graph");
    }
    redis_put_words(words,
                    query.form == SHELF_HYBRID       ? "FT.HYBRID %s SEARCH"
                    : query.form == SHELF_AGGREGATED ? "FT.AGGREGATE %s"
                                                     : "FT.SEARCH %s",
                    shelf_indexes[query.type]);
    buf_put_sized(words, buf_slice(&text));
    put_options(&query, words);
    buf_done(&text);
    return query;
}

/* ---- the scan ---- */

struct matches {
    size_t keys[SHELF_KEYS]; /* in the order of the result */
    size_t count;
};

static bool is_match(const struct shelf_query *query, const struct shelf *shelf, size_t key)
{
    const struct shelf_document *document = &shelf->documents[key];
    bool matches = true;
    for (size_t i = 0; i < query->condition_count; i++) {
        const struct shelf_condition *condition = &query->conditions[i];
        const int value = document->values[condition->field];
        const bool has_value = condition->field >= SHELF_SIZE
                                   ? value >= condition->low && value <= condition->high
                                   : value > 0 && (value >> condition->low & 1) != 0;
        const bool holds = has_value != condition->is_negated;
        matches = condition->is_alternative ? matches || holds : matches && holds;
    }
    for (size_t field = 0; field < shelf->field_counts[query->type]; field++) {
        matches = matches && document->values[field] != SHELF_INVALID;
    }
    return matches && document->type == query->type &&
           !(is_on_vectors(query) && document->values[SHELF_POINT] == SHELF_ABSENT);
}

static int order_of(const struct shelf_query *query, const struct shelf *shelf, size_t key)
{
    const int *values = shelf->documents[key].values;
    return query->form == SHELF_HYBRID          ? 0
           : is_on_vectors(query)               ? abs(values[SHELF_POINT] - query->coordinate)
           : values[SHELF_SIZE] == SHELF_ABSENT ? INT_MAX
           : query->form == SHELF_DESCENDING    ? -values[SHELF_SIZE]
                                                : values[SHELF_SIZE];
}

static struct matches find_matches(const struct shelf_query *query, const struct shelf *shelf)
{
    struct matches matches = {0};
    for (size_t key = 0; key < SHELF_COVERED_KEYS; key++) {
        if (!is_match(query, shelf, key)) {
            continue;
        }
        size_t at = matches.count++;
        for (; at > 0 && order_of(query, shelf, matches.keys[at - 1]) > order_of(query, shelf, key);
             at--) {
            matches.keys[at] = matches.keys[at - 1];
        }
        matches.keys[at] = key;
    }
    return matches;
}

/* ---- replies ---- */

/* Returns a zeroed value at the end. */
static struct redis_reply take(struct reader *reply)
{
    struct redis_reply value = {0};
    size_t size = 0;
    if (redis_reply_decode(slice_of(reply->at, reply->left), &value, &size) == 0) {
        (void)reader_bytes(reply, size);
    }
    return value;
}

/* Takes a name and its value. */
static int64_t take_number(struct reader *reply)
{
    (void)take(reply);
    const struct slice text = take(reply).text;
    int64_t number;
    return number_parse(text, &number)  ? number
           : slice_is_word(text, "nan") ? SHELF_ABSENT
                                        : SHELF_INVALID;
}

static bool has_sums(const struct matches *matches, const struct shelf *shelf, struct reader reply)
{
    int sum = SHELF_ABSENT;
    for (size_t i = 0; i < matches->count; i++) {
        const int size = shelf->documents[matches->keys[i]].values[SHELF_SIZE];
        sum = size == SHELF_ABSENT ? sum : sum == SHELF_ABSENT ? size : sum + size;
    }
    if (take(&reply).number == 0) {
        return matches->count == 0;
    }
    (void)take(&reply);
    const int64_t count = take_number(&reply);
    return count == (int64_t)matches->count && take_number(&reply) == sum && reply.left == 0;
}

static bool has_hits(const struct shelf_query *query, const struct matches *matches,
                     const struct shelf *shelf, struct reader reply)
{
    const bool is_ordered = query->form != SHELF_ALL_MATCHES && query->form != SHELF_APPROXIMATE;
    const size_t total = (size_t)take(&reply).number;
    bool is_returned[SHELF_KEYS] = {0};
    size_t count = 0;
    for (; reply.left > 0; count++) {
        const struct slice key = take(&reply).text;
        const int64_t size = take(&reply).number == 0 ? SHELF_ABSENT : take_number(&reply);
        size_t at = 0;
        while (at < matches->count && !slice_is_word(key, shelf_keys[matches->keys[at]])) {
            at++;
        }
        if (at == matches->count || is_returned[at] || (is_ordered && at != count) ||
            size != shelf->documents[matches->keys[at]].values[SHELF_SIZE]) {
            return false;
        }
        is_returned[at] = true;
    }
    const size_t wanted = least(matches->count, query->limit);
    return (query->form == SHELF_APPROXIMATE ? count <= wanted : count == wanted) &&
           total == (is_on_vectors(query) ? count : matches->count);
}

/* Computes each sum as the server does, since even equal fractions may round differently. */
static struct matches fuse(const struct shelf_query *query, const struct shelf *shelf)
{
    const struct shelf_query nearest = {
        .type = query->type, .form = SHELF_NEAREST, .coordinate = query->coordinate};
    const struct matches lists[] = {find_matches(query, shelf), find_matches(&nearest, shelf)};
    const size_t counts[] = {HYBRID_WINDOW, query->limit};
    double scores[SHELF_KEYS] = {0};
    for (size_t list = 0; list < 2; list++) {
        for (size_t rank = 0; rank < least(lists[list].count, counts[list]); rank++) {
            scores[lists[list].keys[rank]] += 1 / (double)(rank + 2);
        }
    }
    struct matches fused = {0};
    for (size_t key = 0; key < SHELF_KEYS; key++) {
        size_t at = fused.count;
        for (; scores[key] > 0 && at > 0 && scores[fused.keys[at - 1]] < scores[key]; at--) {
            fused.keys[at] = fused.keys[at - 1];
        }
        fused.keys[at] = key;
        fused.count += scores[key] > 0;
    }
    return fused;
}

static bool has_fused_rows(const struct matches *fused, const struct shelf *shelf,
                           struct reader reply)
{
    (void)take(&reply);
    const int64_t total = take(&reply).number;
    (void)take(&reply);
    bool fits = take(&reply).number == total && total == (int64_t)fused->count;
    for (size_t i = 0; fits && i < fused->count; i++) {
        const bool has_size = take(&reply).number == 4;
        (void)take(&reply);
        fits = slice_is_word(take(&reply).text, shelf_keys[fused->keys[i]]) &&
               (has_size ? take_number(&reply) : SHELF_ABSENT) ==
                   shelf->documents[fused->keys[i]].values[SHELF_SIZE];
    }
    return fits;
}

static bool fits_exactly(const struct shelf_query *query, const struct shelf *shelf,
                         struct reader reply)
{
    if (query->form == SHELF_HYBRID) {
        const struct matches fused = fuse(query, shelf);
        return has_fused_rows(&fused, shelf, reply);
    }
    const struct matches matches = find_matches(query, shelf);
    return query->form == SHELF_AGGREGATED ? has_sums(&matches, shelf, reply)
                                           : has_hits(query, &matches, shelf, reply);
}

/* While a server scans the keys after FT.ALTER, a query of the old fields may still find the
 * documents that only the new field makes invalid. */
static bool fits_during_alter(const struct shelf_query *query, const struct shelf *shelf,
                              struct reader reply)
{
    unsigned invalid = 0;
    for (size_t key = 0; key < SHELF_COVERED_KEYS; key++) {
        const struct shelf_document *document = &shelf->documents[key];
        const bool counts = shelf->field_counts[query->type] == SHELF_FIELDS &&
                            document->type == query->type &&
                            document->values[SHELF_RANK] == SHELF_INVALID;
        invalid |= (unsigned)counts << key;
    }
    for (unsigned unscanned = invalid; unscanned != 0; unscanned = (unscanned - 1) & invalid) {
        struct shelf before = *shelf;
        for (size_t key = 0; key < SHELF_COVERED_KEYS; key++) {
            if ((unscanned >> key & 1) != 0) {
                before.documents[key].values[SHELF_RANK] = SHELF_ABSENT;
            }
        }
        if (fits_exactly(query, &before, reply)) {
            return true;
        }
    }
    return false;
}

bool shelf_query_fits(const struct shelf_query *query, const struct shelf *shelf,
                      struct slice reply)
{
    if (shelf->field_counts[query->type] == 0) {
        return shelf_mentions(reply, no_index);
    }
    bool names_rank = false;
    for (size_t i = 0; i < query->condition_count; i++) {
        names_rank = names_rank || query->conditions[i].field == SHELF_RANK;
        if (query->conditions[i].field >= shelf->field_counts[query->type]) {
            return shelf_mentions(reply, no_field);
        }
    }
    struct reader values = reader_of(reply);
    return take(&values).kind == '*' && (fits_exactly(query, shelf, values) ||
                                         (!names_rank && fits_during_alter(query, shelf, values)));
}

/* Distances are small integers, so they are exact, and ties are broken by key. */
#include "sim/search/queries.h"

#include "base/amounts.h"
#include "base/number.h"
#include "sim/clients/redis_replies.h"
#include "sim/search/writes.h"

#include <limits.h>
#include <stdlib.h>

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
    if (query->form == SHELF_AGGREGATED) {
        shelf_put_words(words, "GROUPBY 0 REDUCE COUNT 0 AS count REDUCE SUM 1 @size AS sum");
    } else {
        shelf_put_words(words, "RETURN 1 size LIMIT 0 %zu", query->limit);
    }
    if (is_on_vectors(query)) {
        shelf_put_words(words, "SORTBY distance PARAMS 2 point");
        shelf_put_vector(words, query->coordinate);
    } else if (query->form == SHELF_ASCENDING || query->form == SHELF_DESCENDING) {
        shelf_put_words(words, "SORTBY size %s", query->form == SHELF_ASCENDING ? "ASC" : "DESC");
    }
    shelf_put_words(words, "DIALECT 2");
}

struct shelf_query shelf_query_draw(struct simulation *simulation, const struct shelf *shelf,
                                    struct buf *words)
{
    struct shelf_query query = {
        .type = (enum shelf_type)simulation_draw(simulation, 0, SHELF_TYPES - 1)};
    query.form = (enum shelf_query_form)simulation_draw(simulation, 0, SHELF_AGGREGATED);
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
    shelf_put_words(words, "FT.%s %s", query.form == SHELF_AGGREGATED ? "AGGREGATE" : "SEARCH",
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
    return is_on_vectors(query)                 ? abs(values[SHELF_POINT] - query->coordinate)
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

bool shelf_query_fits(const struct shelf_query *query, const struct shelf *shelf,
                      struct slice reply)
{
    if (shelf->field_counts[query->type] == 0) {
        return shelf_mentions(reply, no_index);
    }
    for (size_t i = 0; i < query->condition_count; i++) {
        if (query->conditions[i].field >= shelf->field_counts[query->type]) {
            return shelf_mentions(reply, no_field);
        }
    }
    const struct matches matches = find_matches(query, shelf);
    struct reader values = reader_of(reply);
    return take(&values).kind == '*' &&
           (query->form == SHELF_AGGREGATED ? has_sums(&matches, shelf, values)
                                            : has_hits(query, &matches, shelf, values));
}

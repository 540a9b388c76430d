/* Reducers skip rows that lack the property, and numeric reducers also skip other text. */
#include "search/state/aggregate/reducers.h"

#include "base/hash.h"
#include "base/pause.h"
#include "base/sorter.h"
#include "search/state/merge/merge.h"

#include <math.h>

enum { SAMPLE_SIZE_MAX = 1000, WORK_VALUE = 40 };

enum reducer_input {
    TAKES_ROWS,     /* including those that lack the property */
    TAKES_VALUES,   /* A list is one value. */
    TAKES_ELEMENTS, /* of a list, or else the value */
    TAKES_NUMBERS,  /* the same, if they are numeric */
};

struct reducer_function {
    const char *name;
    enum reducer_input input;
    bool (*parse)(struct reducer *reducer, struct reader *arguments); /* NULL: no arguments */
    bool (*add)(struct reducer *reducer, struct reduction *reduction, const struct datum *value);
    struct datum (*result)(struct reducer *reducer, const struct reduction *reduction);
};

/* ---- arguments ---- */

static struct search_error *error_of(const struct reducer *reducer)
{
    return &reducer->aggregation->search->error;
}

static bool take_column(const struct reducer *reducer, struct reader *arguments, size_t *ret_column)
{
    if (arguments->left == 0) {
        return search_fail(error_of(reducer), "Missing arguments for %s", reducer->function->name);
    }
    return column_use(reducer->aggregation, column_name_of(reader_sized(arguments)),
                      LOADS_ANY_FIELD, ret_column);
}

static bool parse_property(struct reducer *reducer, struct reader *arguments)
{
    return take_column(reducer, arguments, &reducer->column);
}

static bool parse_quantile(struct reducer *reducer, struct reader *arguments)
{
    if (!parse_property(reducer, arguments)) {
        return false;
    }
    if (!number_parse_double(reader_sized(arguments), &reducer->parameter) ||
        reducer->parameter < 0 || reducer->parameter > 1) {
        return search_fail(error_of(reducer), "Percentage must be between 0.0 and 1.0");
    }
    if (arguments->left > 0) { /* An exact result has no use for the resolution. */
        (void)option_take_integer("QUANTILE", 1, SAMPLE_SIZE_MAX, arguments, error_of(reducer));
    }
    return !search_has_failed(error_of(reducer));
}

static bool parse_sample(struct reducer *reducer, struct reader *arguments)
{
    if (!parse_property(reducer, arguments)) {
        return false;
    }
    prng_init(&reducer->random, 0); /* All servers choose the same sample. */
    reducer->parameter = (double)option_take_integer("RANDOM_SAMPLE", 0, SAMPLE_SIZE_MAX, arguments,
                                                     error_of(reducer));
    return !search_has_failed(error_of(reducer));
}

static bool parse_first(struct reducer *reducer, struct reader *arguments)
{
    if (!parse_property(reducer, arguments)) {
        return false;
    }
    reducer->by.is_set = reader_take_word(arguments, "by");
    if (!reducer->by.is_set) {
        return true;
    }
    const bool exists = take_column(reducer, arguments, &reducer->by.column);
    reducer->by.is_descending =
        !reader_take_word(arguments, "asc") && reader_take_word(arguments, "desc");
    return exists;
}

/* ---- numbers ---- */

/* Whether it is an integer that is far from overflowing an __int128 or a reduction's rest. */
static bool is_summable(double number)
{
    return fabs(number) < 0x1p110 && number == floor(number);
}

/* A sum of integers stays exact, even while it exceeds 64 bits. */
static void add_parts(struct reduction *reduction, double nearest, int64_t rest)
{
    const double sum = reduction->number + nearest;
    if ((rest == 0 && reduction->rest == 0 && !double_is_large(sum)) ||
        !is_summable(reduction->number) || !is_summable(nearest)) {
        reduction->number = sum + ((double)reduction->rest + (double)rest);
        reduction->rest = 0;
        return;
    }
    const __int128 total = (__int128)reduction->number + reduction->rest + (__int128)nearest + rest;
    reduction->number = (double)total;
    reduction->rest = (int64_t)(total - (__int128)reduction->number);
}

static bool add_to_sum(struct reducer *, struct reduction *reduction, const struct datum *value)
{
    reduction->count++;
    add_parts(reduction, value->number, value->rest);
    return true;
}

static struct exact_number exact_of_reduction(const struct reduction *reduction)
{
    return reduction->rest == 0 ? exact_of_double(reduction->number)
                                : exact_of_integer((__int128)reduction->number + reduction->rest);
}

static struct datum count_of(struct reducer *, const struct reduction *reduction)
{
    return datum_number((double)reduction->count);
}

static struct datum sum_of(struct reducer *, const struct reduction *reduction)
{
    return reduction->count == 0 ? datum_number((double)NAN)
                                 : datum_exact(exact_of_reduction(reduction));
}

static struct datum average_of(struct reducer *reducer, const struct reduction *reduction)
{
    if (double_is_large(reduction->number) && is_summable(reduction->number)) {
        const __int128 sum = (__int128)reduction->number + reduction->rest;
        if (sum % reduction->count == 0) {
            return datum_exact(exact_of_integer(sum / reduction->count));
        }
    }
    return datum_number(sum_of(reducer, reduction).number / (double)reduction->count);
}

static bool add_to_minimum(struct reducer *, struct reduction *reduction, const struct datum *value)
{
    if (reduction->count++ == 0 || isnan(reduction->number) || value->number < reduction->number ||
        (value->number == reduction->number && value->rest < reduction->rest)) {
        reduction->number = value->number;
        reduction->rest = value->rest;
    }
    return true;
}

static struct datum minimum_of(struct reducer *, const struct reduction *reduction)
{
    return reduction->count == 0 ? datum_number((double)INFINITY)
                                 : datum_exact(exact_of_reduction(reduction));
}

static bool add_to_maximum(struct reducer *reducer, struct reduction *reduction,
                           const struct datum *value)
{
    const struct datum negated = datum_exact(exact_negated(exact_of_datum(value)));
    return add_to_minimum(reducer, reduction, &negated);
}

static struct datum maximum_of(struct reducer *reducer, const struct reduction *reduction)
{
    const struct datum negated = minimum_of(reducer, reduction);
    return datum_exact(exact_negated(exact_of_datum(&negated)));
}

/* Welford's algorithm. `number` is the mean. */
static bool add_to_deviation(struct reducer *, struct reduction *reduction,
                             const struct datum *value)
{
    const double deviation = value->number - reduction->number;
    reduction->number += deviation / (double)++reduction->count;
    reduction->squares += deviation * (value->number - reduction->number);
    return true;
}

static struct datum deviation_of(struct reducer *, const struct reduction *reduction)
{
    return datum_number(
        reduction->count < 2 ? 0 : sqrt(reduction->squares / (double)(reduction->count - 1)));
}

static bool add_to_quantile(struct reducer *reducer, struct reduction *reduction,
                            const struct datum *value)
{
    if (isnan(value->number)) {
        return true;
    }
    reduction->count++;
    return aggregation_append(reducer->aggregation, &reduction->kept, value);
}

static int compare_numbers(const void *a, const void *b, void *)
{
    return exact_compare(*(const struct exact_number *)a, *(const struct exact_number *)b);
}

/* Returns the value of the nearest rank, without interpolation. */
static struct datum quantile_of(struct reducer *reducer, const struct reduction *reduction)
{
    struct aggregation *aggregation = reducer->aggregation;
    const uint64_t size = reduction->count * sizeof(struct exact_number);
    struct datum quantile = datum_number((double)NAN);
    if (!search_spend(aggregation->search, reduction->count * 2 * PAUSE_SORT) ||
        !aggregation_reserve(aggregation, size)) {
        return quantile;
    }
    const size_t rank = (size_t)fmax(1, ceil(reducer->parameter * (double)reduction->count));
    struct sorter sorter;
    sorter_init(&sorter, sizeof(struct exact_number), compare_numbers, NULL, rank);
    for (struct reader kept = reader_of(buf_slice(&reduction->kept)); kept.left > 0;) {
        const struct datum value = datum_decode(&kept);
        const struct exact_number number = exact_of_datum(&value);
        sorter_add(&sorter, &number);
    }
    sorter_begin(&sorter);
    for (const struct exact_number *next; (next = sorter_next(&sorter)) != NULL;) {
        quantile = datum_exact(*next);
    }
    sorter_done(&sorter);
    aggregation_release(aggregation, size);
    return quantile;
}

/* ---- distinct values ---- */

struct distinct_value {
    struct hash_node node;
    const struct reduction *reduction;
    size_t offset; /* in its `kept` */
};

static bool add_distinct(struct reducer *reducer, struct reduction *reduction,
                         const struct datum *value)
{
    struct buf *kept = &reduction->kept;
    const size_t offset = kept->size;
    if (!datum_check_digits(value, error_of(reducer)) ||
        !aggregation_append(reducer->aggregation, kept, value)) {
        return false;
    }
    const size_t size = kept->size - offset;
    const uint64_t hash = hash_bytes_seeded(kept->data + offset, size, (uintptr_t)reduction);
    for (struct hash_node *node = hash_table_find(&reducer->distinct, hash); node != NULL;
         node = hash_node_next(node)) {
        const struct distinct_value *known = CONTAINER_OF(node, struct distinct_value, node);
        /* No encoding is a prefix of another. */
        if (known->reduction == reduction &&
            memcmp(kept->data + known->offset, kept->data + offset, size) == 0) {
            kept->size = offset;
            return true;
        }
    }
    struct distinct_value *added = aggregation_allocate(reducer->aggregation, sizeof *added);
    if (added == NULL || !aggregation_reserve(reducer->aggregation, BUCKET_MEMORY)) {
        return false;
    }
    *added = (struct distinct_value){.reduction = reduction, .offset = offset};
    hash_table_insert(&reducer->distinct, &added->node, hash);
    reduction->count++;
    return true;
}

static struct datum list_of(struct reducer *, const struct reduction *reduction)
{
    return datum_list(buf_slice(&reduction->kept));
}

/* ---- FIRST_VALUE: `kept` has the sort key and the value ---- */

/* Without BY or an earlier order, Redis takes the document that was written first. */
static struct datum order_of_row(const struct reducer *reducer)
{
    struct aggregation *aggregation = reducer->aggregation;
    if (reducer->by.is_set) {
        return aggregation->row[reducer->by.column];
    }
    if (aggregation->is_unordered && aggregation_open_hit(aggregation)) {
        return datum_number((double)aggregation->search->source.item.facts.modify);
    }
    return datum_null();
}

static bool add_to_first(struct reducer *reducer, struct reduction *reduction,
                         const struct datum *value)
{
    const struct datum key = order_of_row(reducer);
    if (!datum_check_digits(&key, error_of(reducer))) {
        return false;
    }
    if (reduction->count++ > 0) {
        struct reader kept = reader_of(buf_slice(&reduction->kept));
        const struct datum best = datum_decode(&kept);
        const int order =
            reducer->by.is_descending ? datum_compare(&best, &key) : datum_compare(&key, &best);
        if (!datum_has_value(&key) || (datum_has_value(&best) && order >= 0)) {
            return search_spend(reducer->aggregation->search, key.bytes.size);
        }
    }
    buf_clear(&reduction->kept);
    return aggregation_append(reducer->aggregation, &reduction->kept, &key) &&
           aggregation_append(reducer->aggregation, &reduction->kept, value);
}

static struct datum first_of(struct reducer *, const struct reduction *reduction)
{
    struct reader kept = reader_of(buf_slice(&reduction->kept));
    (void)datum_decode(&kept);
    const struct datum value = datum_decode(&kept);
    return value.kind == DATUM_ABSENT ? datum_null() : value;
}

/* ---- RANDOM_SAMPLE: `kept` is a reservoir, with a buffer for each value ---- */

static struct buf *slots_of(const struct reduction *reduction)
{
    return (struct buf *)(void *)reduction->kept.data;
}

static size_t slot_count(const struct reduction *reduction)
{
    return reduction->kept.size / sizeof(struct buf);
}

static bool add_to_sample(struct reducer *reducer, struct reduction *reduction,
                          const struct datum *value)
{
    uint64_t slot = reduction->count++;
    if (slot >= (uint64_t)reducer->parameter) {
        slot = prng_between(&reducer->random, 0, slot);
    } else if (aggregation_extend(reducer->aggregation, &reduction->kept, sizeof(struct buf)) !=
               NULL) {
        slots_of(reduction)[slot] = (struct buf){0};
    } else {
        return false;
    }
    if (slot >= slot_count(reduction)) {
        return true;
    }
    buf_clear(&slots_of(reduction)[slot]);
    return aggregation_append(reducer->aggregation, &slots_of(reduction)[slot], value);
}

static struct datum sample_of(struct reducer *reducer, const struct reduction *reduction)
{
    buf_clear(&reducer->scratch);
    for (size_t i = 0; i < slot_count(reduction); i++) {
        struct reader slot = reader_of(buf_slice(&slots_of(reduction)[i]));
        const struct datum value = datum_decode(&slot);
        if (!aggregation_append(reducer->aggregation, &reducer->scratch, &value)) {
            break;
        }
    }
    return datum_list(buf_slice(&reducer->scratch));
}

/* ---- all reducers ---- */

static const struct reducer_function functions[] = {
    {"avg", TAKES_NUMBERS, parse_property, add_to_sum, average_of},
    {"count", TAKES_ROWS, NULL, add_to_sum, count_of},
    {"count_distinct", TAKES_VALUES, parse_property, add_distinct, count_of},
    {"count_distinctish", TAKES_VALUES, parse_property, add_distinct, count_of},
    {"first_value", TAKES_ROWS, parse_first, add_to_first, first_of},
    {"max", TAKES_NUMBERS, parse_property, add_to_maximum, maximum_of},
    {"min", TAKES_NUMBERS, parse_property, add_to_minimum, minimum_of},
    {"quantile", TAKES_NUMBERS, parse_quantile, add_to_quantile, quantile_of},
    {"random_sample", TAKES_ELEMENTS, parse_sample, add_to_sample, sample_of},
    {"stddev", TAKES_NUMBERS, parse_property, add_to_deviation, deviation_of},
    {"sum", TAKES_NUMBERS, parse_property, add_to_sum, sum_of},
    {"tolist", TAKES_ELEMENTS, parse_property, add_distinct, list_of},
};

/* Client libraries know the name that Redis gives to a result without AS. */
static bool generate_name(struct reducer *reducer, struct reader arguments)
{
    const struct slice prefix = slice_of_string("__generated_alias");
    const struct slice function = slice_of_string(reducer->function->name);
    uint8_t *name =
        aggregation_allocate(reducer->aggregation, prefix.size + function.size + arguments.left);
    if (name == NULL) {
        return false;
    }
    uint8_t *end = datum_copy_bytes(datum_copy_bytes(name, prefix), function);
    while (arguments.left > 0) {
        end = datum_copy_bytes(end, column_name_of(reader_sized(&arguments)));
        end = datum_copy_bytes(end, slice_of_string(arguments.left > 0 ? "," : ""));
    }
    for (uint8_t *at = name; at < end; at++) {
        *at = *at >= 'A' && *at <= 'Z' ? *at | ('a' - 'A') : *at;
    }
    reducer->name = slice_of(name, (size_t)(end - name));
    return true;
}

bool reducer_init(struct reducer *reducer, struct aggregation *aggregation,
                  const struct planned_step *planned)
{
    reducer->aggregation = aggregation;
    reducer->name = planned->alias;
    for (size_t i = 0; i < sizeof functions / sizeof functions[0]; i++) {
        if (slice_is_word(planned->text, functions[i].name)) {
            reducer->function = &functions[i];
        }
    }
    if (reducer->function == NULL) {
        return search_fail(error_of(reducer), "No such reducer: %.*s", SLICE_ARGS(planned->text));
    }
    struct reader arguments = planned->list;
    if (reducer->function->parse != NULL && !reducer->function->parse(reducer, &arguments)) {
        return false;
    }
    if (arguments.left > 0) {
        return search_fail(error_of(reducer), "Too many arguments for %.*s",
                           SLICE_ARGS(planned->text));
    }
    return reducer->name.size > 0 || generate_name(reducer, planned->list);
}

void reducer_done(struct reducer *reducer)
{
    hash_table_done(&reducer->distinct);
    buf_done(&reducer->scratch);
}

static bool add_value(struct reducer *reducer, struct reduction *reduction, struct datum value)
{
    const enum reducer_input input = reducer->function->input;
    if (!search_spend(reducer->aggregation->search, WORK_VALUE + value.bytes.size)) {
        return false;
    }
    if (input == TAKES_NUMBERS) {
        value = !datum_make_number(&value)   ? datum_null()
                : value.rest == REST_UNKNOWN ? datum_number(value.number)
                                             : datum_exact(exact_of_datum(&value));
    }
    return (input != TAKES_ROWS && !datum_has_value(&value)) ||
           reducer->function->add(reducer, reduction, &value);
}

bool reducer_add(struct reducer *reducer, struct reduction *reduction)
{
    const struct datum value = reducer->function->parse == NULL
                                   ? datum_null()
                                   : reducer->aggregation->row[reducer->column];
    if (value.kind != DATUM_LIST || reducer->function->input < TAKES_ELEMENTS) {
        return add_value(reducer, reduction, value);
    }
    for (struct reader elements = reader_of(value.bytes); elements.left > 0;) {
        if (!add_value(reducer, reduction, datum_decode(&elements))) {
            return false;
        }
    }
    return true;
}

struct datum reducer_result(struct reducer *reducer, const struct reduction *reduction)
{
    return reducer->function->result(reducer, reduction);
}

void reduction_done(const struct reducer *reducer, struct reduction *reduction)
{
    const size_t count = reducer->function->add == add_to_sample ? slot_count(reduction) : 0;
    pause_point((1 + count) * PAUSE_COMPARE);
    for (size_t i = 0; i < count; i++) {
        buf_done(&slots_of(reduction)[i]);
    }
    buf_done(&reduction->kept);
}

/* ---- shards: a reduction travels as its count, its number, and a string with its distinct values
 * or else with any rest, as an i64 ---- */

bool reducer_can_combine(const struct reducer *reducer)
{
    const struct reducer_function *function = reducer->function;
    return function->add == add_to_sum || function->add == add_to_minimum ||
           function->add == add_to_maximum || function->result == count_of;
}

bool reduction_send(const struct reducer *reducer, const struct reduction *reduction)
{
    struct search *search = reducer->aggregation->search;
    const struct datum count = datum_number((double)reduction->count);
    const struct datum number = datum_number(reduction->number);
    uint8_t rest[sizeof reduction->rest];
    put_u64(rest, (uint64_t)reduction->rest);
    const struct datum kept = datum_string(reduction->rest != 0 ? slice_of(rest, sizeof rest)
                                                                : buf_slice(&reduction->kept));
    return part_append_datum(search, &count) && part_append_datum(search, &number) &&
           part_append_datum(search, &kept);
}

bool reduction_combine(struct reducer *reducer, struct reduction *reduction, struct reader *payload)
{
    struct search *search = reducer->aggregation->search;
    struct datum count;
    struct datum number;
    struct datum kept;
    if (!merge_take_datum(search, payload, &count) || !merge_take_datum(search, payload, &number) ||
        !merge_take_datum(search, payload, &kept)) {
        return false;
    }
    if (!(count.number >= 0 && count.number <= UINT32_MAX * 0x1p16)) {
        return merge_fail_malformed(search);
    }
    if (reducer->function->add == add_distinct) {
        struct datum value;
        for (struct reader values = reader_of(kept.bytes); values.left > 0;) {
            if (!merge_take_datum(search, &values, &value) ||
                !add_value(reducer, reduction, value)) {
                return false;
            }
        }
    } else if (count.number > 0) {
        const int64_t rest = kept.bytes.size == sizeof rest ? (int64_t)get_u64(kept.bytes.data) : 0;
        const bool is_sum = reducer->function->add == add_to_sum;
        if (rest != 0 && (!is_summable(number.number) || (!is_sum && rest != (int16_t)rest))) {
            return merge_fail_malformed(search);
        }
        if (is_sum) {
            add_parts(reduction, number.number, rest);
        } else { /* The number of a maximum is already negated. */
            number.rest = (int32_t)rest;
            (void)add_to_minimum(reducer, reduction, &number);
        }
        reduction->count += (uint64_t)count.number - !is_sum;
    }
    return search_spend(search, WORK_VALUE);
}

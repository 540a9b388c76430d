/* The defaults are those of Redis 8.4. Clients put YIELD_SCORE_AS into a counted list or after it.
 */
#include "search/state/aggregate/hybrid_request.h"

#include "base/amounts.h"
#include "base/number.h"

#include <math.h>

enum { DEFAULT_K = 10, DEFAULT_WINDOW = 20, DEFAULT_CONSTANT = 60, OPTIONS_MAX = 16 };

struct hybrid_parser {
    struct hybrid_request *request;
    struct reader *arguments;
    struct search_error *error;
};

static bool take(const struct hybrid_parser *parser, struct reader *from, const char *word)
{
    return !search_has_failed(parser->error) && reader_take_word(from, word);
}

static double take_number(const struct hybrid_parser *parser, struct reader *from, const char *name)
{
    double number = 0;
    if (!number_parse_double(option_take_value(name, from, parser->error), &number) ||
        !isfinite(number) || number < 0) {
        search_error_set(parser->error, "Bad arguments for %s: Expected a number of at least 0",
                         name);
    }
    return number;
}

static bool take_name(const struct hybrid_parser *parser, struct reader *from, struct slice *name)
{
    if (!take(parser, from, "yield_score_as")) {
        return false;
    }
    *name = option_take_value("YIELD_SCORE_AS", from, parser->error);
    return true;
}

static bool sees_count(struct reader arguments)
{
    uint64_t count;
    return number_parse_digits(reader_sized(&arguments), &count);
}

/* Returns an empty list if no count follows. */
static struct reader take_list(const struct hybrid_parser *parser, const char *name)
{
    const struct reader list = sees_count(*parser->arguments)
                                   ? option_take_list(name, parser->arguments, parser->error)
                                   : (struct reader){0};
    if (reader_count_sized(list) > OPTIONS_MAX) {
        search_error_set(parser->error, "Bad arguments for %s: Expected at most %d", name,
                         OPTIONS_MAX);
    }
    return list;
}

static void reject_next(const struct hybrid_parser *parser, struct reader list, const char *clause)
{
    const struct slice word = reader_sized(&list);
    if (!search_has_failed(parser->error)) {
        search_error_set(parser->error, "Unknown argument `%.*s` in %s", SLICE_ARGS(word), clause);
    }
}

/* ---- SEARCH ---- */

static void parse_search(const struct hybrid_parser *parser)
{
    struct hybrid_request *request = parser->request;
    struct reader *arguments = parser->arguments;
    (void)take(parser, arguments, "2"); /* the number of queries */
    if (!take(parser, arguments, "search")) {
        search_error_set(parser->error, "SEARCH keyword is required");
        return;
    }
    request->texts[HYBRID_TEXT] = option_take_value("SEARCH", arguments, parser->error);
    for (size_t i = 0; i < OPTIONS_MAX; i++) {
        if (take(parser, arguments, "scorer")) {
            (void)query_options_take(&request->text_options, slice_of_string("scorer"), arguments,
                                     parser->error);
        } else if (!take_name(parser, arguments, &request->part_names[HYBRID_TEXT])) {
            return;
        }
    }
}

/* ---- VSIM ---- */

static void pass_option(const struct hybrid_parser *parser, const char *name, struct slice value)
{
    buf_put_sized(&parser->request->vector_options, slice_of_string(name));
    buf_put_sized(&parser->request->vector_options, value);
}

static bool take_vector_option(const struct hybrid_parser *parser, struct reader *from,
                               const char *name)
{
    if (!take(parser, from, name)) {
        return false;
    }
    pass_option(parser, name, option_take_value(name, from, parser->error));
    return true;
}

static void parse_method(const struct hybrid_parser *parser, bool is_range)
{
    struct hybrid_request *request = parser->request;
    const char *clause = is_range ? "RANGE" : "KNN";
    bool has_bound = false;
    request->vector.is_range = is_range;
    for (struct reader list = take_list(parser, clause);
         list.left > 0 && !search_has_failed(parser->error);) {
        if (is_range && take(parser, &list, "radius")) {
            request->vector.radius = take_number(parser, &list, "RADIUS");
            has_bound = true;
        } else if (!is_range && take(parser, &list, "k")) {
            request->vector.k =
                (uint64_t)option_take_integer("K", 1, INT64_MAX, &list, parser->error);
            has_bound = true;
        } else if (!take_vector_option(parser, &list, is_range ? "epsilon" : "ef_runtime") &&
                   !take_vector_option(parser, &list, "shard_k_ratio") &&
                   !take_name(parser, &list, &request->part_names[HYBRID_VECTOR])) {
            reject_next(parser, list, clause);
        }
    }
    if (!has_bound && !search_has_failed(parser->error)) {
        search_error_set(parser->error, "Missing required argument %s", is_range ? "RADIUS" : "K");
    }
}

/* Redis 8.4 has only the query after FILTER. Later versions count it with its options. */
static void parse_filter(const struct hybrid_parser *parser)
{
    const bool is_counted = sees_count(*parser->arguments);
    struct reader list = take_list(parser, "FILTER");
    struct reader *from = is_counted ? &list : parser->arguments;
    parser->request->texts[HYBRID_VECTOR] = option_take_value("FILTER", from, parser->error);
    if (take(parser, from, "policy")) {
        const struct slice policy = option_take_value("POLICY", from, parser->error);
        pass_option(parser, "hybrid_policy",
                    slice_is_word(policy, "adhoc") ? slice_of_string("adhoc_bf") : policy);
    }
    (void)take_vector_option(parser, from, "batch_size");
    if (list.left > 0) {
        reject_next(parser, list, "FILTER");
    }
}

static void parse_vector(const struct hybrid_parser *parser)
{
    struct hybrid_request *request = parser->request;
    struct reader *arguments = parser->arguments;
    if (arguments->left == 0 && !search_has_failed(parser->error)) {
        search_error_set(parser->error, "VSIM argument is required");
    } else if (!take(parser, arguments, "vsim")) {
        reject_next(parser, *arguments, "SEARCH");
    }
    if (search_has_failed(parser->error)) {
        return;
    }
    const struct slice field = option_take_value("VSIM", arguments, parser->error);
    request->vector.value = option_take_value("VSIM", arguments, parser->error);
    if (!slice_has_prefix(field, slice_of_string("@"))) {
        search_error_set(parser->error, "Missing @ prefix for vector field name");
        return;
    }
    request->vector.field = slice_after(field, 1);
    const bool is_range = take(parser, arguments, "range");
    if (is_range || take(parser, arguments, "knn")) {
        parse_method(parser, is_range);
    }
    (void)take_name(parser, arguments, &request->part_names[HYBRID_VECTOR]);
    if (take(parser, arguments, "filter")) {
        parse_filter(parser);
    }
    (void)take_name(parser, arguments, &request->part_names[HYBRID_VECTOR]);
}

/* ---- COMBINE ---- */

static void parse_combine(const struct hybrid_parser *parser)
{
    struct hybrid_request *request = parser->request;
    struct fusion *fusion = &request->fusion;
    const bool is_linear = take(parser, parser->arguments, "linear");
    if (!is_linear && !take(parser, parser->arguments, "rrf")) {
        search_error_set(parser->error, "COMBINE must be followed by RRF or LINEAR");
        return;
    }
    const char *clause = is_linear ? "LINEAR" : "RRF";
    fusion->method = is_linear ? FUSION_LINEAR : FUSION_RANKS;
    for (struct reader list = take_list(parser, clause);
         list.left > 0 && !search_has_failed(parser->error);) {
        if (take(parser, &list, "window")) {
            fusion->window =
                (uint64_t)option_take_integer("WINDOW", 1, INT64_MAX, &list, parser->error);
        } else if (!is_linear && take(parser, &list, "constant")) {
            fusion->constant = take_number(parser, &list, "CONSTANT");
        } else if (is_linear && take(parser, &list, "alpha")) {
            fusion->weights[HYBRID_TEXT] = take_number(parser, &list, "ALPHA");
        } else if (is_linear && take(parser, &list, "beta")) {
            fusion->weights[HYBRID_VECTOR] = take_number(parser, &list, "BETA");
        } else if (!take_name(parser, &list, &request->score_name)) {
            reject_next(parser, list, clause);
        }
    }
    (void)take_name(parser, parser->arguments, &request->score_name);
}

bool hybrid_request_parse(struct hybrid_request *request, struct reader *arguments,
                          struct search_error *error)
{
    const struct hybrid_parser parser = {request, arguments, error};
    *request = (struct hybrid_request){
        .texts[HYBRID_VECTOR] = slice_of_string("*"),
        .vector.k = DEFAULT_K,
        .fusion = {.constant = DEFAULT_CONSTANT, .weights = {0.3, 0.7}, .window = DEFAULT_WINDOW},
    };
    parse_search(&parser);
    parse_vector(&parser);
    if (take(&parser, arguments, "combine")) {
        parse_combine(&parser);
    }
    request->vector.k = least(request->vector.k, request->fusion.window);
    request->vector.options = reader_of(buf_slice(&request->vector_options));
    return !search_has_failed(error);
}

/* Parses numeric ranges and circles, both in the query and in the options of FT.SEARCH. */
#include "base/number.h"
#include "search/state/query/parser.h"
#include "types/sorted_set/geo/points.h"

#include <math.h>

static double to_number(struct query_parser *parser, struct slice text)
{
    int64_t integer;
    if (number_parse(text, &integer)) {
        return (double)integer;
    }
    double number = 0;
    if (!number_parse_double(text, &number)) {
        parser_fail(parser, "Syntax error: expected a number, but got `%.*s`", SLICE_ARGS(text));
    }
    return number;
}

static struct exact_number to_exact(struct query_parser *parser, struct slice text)
{
    return exact_of_text(text, to_number(parser, text));
}

static struct range_bound to_bound(struct query_parser *parser, struct slice text)
{
    if (text.size > 0 && text.data[0] == '(') {
        return (struct range_bound){to_exact(parser, slice_after(text, 1)), true};
    }
    return (struct range_bound){to_exact(parser, text), false};
}

static struct exact_number parse_exact(struct query_parser *parser)
{
    const bool is_negated = parser_accept(parser, '-');
    const struct exact_number number = to_exact(parser, parser_take_value(parser));
    return is_negated ? exact_negated(number) : number;
}

double query_parse_number(struct query_parser *parser)
{
    return parse_exact(parser).nearest;
}

static struct range_bound parse_bound(struct query_parser *parser)
{
    const bool is_excluded = parser_accept(parser, '(');
    const bool is_negated = parser_accept(parser, '-');
    const struct range_bound bound = to_bound(parser, parser_take_value(parser));
    return (struct range_bound){is_negated ? exact_negated(bound.number) : bound.number,
                                is_excluded || bound.is_excluded};
}

static struct clause *new_range(struct query_parser *parser, const struct lexeme *name,
                                struct range_bound low, struct range_bound high)
{
    struct clause *clause =
        clause_on_field(parser, CLAUSE_RANGE, parser_find_indexed(parser, name, FIELD_NUMERIC));
    const int order = exact_order_is_unknown(low.number, high.number)
                          ? -1
                          : exact_compare(low.number, high.number);
    if (order > 0) {
        parser_fail(parser, "Invalid numeric range (min > max): @%.*s:[%g %g]",
                    SLICE_ARGS(name->text), low.number.nearest, high.number.nearest);
    }
    clause->range.low = low;
    clause->range.high = high;
    if (order > 0 || (order == 0 && (low.is_excluded || high.is_excluded))) {
        clause->kind = CLAUSE_NOTHING;
    }
    return clause;
}

static struct clause *new_circle(struct query_parser *parser, const struct lexeme *name,
                                 struct geo_position center, double radius, struct slice unit)
{
    const double metres = geo_unit_metres(unit);
    struct clause *clause =
        clause_on_field(parser, CLAUSE_CIRCLE, parser_find_indexed(parser, name, FIELD_GEO));
    if (fabs(center.longitude) > 180 || fabs(center.latitude) > 90) {
        parser_fail(parser, "Invalid GeoFilter lat/lon");
    }
    if (radius <= 0) {
        parser_fail(parser, "Invalid GeoFilter radius");
    }
    if (metres == 0) {
        parser_fail(parser, "Invalid GeoFilter unit; use m, km, mi or ft");
    }
    clause->circle.center = center;
    clause->circle.radius_m = radius * metres;
    return clause;
}

struct clause *query_parse_comparison(struct query_parser *parser, const struct lexeme *name)
{
    const struct slice comparison = parser_take_term(parser);
    const uint8_t sign = comparison.data[0];
    const struct range_bound bound = {parse_exact(parser), comparison.size == 1};
    const struct range_bound lowest = {.number.nearest = -INFINITY};
    const struct range_bound highest = {.number.nearest = INFINITY};
    const struct range_bound low = sign == '<' ? lowest : bound;
    const struct range_bound high = sign == '>' ? highest : bound;
    struct clause *range = new_range(parser, name, low, high);
    return sign == '!' ? clause_around(parser, CLAUSE_NOT, range) : range;
}

struct clause *query_parse_brackets(struct query_parser *parser, const struct lexeme *name)
{
    if (parser_accept_word(parser, "vector_range")) {
        return query_parse_vector_range(parser, name);
    }
    const struct slice word = parser->lexer.token.text;
    if (parser_sees(parser, LEXEME_WORD) && word.data[0] > '9' &&
        slice_is_one_of(word, "within contains intersects disjoint")) {
        parser_fail(parser, "GEOSHAPE queries are not supported; use a GEO field and a radius");
    }
    const struct range_bound first = parse_bound(parser);
    const struct range_bound second =
        parser_sees(parser, ']') && !first.is_excluded ? first : parse_bound(parser);
    if (parser_accept(parser, ']')) {
        return new_range(parser, name, first, second);
    }
    if (first.is_excluded || second.is_excluded) {
        parser_fail_syntax(parser);
    }
    const double radius = query_parse_number(parser);
    const struct slice unit = parser_take_value(parser);
    parser_expect(parser, ']');
    const struct geo_position center = {first.number.nearest, second.number.nearest};
    return new_circle(parser, name, center, radius, unit);
}

static struct clause *new_filter(struct query_parser *parser, struct reader arguments)
{
    const struct lexeme name = {.text = reader_sized(&arguments)};
    const struct slice first = reader_sized(&arguments);
    const struct slice second = reader_sized(&arguments);
    if (arguments.left == 0) {
        const struct range_bound low = to_bound(parser, first);
        return new_range(parser, &name, low, to_bound(parser, second));
    }
    const struct geo_position center = {to_number(parser, first), to_number(parser, second)};
    const double radius = to_number(parser, reader_sized(&arguments));
    return new_circle(parser, &name, center, radius, reader_sized(&arguments));
}

static struct clause *new_keys(struct query_parser *parser, struct reader arguments)
{
    struct clause_list keys = {.kind = CLAUSE_OR};
    while (arguments.left > 0 && !search_has_failed(parser->error)) {
        struct clause *key = clause_new(parser, CLAUSE_KEY);
        key->term.text = reader_sized(&arguments);
        clause_list_add(&keys, key);
    }
    return keys.first == NULL ? clause_new(parser, CLAUSE_NOTHING)
                              : clause_list_finish(parser, &keys);
}

struct clause *query_add_filters(struct query_parser *parser, struct clause *root)
{
    const struct query_options *options = parser->options;
    struct clause_list all = {.kind = CLAUSE_AND};
    clause_list_add(&all, root);
    for (size_t i = 0; i < options->filter_count; i++) {
        clause_list_add(&all, new_filter(parser, options->filters[i]));
    }
    if (options->has_keys) {
        clause_list_add(&all, new_keys(parser, options->keys));
    }
    return all.last == root ? root : clause_around(parser, CLAUSE_AND, root);
}

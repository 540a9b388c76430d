/* Parses the attributes of a clause: "=>{$weight: 2; $slop: 1; $inorder: true}". */
#include "base/number.h"
#include "search/state/query/parser.h"

#include <math.h>

bool query_take_attribute(struct query_parser *parser, struct query_attribute *ret_attribute)
{
    while (parser_sees(parser, ';')) {
        query_lexer_next(&parser->lexer);
    }
    if (parser_accept(parser, '}')) {
        return false;
    }
    ret_attribute->name = parser->lexer.token.text;
    parser_expect(parser, LEXEME_PARAMETER);
    parser_expect(parser, ':');
    ret_attribute->value = parser_take_value(parser);
    if (!parser_sees(parser, '}')) {
        parser_expect(parser, ';');
    }
    return !search_has_failed(parser->error);
}

void query_reject_value(struct query_parser *parser, const struct query_attribute *attribute)
{
    parser_fail(parser, "Invalid value (%.*s) for `%.*s`", SLICE_ARGS(attribute->value),
                SLICE_ARGS(attribute->name));
}

static bool to_boolean(struct query_parser *parser, const struct query_attribute *attribute)
{
    if (!slice_is_one_of(attribute->value, "true 1 false 0")) {
        query_reject_value(parser, attribute);
    }
    return slice_is_one_of(attribute->value, "true 1");
}

static void apply_proximity(struct query_parser *parser, struct clause *clause,
                            const struct query_attribute *attribute)
{
    const bool is_slop = slice_is_word(attribute->name, "slop");
    const bool in_order = !is_slop && to_boolean(parser, attribute);
    int64_t slop = -1;
    if (is_slop && (!number_parse(attribute->value, &slop) || slop < -1)) {
        query_reject_value(parser, attribute);
    }
    if (clause->kind != CLAUSE_AND || clause->proximity.is_phrase) {
        return;
    }
    if (!is_slop) {
        clause->proximity.in_order = in_order;
    } else if (slop >= 0) {
        clause->proximity.slop = slop < SLOP_UNLIMITED ? (uint32_t)slop : SLOP_UNLIMITED;
    }
    clause->proximity.is_set =
        clause->proximity.in_order || clause->proximity.slop < SLOP_UNLIMITED;
}

void query_apply_attribute(struct query_parser *parser, struct clause *clause,
                           const struct query_attribute *attribute)
{
    if (slice_is_word(attribute->name, "weight")) {
        parser->query->ranks_filters = true;
        if (!number_parse_double(attribute->value, &clause->weight) || clause->weight < 0 ||
            isinf(clause->weight)) {
            query_reject_value(parser, attribute);
        }
    } else if (slice_is_one_of(attribute->name, "slop inorder")) {
        apply_proximity(parser, clause, attribute);
    } else if (slice_is_word(attribute->name, "phonetic")) {
        if (to_boolean(parser, attribute)) {
            parser_fail(parser, "PHONETIC matching is not supported; use fuzzy matching");
        }
    } else if (clause->kind != CLAUSE_VECTOR_RANGE ||
               !query_apply_vector_attribute(parser, clause->vector, attribute)) {
        parser_fail(parser, "Invalid attribute %.*s", SLICE_ARGS(attribute->name));
    }
}

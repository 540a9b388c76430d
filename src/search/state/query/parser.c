/* Tokens, parameters, fields and clauses, with the limits on their size and number. */
#include "search/state/query/parser.h"

#include "base/pause.h"

#include <stdlib.h>

struct query_parameter {
    struct slice name;
    struct slice value;
};

static int on_compare_parameters(const void *a, const void *b)
{
    const struct query_parameter *one = a;
    const struct query_parameter *other = b;
    pause_point(PAUSE_COMPARE + one->name.size / PAUSE_COPIED_BYTES);
    return slice_compare(one->name, other->name);
}

void parser_read_parameters(struct query_parser *parser)
{
    struct reader list = parser->options->parameters;
    const size_t count = reader_count_sized(list) / 2;
    struct query_parameter *parameters =
        arena_new(&parser->query->arena, count, sizeof *parameters);
    for (size_t i = 0; i < count; i++) {
        parameters[i].name = reader_sized(&list);
        parameters[i].value = reader_sized(&list);
    }
    if (count > 1) {
        qsort(parameters, count, sizeof *parameters, on_compare_parameters);
    }
    for (size_t i = 1; i < count; i++) {
        if (slice_equal(parameters[i - 1].name, parameters[i].name)) {
            parser_fail(parser, "Duplicate parameter `%.*s`", SLICE_ARGS(parameters[i].name));
        }
    }
    parser->parameters = parameters;
    parser->parameter_count = count;
}

void parser_fail_at(struct query_parser *parser, const struct lexeme *token, const char *problem)
{
    parser_fail(parser, "%s at offset %zu near %.*s", problem, token->offset,
                SLICE_ARGS(token->text));
}

void parser_fail_syntax(struct query_parser *parser)
{
    parser_fail_at(parser, &parser->lexer.token, "Syntax error");
}

bool parser_accept(struct query_parser *parser, int kind)
{
    if (!parser_sees(parser, kind)) {
        return false;
    }
    query_lexer_next(&parser->lexer);
    return true;
}

bool parser_accept_word(struct query_parser *parser, const char *word)
{
    return parser_sees_value(parser) && slice_is_word(parser->lexer.token.text, word) &&
           parser_accept(parser, LEXEME_WORD);
}

void parser_expect(struct query_parser *parser, int kind)
{
    if (!parser_accept(parser, kind)) {
        parser_fail_syntax(parser);
    }
}

struct slice parser_find_parameter(struct query_parser *parser, struct slice name)
{
    const struct query_parameter wanted = {.name = name};
    const struct query_parameter *found = bsearch(
        &wanted, parser->parameters, parser->parameter_count, sizeof wanted, on_compare_parameters);
    if (found == NULL) {
        parser_fail(parser, "%sNo such parameter `%.*s`",
                    parser->is_dialect_1 ? "Syntax error: " : "", SLICE_ARGS(wanted.name));
        return slice_of_string("");
    }
    return found->value;
}

struct slice parser_take_parameter(struct query_parser *parser)
{
    const struct slice name = parser->lexer.token.text;
    parser_expect(parser, LEXEME_PARAMETER);
    return parser_find_parameter(parser, name);
}

struct slice parser_take_term(struct query_parser *parser)
{
    if (!parser_sees(parser, LEXEME_PARAMETER)) {
        const struct slice text = parser->lexer.token.text;
        query_lexer_next(&parser->lexer);
        return text;
    }
    const struct slice value = parser_take_parameter(parser);
    parser->size += value.size;
    if (parser->size > QUERY_SIZE_MAX) {
        parser_fail(parser,
                    "The query and its parameters exceed %d bytes; split it into several queries",
                    QUERY_SIZE_MAX);
        return slice_of_string("");
    }
    return value;
}

struct slice parser_take_value(struct query_parser *parser)
{
    if (!parser_sees_value(parser)) {
        parser_fail_syntax(parser);
    }
    return parser_take_term(parser);
}

struct slice parser_unescape(struct query_parser *parser, struct slice text)
{
    if (text.size == 0 || memchr(text.data, '\\', text.size) == NULL) {
        return text;
    }
    buf_clear(&parser->unescaped);
    query_unescape(text, &parser->unescaped);
    return buf_slice(&parser->unescaped);
}

const struct schema_field *parser_find_field(struct query_parser *parser, const struct lexeme *name)
{
    pause_point(4 * parser->schema->field_count);
    const struct schema_field *field =
        schema_field_named(parser->schema, parser_unescape(parser, name->text));
    if (field == NULL && !parser->is_dialect_1) {
        parser_fail_at(parser, name, "Unknown field");
    }
    return field;
}

const struct schema_field *parser_find_indexed(struct query_parser *parser,
                                               const struct lexeme *name, enum field_type type)
{
    static const char *const types[] = {
        [FIELD_TAG] = "TAG", [FIELD_NUMERIC] = "NUMERIC", [FIELD_TEXT] = "TEXT",
        [FIELD_GEO] = "GEO", [FIELD_VECTOR] = "VECTOR",
    };
    const struct schema_field *field = parser_find_field(parser, name);
    if (field != NULL && field->type == type) {
        return (field->flags & FIELD_NOINDEX) == 0 ? field : NULL;
    }
    if (!parser->is_dialect_1) {
        parser_fail(parser, "Syntax error: Expected a %s field at offset %zu near %.*s",
                    types[type], name->offset, SLICE_ARGS(name->text));
    }
    return NULL;
}

void parser_count_clause(struct query_parser *parser)
{
    if (++parser->clause_count > QUERY_CLAUSES_MAX) {
        parser_fail(parser, "The query has more than %d clauses; split it into several queries",
                    QUERY_CLAUSES_MAX);
    }
    pause_point(sizeof(struct clause));
}

struct clause *clause_new(struct query_parser *parser, enum clause_kind kind)
{
    parser_count_clause(parser);
    struct clause *clause = arena_new(&parser->query->arena, 1, sizeof *clause);
    clause->kind = kind;
    clause->weight = 1;
    return clause;
}

struct clause *clause_on_field(struct query_parser *parser, enum clause_kind kind,
                               const struct schema_field *field)
{
    struct clause *clause = clause_new(parser, field == NULL ? CLAUSE_NOTHING : kind);
    clause->field = field;
    return clause;
}

struct clause *clause_around(struct query_parser *parser, enum clause_kind kind,
                             struct clause *child)
{
    if (child == NULL) {
        return NULL;
    }
    struct clause *clause = clause_new(parser, kind);
    clause->child = child;
    return clause;
}

void clause_list_add(struct clause_list *list, struct clause *clause)
{
    if (clause != NULL) {
        *(list->last == NULL ? &list->first : &list->last->next) = clause;
        list->last = clause;
    }
}

struct clause *clause_list_finish(struct query_parser *parser, const struct clause_list *list)
{
    if (list->first == list->last) {
        return list->first;
    }
    struct clause *clause = clause_new(parser, list->kind);
    clause->child = list->first;
    if (list->kind == CLAUSE_AND) {
        const struct query_options *options = parser->options;
        clause->proximity.is_set = options->has_slop || options->in_order;
        clause->proximity.in_order = options->in_order;
        clause->proximity.slop = options->has_slop ? options->slop : SLOP_UNLIMITED;
    }
    return clause;
}

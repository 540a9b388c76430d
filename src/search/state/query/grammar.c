/*
 * Parses the operators of a query by recursive descent, at most QUERY_DEPTH_MAX levels deep.
 * The dialects differ in precedence:
 *
 *     query            dialect 1           later dialects
 *     "a" "b" | "c"    "a" ("b" | "c")     ("a" "b") | "c"
 *     a b | c          (a b) | c           (a b) | c
 *     @f:a b | c       @f:((a b) | c)      ((@f:a) b) | c
 *     -a @f:b -c       (-(a @f:b)) (-c)    (-a) (@f:b) (-c)
 *
 * Dialect 1 also accepts parameters, comparisons and vectors, which Redis has only from dialect 2.
 */
#include "base/number.h"
#include "base/pause.h"
#include "search/state/query/parser.h"

#include <math.h>

static struct clause *parse_operand(struct query_parser *parser);
static struct clause *parse_union(struct query_parser *parser);

/* Whether an intersection continues. In dialect 1, it may be the operand of `prefix`, - or ~. */
static bool sees_operand(const struct query_parser *parser, int prefix)
{
    switch (parser->lexer.token.kind) {
    case '~':
        return prefix == 0;
    case '-':
    case LEXEME_QUOTED:
        return prefix != '-';
    case '(':
    case '%':
    case LEXEME_WORD:
    case LEXEME_PARAMETER:
    case LEXEME_FIELD:
        return true;
    default:
        return false;
    }
}

static struct clause *parse_intersection(struct query_parser *parser, int prefix)
{
    struct clause_list list = {.kind = CLAUSE_AND};
    do {
        clause_list_add(&list, parser->is_dialect_1 ? parse_union(parser) : parse_operand(parser));
    } while (sees_operand(parser, prefix));
    return clause_list_finish(parser, &list);
}

static struct clause *parse_union(struct query_parser *parser)
{
    struct clause_list list = {.kind = CLAUSE_OR};
    do {
        clause_list_add(&list, parser->is_dialect_1 ? parse_operand(parser)
                                                    : parse_intersection(parser, 0));
    } while (parser_accept(parser, '|'));
    return clause_list_finish(parser, &list);
}

static struct clause *parse_expression(struct query_parser *parser)
{
    return parser->is_dialect_1 ? parse_intersection(parser, 0) : parse_union(parser);
}

static void add_text_field(const struct query_parser *parser, struct field_set *set,
                           const struct schema_field *field)
{
    if (field != NULL && field->type == FIELD_TEXT &&
        field_set_has(parser->default_fields, field->number)) {
        field_set_add(set, field->number);
    }
}

/* Begins after the colon of "@f:", or after the first name of "@f|g:". */
static struct clause *parse_text_fields(struct query_parser *parser, struct lexeme name,
                                        bool is_list)
{
    struct field_set *set = arena_new(&parser->query->arena, 1, sizeof *set);
    parser_count_clause(parser);
    add_text_field(parser, set, parser_find_indexed(parser, &name, FIELD_TEXT));
    if (is_list) {
        while (parser_accept(parser, '|')) {
            name = parser->lexer.token;
            parser_expect(parser, LEXEME_WORD);
            add_text_field(parser, set, parser_find_indexed(parser, &name, FIELD_TEXT));
        }
        parser_expect(parser, ':');
    }
    const struct field_set *outer = parser->fields;
    parser->fields = set;
    struct clause *clause = parser->is_dialect_1 ? parse_union(parser) : parse_operand(parser);
    parser->fields = outer;
    return clause;
}

static struct clause *parse_field(struct query_parser *parser)
{
    const struct lexeme name = parser->lexer.token;
    if (!parser->is_dialect_1 && parser->fields != parser->default_fields) {
        parser_fail_syntax(parser);
    }
    query_lexer_next(&parser->lexer);
    if (parser_sees(parser, LEXEME_COMPARISON)) {
        return query_parse_comparison(parser, &name);
    }
    if (!parser_accept(parser, ':')) {
        return parse_text_fields(parser, name, true);
    }
    if (parser_accept(parser, '{')) {
        return query_parse_tags(parser, &name);
    }
    if (parser_accept(parser, '[')) {
        return query_parse_brackets(parser, &name);
    }
    return parse_text_fields(parser, name, false);
}

static bool sees_missing(const struct query_parser *parser)
{
    if (!parser_sees(parser, LEXEME_WORD) ||
        !slice_is_word(parser->lexer.token.text, "ismissing")) {
        return false;
    }
    struct query_lexer ahead = parser->lexer;
    query_lexer_next(&ahead);
    return ahead.token.kind == '(';
}

static struct clause *parse_missing(struct query_parser *parser)
{
    parser_expect(parser, LEXEME_WORD);
    parser_expect(parser, '(');
    const struct lexeme name = parser->lexer.token;
    parser_expect(parser, LEXEME_FIELD);
    parser_expect(parser, ')');
    const struct schema_field *field = parser_find_field(parser, &name);
    if (field == NULL || (field->flags & FIELD_INDEXMISSING) == 0) {
        parser_fail(parser, "'ismissing' requires field '%.*s' to be defined with 'INDEXMISSING'",
                    SLICE_ARGS(name.text));
    }
    return clause_on_field(parser, CLAUSE_MISSING, field);
}

/* In dialect 1, consecutive plain words form one operand. */
static struct clause *parse_words(struct query_parser *parser)
{
    struct clause_list list = {.kind = CLAUSE_AND};
    while (parser_sees(parser, LEXEME_WORD) && parser_sees_value(parser) && !sees_missing(parser)) {
        clause_list_add(&list, query_parse_text(parser));
    }
    return clause_list_finish(parser, &list);
}

static struct clause *parse_primary(struct query_parser *parser)
{
    const int kind = parser->lexer.token.kind;
    if (kind == LEXEME_FIELD) {
        return parse_field(parser);
    }
    if (sees_missing(parser)) {
        return parse_missing(parser);
    }
    if (parser_sees_term(parser)) {
        const bool is_run =
            parser->is_dialect_1 && kind == LEXEME_WORD && parser_sees_value(parser);
        return is_run ? parse_words(parser) : query_parse_text(parser);
    }
    if (kind == '%') {
        return query_parse_fuzzy(parser);
    }
    if (parser_accept(parser, '-') || parser_accept(parser, '~')) {
        parser->query->ranks_filters |= kind == '~';
        struct clause *child =
            parser->is_dialect_1 ? parse_intersection(parser, kind) : parse_operand(parser);
        return clause_around(parser, kind == '-' ? CLAUSE_NOT : CLAUSE_OPTIONAL, child);
    }
    if (!parser_accept(parser, '(')) {
        parser_fail_syntax(parser);
        return NULL;
    }
    struct clause *clause = parse_expression(parser);
    parser_expect(parser, ')');
    return clause;
}

static void fail_depth(struct query_parser *parser)
{
    parser_fail(parser, "The query is nested more than %d levels deep; use fewer parentheses",
                QUERY_DEPTH_MAX);
}

static struct clause *parse_operand(struct query_parser *parser)
{
    if (parser->depth == QUERY_DEPTH_MAX) {
        fail_depth(parser);
        return NULL;
    }
    parser->depth++;
    struct clause *clause = parse_primary(parser);
    parser->depth--;
    while (parser_accept(parser, LEXEME_ATTRIBUTES)) {
        struct query_attribute attribute;
        while (query_take_attribute(parser, &attribute)) {
            if (clause != NULL) {
                query_apply_attribute(parser, clause, &attribute);
            }
        }
    }
    return clause;
}

/* A star cannot be an operand, but it may be in parentheses from dialect 2 on. */
static struct clause *parse_root(struct query_parser *parser)
{
    if (parser_sees(parser, LEXEME_END)) {
        return NULL;
    }
    const struct query_lexer start = parser->lexer;
    size_t depth = 0;
    while (!parser->is_dialect_1 && parser_accept(parser, '(')) {
        depth++;
    }
    if (!parser_accept(parser, '*')) {
        parser->lexer = start;
        return parse_expression(parser);
    }
    for (; depth > 0; depth--) {
        parser_expect(parser, ')');
    }
    return clause_new(parser, CLAUSE_ALL);
}

/* One pair of parentheses can add several levels to the tree. */
static bool fits_depth(const struct clause *clause, unsigned levels)
{
    for (; clause != NULL; clause = clause->next) {
        if (levels == 0 || !fits_depth(clause->child, levels - 1)) {
            return false;
        }
    }
    return true;
}

static void read_default_fields(struct query_parser *parser)
{
    struct reader names = parser->options->fields;
    if (names.left > 0) {
        struct field_set *set = arena_new(&parser->query->arena, 1, sizeof *set);
        while (names.left > 0) {
            pause_point(4 * parser->schema->field_count);
            add_text_field(parser, set, schema_field_named(parser->schema, reader_sized(&names)));
        }
        parser->default_fields = set;
        parser->fields = set;
    }
}

bool query_parse(struct query *query, struct slice text, const struct query_options *options,
                 const struct schema *schema, struct analyzer *analyzer, struct search_error *error)
{
    if (text.size > QUERY_SIZE_MAX) {
        return search_fail(error, "The query exceeds %d bytes; split it into several queries",
                           QUERY_SIZE_MAX);
    }
    struct query_parser parser = {
        .lexer = {.text = text, .has_single_quotes = options->dialect > 1},
        .query = query,
        .options = options,
        .schema = schema,
        .analyzer = analyzer,
        .error = error,
        .is_dialect_1 = options->dialect <= 1,
        .size = text.size,
    };
    query->scorer = options->scorer;
    query->payload = options->payload;
    query->ranks_filters = options->shows_scores;
    query->tanh_factor = options->tanh_factor == 0 ? 4 : options->tanh_factor;
    query->timeout_ms = options->timeout_ms;
    parser_read_parameters(&parser);
    read_default_fields(&parser);
    query_lexer_next(&parser.lexer);
    struct clause *root = parse_root(&parser);
    const bool has_nearest = parser_accept(&parser, LEXEME_NEAREST);
    if (root == NULL) {
        root = clause_new(&parser, has_nearest ? CLAUSE_ALL : CLAUSE_NOTHING);
    }
    query->root = query_add_filters(&parser, root);
    if (has_nearest) {
        query_parse_nearest(&parser);
    }
    parser_expect(&parser, LEXEME_END);
    if (options->vector != NULL && !search_has_failed(error)) {
        query_add_vector(&parser, options->vector);
    }
    if (!fits_depth(query->root, QUERY_DEPTH_MAX)) {
        fail_depth(&parser);
    }
    buf_done(&parser.unescaped);
    buf_done(&parser.lowercase);
    return !search_has_failed(error);
}

void query_done(struct query *query)
{
    arena_done(&query->arena);
}

/* ---- attributes ---- */

/* Parses the attributes of a clause: "=>{$weight: 2; $slop: 1; $inorder: true}". */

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

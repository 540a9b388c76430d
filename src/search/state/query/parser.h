/*
 * What the parts of the query parser share.
 *
 * After an error, the current token is LEXEME_END, so all loops end, and the tree is discarded.
 * A NULL clause stands for stop words, which the enclosing clause omits.
 */
#ifndef SEARCH_STATE_QUERY_PARSER_H
#define SEARCH_STATE_QUERY_PARSER_H

#include "search/state/query/lexer.h"
#include "search/state/query/request.h"

struct query_parameter;

struct query_parser {
    struct query_lexer lexer;
    struct query *query;
    const struct query_options *options;
    const struct schema *schema;
    struct analyzer *analyzer;
    struct search_error *error;
    bool is_dialect_1;
    struct query_parameter *parameters; /* sorted by name */
    size_t parameter_count;
    const struct field_set *default_fields; /* those of INFIELDS */
    const struct field_set *fields;         /* in which words are searched at this point */
    size_t size;                            /* see QUERY_SIZE_MAX */
    size_t clause_count;
    unsigned depth;
    struct buf unescaped;
    struct buf lowercase;
};

/* Collects the children of an AND or OR. Initialize only `kind`. */
struct clause_list {
    enum clause_kind kind;
    struct clause *first;
    struct clause *last;
};

#define parser_fail(parser, ...)                                                                   \
    (search_error_set((parser)->error, __VA_ARGS__), parser_stop(parser))

static inline void parser_stop(struct query_parser *parser)
{
    parser->lexer.at = parser->lexer.text.size;
    parser->lexer.token.kind = LEXEME_END;
}

static inline bool parser_sees(const struct query_parser *parser, int kind)
{
    return parser->lexer.token.kind == kind;
}

/* Whether the token is a word, a quoted string or a parameter. */
static inline bool parser_sees_term(const struct query_parser *parser)
{
    return parser_sees(parser, LEXEME_WORD) || parser_sees(parser, LEXEME_QUOTED) ||
           parser_sees(parser, LEXEME_PARAMETER);
}

/* The same, if it is not a pattern. */
static inline bool parser_sees_value(const struct query_parser *parser)
{
    return parser_sees_term(parser) && parser->lexer.token.form == TERM_EXACT;
}

/* parser.c */

void parser_read_parameters(struct query_parser *parser);
void parser_fail_at(struct query_parser *parser, const struct lexeme *token, const char *problem);
void parser_fail_syntax(struct query_parser *parser);

/* These skip the token if it is the given one. */
bool parser_accept(struct query_parser *parser, int kind);
bool parser_accept_word(struct query_parser *parser, const char *word);
void parser_expect(struct query_parser *parser, int kind);

/* These take a token, and return its text, or the value of the parameter that it names. */
struct slice parser_take_term(struct query_parser *parser);
struct slice parser_take_value(struct query_parser *parser);
struct slice parser_take_parameter(struct query_parser *parser);

/* Fails if there is no such parameter. */
struct slice parser_find_parameter(struct query_parser *parser, struct slice name);

/* The result is valid until the next call. */
struct slice parser_unescape(struct query_parser *parser, struct slice text);

/* Returns NULL if there is no such field, which is an error except in dialect 1. */
const struct schema_field *parser_find_field(struct query_parser *parser,
                                             const struct lexeme *name);

/* The same, but the field must have the type. Also returns NULL for a NOINDEX field. */
const struct schema_field *parser_find_indexed(struct query_parser *parser,
                                               const struct lexeme *name, enum field_type type);

/* Counts a clause, or an allocation of about that size, against QUERY_CLAUSES_MAX. */
void parser_count_clause(struct query_parser *parser);

struct clause *clause_new(struct query_parser *parser, enum clause_kind kind);

/* Returns a clause that matches nothing if `field` is NULL. */
struct clause *clause_on_field(struct query_parser *parser, enum clause_kind kind,
                               const struct schema_field *field);

/* Returns NULL if `child` is NULL. */
struct clause *clause_around(struct query_parser *parser, enum clause_kind kind,
                             struct clause *child);

void clause_list_add(struct clause_list *list, struct clause *clause);

/* Returns the parent of the clauses, or the only one, or NULL. */
struct clause *clause_list_finish(struct query_parser *parser, const struct clause_list *list);

/* terms.c */

struct clause *query_parse_text(struct query_parser *parser);
struct clause *query_parse_fuzzy(struct query_parser *parser);

/* Begins after the opening brace. */
struct clause *query_parse_tags(struct query_parser *parser, const struct lexeme *name);

/* filters.c */

double query_parse_number(struct query_parser *parser);
struct clause *query_parse_comparison(struct query_parser *parser, const struct lexeme *name);

/* Begins after the opening bracket. */
struct clause *query_parse_brackets(struct query_parser *parser, const struct lexeme *name);

/* Restricts `root` by the options FILTER, GEOFILTER and INKEYS. */
struct clause *query_add_filters(struct query_parser *parser, struct clause *root);

/* grammar.c: attributes */

struct query_attribute {
    struct slice name;
    struct slice value;
};

/* Takes the next "$name: value", or takes the closing brace and returns false. */
bool query_take_attribute(struct query_parser *parser, struct query_attribute *ret_attribute);
void query_reject_value(struct query_parser *parser, const struct query_attribute *attribute);
void query_apply_attribute(struct query_parser *parser, struct clause *clause,
                           const struct query_attribute *attribute);

/* vectors.c */

/* Begins after VECTOR_RANGE. */
struct clause *query_parse_vector_range(struct query_parser *parser, const struct lexeme *name);

/* Begins after LEXEME_NEAREST. The query's root is the filter. */
void query_parse_nearest(struct query_parser *parser);

/* Adds the clause of FT.HYBRID to the parsed query. */
void query_add_vector(struct query_parser *parser, const struct vector_request *request);

/* Returns false if the attribute is not specific to vectors. */
bool query_apply_vector_attribute(struct query_parser *parser, struct vector_clause *vector,
                                  const struct query_attribute *attribute);

#endif

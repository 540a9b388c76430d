/* Parses KNN and VECTOR_RANGE. As in Redis, an option that cannot apply to the query is an error.
 * BATCH_SIZE and SHARD_K_RATIO only tune Redis's execution, so they are checked but not used. */
#include "base/amounts.h"
#include "base/number.h"
#include "search/state/query/parser.h"

#define BAD_QUERY "Error parsing vector similarity query: "
#define BAD_OPTION "Error parsing vector similarity parameters: "

/* Returns NULL after an error. */
static struct vector_clause *new_vector(struct query_parser *parser, const struct lexeme *name,
                                        const struct schema_field *field, struct slice blob)
{
    struct query *query = parser->query;
    if (field == NULL) {
        parser_fail_at(parser, name, "Expected a VECTOR field");
    } else if (blob.size != vector_size(&field->vector)) {
        parser_fail(parser,
                    BAD_QUERY
                    "query vector blob size (%zu) does not match index's expected size (%zu).",
                    blob.size, vector_size(&field->vector));
    } else if (!vector_is_valid(&field->vector, blob)) {
        parser_fail(parser, BAD_QUERY "the query vector contains NaN or infinity");
    } else if (query->vector_count == QUERY_VECTORS_MAX) {
        parser_fail(parser,
                    "The query has more than %d vector clauses; split it into several queries",
                    QUERY_VECTORS_MAX);
    } else {
        struct vector_clause *vector = arena_new(&query->arena, 1, sizeof *vector);
        vector->field = field;
        vector->query.blob = blob;
        query->vectors[query->vector_count++] = vector;
        return vector;
    }
    return NULL;
}

/* Takes the parameter that has the blob. */
static struct vector_clause *take_vector(struct query_parser *parser, const struct lexeme *name)
{
    const struct schema_field *field = parser_find_indexed(parser, name, FIELD_VECTOR);
    return new_vector(parser, name, field, parser_take_parameter(parser));
}

static void name_distance(struct query_parser *parser, struct vector_clause *vector,
                          struct slice name)
{
    struct query *query = parser->query;
    if (name.size == 0) {
        parser_fail(parser, BAD_QUERY "the name of the distance is empty");
    } else if (vector->distance_name.size > 0) {
        parser_fail(parser, "Distance field was specified twice for vector query: %.*s and %.*s",
                    SLICE_ARGS(vector->distance_name), SLICE_ARGS(name));
    } else if (schema_field_named(parser->schema, name) != NULL) {
        parser_fail(parser, "Property `%.*s` already exists in schema", SLICE_ARGS(name));
    }
    for (size_t i = 0; i < query->vector_count; i++) {
        if (slice_equal(query->vectors[i]->distance_name, name)) {
            parser_fail(parser, "Property `%.*s` specified more than once", SLICE_ARGS(name));
        }
    }
    vector->distance_name = arena_copy(&query->arena, name);
}

bool query_apply_vector_attribute(struct query_parser *parser, struct vector_clause *vector,
                                  const struct query_attribute *attribute)
{
    const struct slice name = attribute->name;
    const struct slice value = attribute->value;
    const bool is_nearest = vector == parser->query->nearest;
    const bool has_filter = is_nearest && parser->query->root->kind != CLAUSE_ALL;
    const bool has_graph = vector->field->vector.has_graph;
    const char *needs = NULL;
    bool is_valid = true;
    uint64_t count = 0;
    if (slice_is_word(name, "yield_distance_as")) {
        name_distance(parser, vector, parser_unescape(parser, value));
    } else if (slice_is_word(name, "ef_runtime")) {
        needs = is_nearest && has_graph ? NULL : "KNN on an HNSW field";
        is_valid = number_parse_digits(value, &count) && count > 0;
        vector->query.ef = (uint32_t)least(count, VECTOR_EF_MAX);
    } else if (slice_is_word(name, "epsilon")) {
        needs = !is_nearest && has_graph ? NULL : "VECTOR_RANGE on an HNSW field";
        is_valid = number_parse_double(value, &vector->query.epsilon) && vector->query.epsilon > 0;
    } else if (slice_is_word(name, "hybrid_policy")) {
        needs = has_filter ? NULL : "KNN with a filter";
        vector->query.is_exact = slice_is_word(value, "adhoc_bf");
        is_valid = vector->query.is_exact || slice_is_word(value, "batches");
    } else if (slice_is_word(name, "batch_size")) {
        needs = has_filter ? NULL : "KNN with a filter";
        is_valid = number_parse_digits(value, &count) && count > 0;
        vector->has_batch_size = true;
    } else if (slice_is_word(name, "shard_k_ratio")) {
        double ratio;
        is_valid = number_parse_double(value, &ratio) && ratio > 0 && ratio <= 1;
    } else {
        return false;
    }
    if (needs != NULL) {
        parser_fail(parser, BAD_OPTION "Invalid option %.*s, which needs %s", SLICE_ARGS(name),
                    needs);
    } else if (!is_valid) {
        query_reject_value(parser, attribute);
    } else if (vector->query.is_exact && (vector->has_batch_size || vector->query.ef > 0)) {
        parser_fail(parser, BAD_OPTION "BATCH_SIZE and EF_RUNTIME do not apply to ADHOC_BF");
    }
    return true;
}

struct clause *query_parse_vector_range(struct query_parser *parser, const struct lexeme *name)
{
    const double radius = query_parse_number(parser);
    struct vector_clause *vector = take_vector(parser, name);
    parser_expect(parser, ']');
    if (vector == NULL) {
        return NULL;
    }
    if (radius < 0) {
        parser_fail(parser, BAD_QUERY "negative radius (%g) given in a range query", radius);
    }
    vector->query.radius = radius;
    struct clause *clause = clause_on_field(parser, CLAUSE_VECTOR_RANGE, vector->field);
    clause->vector = vector;
    return clause;
}

static void parse_nearest_options(struct query_parser *parser, struct vector_clause *vector)
{
    struct query_attribute attribute;
    while (parser_sees(parser, LEXEME_WORD)) {
        attribute.name = parser_take_value(parser);
        attribute.value = parser_take_value(parser);
        if (slice_is_word(attribute.name, "as")) {
            name_distance(parser, vector, parser_unescape(parser, attribute.value));
        } else if (!query_apply_vector_attribute(parser, vector, &attribute)) {
            parser_fail(parser, BAD_OPTION "Invalid option %.*s", SLICE_ARGS(attribute.name));
        }
    }
    parser_expect(parser, ']');
    if (parser_accept(parser, LEXEME_ATTRIBUTES)) {
        while (query_take_attribute(parser, &attribute)) {
            if (!query_apply_vector_attribute(parser, vector, &attribute)) {
                query_apply_attribute(parser, parser->query->root, &attribute);
            }
        }
    }
}

void query_parse_nearest(struct query_parser *parser)
{
    if (!parser_accept_word(parser, "knn")) {
        parser_fail_syntax(parser);
    }
    const struct lexeme count = parser->lexer.token;
    uint64_t k = 0;
    if (!number_parse_digits(parser_take_value(parser), &k)) {
        parser_fail_at(parser, &count, "Syntax error");
    }
    const struct lexeme name = parser->lexer.token;
    parser_expect(parser, LEXEME_FIELD);
    struct vector_clause *vector = take_vector(parser, &name);
    if (vector == NULL) {
        return;
    }
    vector->query.k = least(k, UINT32_MAX); /* No index has more documents. */
    parser->query->nearest = vector;
    parse_nearest_options(parser, vector);
    if (vector->distance_name.size == 0) {
        struct buf *text = &parser->unescaped;
        buf_set(text, slice_of_string("__"));
        buf_append_slice(text, vector->field->name);
        buf_append_slice(text, slice_of_string("_score"));
        name_distance(parser, vector, buf_slice(text));
    }
}

static struct slice blob_of(struct query_parser *parser, struct slice value)
{
    bool is_parameter = value.size > 1 && value.data[0] == '$';
    for (size_t at = 1; is_parameter && at < value.size; at++) {
        is_parameter = value.data[at] > ' ' && value.data[at] <= '~';
    }
    return is_parameter ? parser_find_parameter(parser, slice_after(value, 1)) : value;
}

void query_add_vector(struct query_parser *parser, const struct vector_request *request)
{
    struct query *query = parser->query;
    const struct lexeme name = {.text = request->field};
    const struct schema_field *field = parser_find_indexed(parser, &name, FIELD_VECTOR);
    if (query->vector_count > 0) {
        parser_fail(parser, "Vector expressions are not allowed in FT.HYBRID VSIM FILTER");
    }
    struct vector_clause *vector =
        new_vector(parser, &name, field, blob_of(parser, request->value));
    if (vector == NULL) {
        return;
    }
    if (request->is_range) {
        struct clause_list both = {.kind = CLAUSE_AND};
        struct clause *range = clause_on_field(parser, CLAUSE_VECTOR_RANGE, field);
        range->vector = vector;
        vector->query.radius = request->radius;
        clause_list_add(&both, query->root->kind == CLAUSE_ALL ? NULL : query->root);
        clause_list_add(&both, range);
        query->root = clause_list_finish(parser, &both);
    } else {
        vector->query.k = least(request->k, UINT32_MAX);
        query->nearest = vector;
    }
    for (struct reader options = request->options; options.left > 0;) {
        struct query_attribute attribute = {.name = reader_sized(&options)};
        attribute.value = reader_sized(&options);
        /* As in Redis, an exact search ignores the options of a graph. */
        if (field->vector.has_graph || !slice_is_one_of(attribute.name, "ef_runtime epsilon")) {
            (void)query_apply_vector_attribute(parser, vector, &attribute);
        }
    }
}

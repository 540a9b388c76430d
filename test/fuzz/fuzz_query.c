/* Reads three lines: a query, its options, and the arguments of FT.CREATE, which have a default.
 * Whatever the parsers accept must have the form that the executor relies on. */
#include "search/state/definitions/schema.h"
#include "search/state/query/explain.h"
#include "search/state/query/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice take_until(struct reader *input, uint8_t separator)
{
    size_t size = 0;
    while (size < input->left && input->at[size] != separator) {
        size++;
    }
    const struct slice taken = reader_bytes(input, size);
    (void)reader_bytes(input, input->left > 0);
    return taken;
}

static struct reader to_arguments(struct slice line, struct buf *storage)
{
    for (struct reader words = reader_of(line); words.left > 0;) {
        buf_put_sized(storage, take_until(&words, ' '));
    }
    return reader_of(buf_slice(storage));
}

static void check_term(const struct term_pattern *term, struct slice text)
{
    uint64_t work = 0;
    CHECK(term->form == TERM_WILDCARD || term->text.size == 0 ||
          term_pattern_matches(term, term->text, &work));
    CHECK(!term_pattern_matches(term, text, &work) ||
          slice_has_prefix(text, term_pattern_prefix(term)));
}

static void check_clauses(const struct clause *clause, struct slice text, unsigned depth)
{
    for (; clause != NULL; clause = clause->next) {
        const enum clause_kind kind = clause->kind;
        CHECK(depth <= QUERY_DEPTH_MAX && clause->weight >= 0);
        CHECK((clause->child != NULL) == (kind >= CLAUSE_AND && kind <= CLAUSE_OPTIONAL));
        CHECK(kind != CLAUSE_TAG || clause->field->type == FIELD_TAG);
        CHECK(kind != CLAUSE_RANGE ||
              (clause->field->type == FIELD_NUMERIC &&
               clause->range.low.number.nearest <= clause->range.high.number.nearest));
        CHECK(kind != CLAUSE_CIRCLE ||
              (clause->field->type == FIELD_GEO && clause->circle.radius_m >= 0));
        if (kind == CLAUSE_WORD || kind == CLAUSE_TAG) {
            check_term(&clause->term, text);
        }
        check_clauses(clause->child, text, depth + 1);
    }
}

static void check_query(const struct schema *schema, struct slice text, struct reader arguments)
{
    struct search_error error = {0};
    struct query_options options = {0};
    while (arguments.left > 0) {
        const struct slice word = reader_sized(&arguments);
        if (!query_options_take(&options, word, &arguments, &error)) {
            (void)query_options_take_filter(&options, word, &arguments, &error);
        }
    }
    struct analyzer *analyzer = analyzer_new(schema);
    struct query query = {0};
    if (!search_has_failed(&error) &&
        query_parse(&query, text, &options, schema, analyzer, &error)) {
        CHECK(query.root != NULL && query.root->next == NULL);
        check_clauses(query.root, text, 1);
        for (size_t i = 0; i < query.vector_count; i++) {
            CHECK(vector_is_valid(&query.vectors[i]->field->vector, query.vectors[i]->query.blob));
        }
        struct buf explanation = {0};
        query_explain(&query, schema, 4096, &explanation);
        buf_done(&explanation);
    }
    query_done(&query);
    analyzer_free(analyzer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader input = reader_of(slice_of(data, size));
    const struct slice text = take_until(&input, '\n');
    const struct slice options = take_until(&input, '\n');
    const struct slice definition =
        input.left > 0
            ? reader_bytes(&input, input.left)
            : slice_of_string("SCHEMA t TEXT u TEXT NOSTEM g TAG INDEXEMPTY INDEXMISSING n NUMERIC "
                              "at GEO v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
    struct buf storage = {0};
    struct search_error error = {0};
    struct schema *schema = schema_define(to_arguments(definition, &storage), 1, &error);
    CHECK((schema == NULL) == search_has_failed(&error));
    if (schema != NULL) {
        struct schema *stored = schema_new(schema->definition, &error);
        CHECK(stored != NULL && stored->field_count == schema->field_count);
        schema_free(schema);
        buf_clear(&storage);
        check_query(stored, text, to_arguments(options, &storage));
        schema_free(stored);
    }
    buf_done(&storage);
    return 0;
}

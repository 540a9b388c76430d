/* Tests of the query parser (search/state/query/request.h), through the text of FT.EXPLAIN. */
#include "search/state/definitions/schema.h"
#include "search/state/query/explain.h"
#include "search/state/query/request.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define FIRST "VERBATIM"
#define SECOND "VERBATIM DIALECT 2 PARAMS 6 v abcd n 5 w A-b"

static struct reader to_arguments(const char *words, struct buf *storage)
{
    struct slice word;
    buf_clear(storage);
    while (slice_next_word(&words, &word)) {
        buf_put_sized(storage, word);
    }
    return reader_of(buf_slice(storage));
}

/* Appends the beginning of the explanation, unless there is an error. */
static struct search_error parse(const char *words, const char *text, struct buf *out)
{
    struct search_error error = {0};
    struct buf storage = {0};
    const char *definition =
        "SCHEMA t TEXT u TEXT NOSTEM g TAG c TAG CASESENSITIVE INDEXEMPTY INDEXMISSING $.n NUMERIC "
        "NOINDEX n NUMERIC at GEO v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
    struct schema *schema = schema_define(to_arguments(definition, &storage), 0, &error);
    struct analyzer *analyzer = analyzer_new(schema);
    struct query_options options = {0};
    for (struct reader arguments = to_arguments(words, &storage);
         arguments.left > 0 && !search_has_failed(&error);) {
        const struct slice word = reader_sized(&arguments);
        assert_true(query_options_take(&options, word, &arguments, &error) ||
                    query_options_take_filter(&options, word, &arguments, &error));
    }
    struct query query = {0};
    if (!search_has_failed(&error) &&
        query_parse(&query, slice_of_string(text), &options, schema, analyzer, &error)) {
        query_explain(&query, schema, 1000, out);
    }
    query_done(&query);
    analyzer_free(analyzer);
    schema_free(schema);
    buf_done(&storage);
    return error;
}

/* `expected` has one space for each line break with its indentation. */
static void assert_tree(const char *options, const char *text, const char *expected)
{
    struct buf tree = {0};
    struct buf line = {0};
    const struct search_error error = parse(options, text, &tree);
    assert_string_equal(error.text, "");
    bool is_indent = false;
    for (size_t i = 0; i + 1 < tree.size; i++) {
        if (!is_indent || tree.data[i] != ' ') {
            is_indent = tree.data[i] == '\n';
            buf_put_u8(&line, is_indent ? ' ' : tree.data[i]);
        }
    }
    buf_put_u8(&line, 0);
    assert_string_equal(line.data, expected);
    buf_done(&line);
    buf_done(&tree);
}

/* `part` is NULL if there must be no error. */
static void assert_error(const char *options, const char *text, const char *part)
{
    struct buf tree = {0};
    const struct search_error error = parse(options, text, &tree);
    buf_done(&tree);
    if (part == NULL ? search_has_failed(&error) : strstr(error.text, part) == NULL) {
        fail_msg("%.80s has the error \"%s\"", text, error.text);
    }
}

static void precedence_depends_on_the_dialect(void **state)
{
    (void)state;
    assert_tree(FIRST, "x y | z", "UNION { INTERSECT { x y } z }");
    assert_tree(FIRST, "(x) (y) | z", "INTERSECT { x UNION { y z } }");
    assert_tree(SECOND, "(x) (y) | z", "UNION { INTERSECT { x y } z }");
    assert_tree(FIRST, "-x y -z", "INTERSECT { NOT{ INTERSECT { x y } } NOT{ z } }");
    assert_tree(SECOND, "-x y ~z", "INTERSECT { NOT{ x } y OPTIONAL{ z } }");
    assert_tree(FIRST, "@t:x y | z", "UNION { INTERSECT { @t:x @t:y } @t:z }");
    assert_tree(SECOND, "@t|u:x y | z", "UNION { INTERSECT { @t|u:x y } z }");
    assert_tree(FIRST, "@t:x | @u:y", "UNION { @t:x @u:y }");
}

static void stop_words_disappear(void **state)
{
    (void)state;
    assert_tree(SECOND, "The x -(a | an) @t:of", "x");
    assert_tree(SECOND, "the", "<empty>");
    assert_tree(SECOND, "'x of Y'", "EXACT { x y }");
    assert_tree(SECOND, "x \"of\"", "INTERSECT { x <empty> }");
    assert_tree(SECOND " NOSTOPWORDS", "the", "the");
}

static void only_plain_words_are_stemmed(void **state)
{
    (void)state;
    assert_tree("", "Cats", "UNION { cats +cat(expanded) }");
    assert_tree("LANGUAGE german", "Katzen", "UNION { katzen +katz(expanded) }");
    assert_tree("", "@u:cats \"cats\"", "INTERSECT { @u:cats cats }");
    assert_tree(SECOND, "X* *y *$w* %%z%% w'A?'",
                "INTERSECT { PREFIX{x*} SUFFIX{*y} INFIX{*a-b*} FUZZY{z} WILDCARD{a?} }");
}

static void punctuation_in_a_tag_is_literal_or_an_error(void **state)
{
    (void)state;
    assert_tree(SECOND, "@g:{ C++  and a.b/c-1 }", "TAG:@g {c++ and a.b/c-1}");
    assert_tree(SECOND, "@c:{$w|\"\"}", "UNION { TAG:@c {A-b} TAG:@c {\"\"} }");
    assert_tree(SECOND, "@g:{\"a|}\"*}", "TAG:@g {PREFIX{a|}*}}");
    assert_tree(FIRST, "@g:{a\\ \\ \\\\b\\*}", "TAG:@g {a  \\b*}");
    assert_error(SECOND, "@g:{a-b}", "quote a tag");
    assert_error(SECOND, "@g:{a:b}", "quote a tag");
}

static void numbers_become_ranges(void **state)
{
    (void)state;
    assert_tree(SECOND, "@n:[-$n,+INF]", "NUMERIC {-5.000000 <= @n <= inf}");
    assert_tree(SECOND, "@n != -.5e+1", "NOT{ NUMERIC {-5.000000 <= @n <= -5.000000} }");
    assert_tree(SECOND, "@n:[(5 5] | @n>inf", "UNION { <empty> <empty> }");
    assert_error(SECOND, "@n:[2 1]", "min > max");
    assert_tree(SECOND, "@at:[-1 2.5 $n KM]", "GEO at:{-1,2.5 --> 5000 m}");
}

static void options_and_attributes_become_clauses(void **state)
{
    (void)state;
    assert_tree(FIRST " INFIELDS 1 u INKEYS 1 K FILTER n -inf 1", "x",
                "INTERSECT { @u:x NUMERIC {-inf <= @n <= 1.000000} KEY {K} }");
    assert_tree(SECOND " SLOP 1 INORDER", "(x y) => { $slop: $n; $weight: 0.5; }",
                "INTERSECT { x y } => {$slop: 5; $inorder: true} => {$weight: 0.5}");
    assert_tree(
        SECOND, "(*) => [knn $n @v $v EF_RUNTIME $n]",
        "VECTOR { <WILDCARD> } => {K=5 nearest vectors in @v, yields distance as `__v_score`}");
}

static void clauses_are_checked_against_the_schema(void **state)
{
    (void)state;
    assert_tree(FIRST, "@other:{x}", "<empty>");
    assert_tree(SECOND, "@\\$\\.n:[1]", "<empty>");
    assert_error(SECOND, "x @other:{x}", "Unknown field at offset 2 near other");
    assert_error(SECOND, "@g:[1 2]", "Expected a NUMERIC field");
    assert_error(SECOND, "@t:''", "INDEXEMPTY");
    assert_error(SECOND, "ismissing(@g)", "INDEXMISSING");
    assert_error(SECOND, "*=>[KNN 1 @v $w]", "blob size (3)");
    assert_error(SECOND, "*=>[KNN 1 @v $v AS n]", "already exists in schema");
    assert_error(SECOND, "*=>[KNN 1 @v $v EPSILON 1]", "needs VECTOR_RANGE");
    assert_error(SECOND, "@at:[WITHIN $w]", "GEOSHAPE");
}

static void malformed_requests_are_rejected(void **state)
{
    (void)state;
    const char *queries =
        "( () x) x| - \"x %x %%%%x%%%% @t @t: @t:(@u:x) @g:{} @g:{x|} @n:[] @n:[(1] @n:[nan] "
        "@n:[1,2,3] *|x x=> x=>{$weight} *=>[KNN,1.5,@v,$v] (x=>[KNN,1,@v,$v])";
    struct slice query;
    while (slice_next_word(&queries, &query)) {
        char text[40] = {0};
        assert_error(SECOND, memcpy(text, query.data, query.size), "Syntax error");
    }
    assert_error(SECOND, "x=>{$weight:-1}", "Invalid value (-1)");
    assert_error(SECOND, "x=>{$other:1}", "Invalid attribute other");
    assert_error("PARAMS 4 a 1 a 2", "x", "Duplicate parameter");
    assert_error("PARAMS 3 a 1 b", "x", "pairs");
    assert_error("INKEYS 2 a", "x", "Bad arguments for INKEYS");
}

static void assert_repeated(const char *before, const char *after, size_t count, const char *error)
{
    struct buf text = {0};
    for (size_t i = 0; i <= 2 * count; i++) {
        buf_append_slice(&text, slice_of_string(i < count ? before : i == count ? "x" : after));
    }
    buf_put_u8(&text, 0);
    assert_error(SECOND, (const char *)text.data, error);
    buf_done(&text);
}

static void large_queries_stop_at_the_limits(void **state)
{
    (void)state;
    assert_repeated("(y ", ")", 100, NULL);
    assert_repeated("(y|z ", ")", 100, "levels deep");
    assert_repeated("(", ")", 10000, "levels deep");
    assert_repeated("-", "", 10000, "levels deep");
    assert_repeated("@g:{a}|", "", 100000, NULL);
    assert_repeated("y|", "", QUERY_CLAUSES_MAX, "clauses");
    assert_repeated("@v:[VECTOR_RANGE 1 $v]", "", QUERY_VECTORS_MAX + 1, "vector clauses");
    assert_repeated("0123456789abcdef0123456789abcdef", "", QUERY_SIZE_MAX / 32, "bytes");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(precedence_depends_on_the_dialect),
        cmocka_unit_test(stop_words_disappear),
        cmocka_unit_test(only_plain_words_are_stemmed),
        cmocka_unit_test(punctuation_in_a_tag_is_literal_or_an_error),
        cmocka_unit_test(numbers_become_ranges),
        cmocka_unit_test(options_and_attributes_become_clauses),
        cmocka_unit_test(clauses_are_checked_against_the_schema),
        cmocka_unit_test(malformed_requests_are_rejected),
        cmocka_unit_test(large_queries_stop_at_the_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

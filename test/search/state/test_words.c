/* Tests of words, stems and term patterns (search/state/words.h). */
#include "search/state/query/query.h"
#include "search/state/words.h"

#include <fnmatch.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void assert_words(const char *text, const char *expected)
{
    struct slice rest = slice_of_string(text);
    struct slice original;
    struct buf word = {0};
    struct buf all = {0};
    while (words_next(&rest, &word, &original)) {
        buf_print(&all, "<%.*s>", SLICE_ARGS(buf_slice(&word)));
        assert_true(words_count_ideographs(original) == 2 || slice_end(original) == rest.data);
    }
    buf_put_u8(&all, 0);
    assert_string_equal(all.data, expected);
    buf_done(&word);
    buf_done(&all);
}

static void punctuation_separates_words_unless_it_is_escaped(void **state)
{
    (void)state;
    assert_words("", "");
    assert_words(" ,\\", "");
    assert_words("One,two\nthree\t4.5 a_b", "<one><two><three><4><5><a_b>");
    assert_words("a\\-B \\ c d\\\\-e f\\g h\\", "<a-b>< c><d\\><e><fg><h>");
}

static void case_follows_unicode_and_invalid_bytes_remain(void **state)
{
    (void)state;
    assert_words("ÉTÉ Maß МИР \\Ü", "<été><maß><мир><ü>");
    assert_words("A\xff\xc3 \xe2\x82Z", "<a\xff\xc3><\xe2\x82z>");
}

static void characters_beyond_ascii_separate_words_too(void **state)
{
    (void)state;
    assert_words("“Don’t”—stop…\u00a0now\u200bplease", "<don><t><stop><now><please>");
    assert_words("e\u0301t \u0301 5€ a\\—b", "<e\u0301t><5><€><a—b>");
    assert_words("東京都で，京x 한국어", "<東京><京都><都で><で><京><x><한국어>");
}

static void a_long_text_may_grow_in_lower_case(void **state)
{
    (void)state;
    struct buf text = {0};
    struct buf expected = {0};
    struct buf lower = {0};
    for (int i = 0; i < 10000; i++) {
        buf_print(&text, "ȺȺX");
        buf_print(&expected, "ⱥⱥx");
    }
    words_lowercase(buf_slice(&text), &lower);
    assert_true(slice_equal(buf_slice(&lower), buf_slice(&expected)));
    buf_done(&text);
    buf_done(&expected);
    buf_done(&lower);
}

static void every_language_has_a_stemmer(void **state)
{
    (void)state;
    struct analyzer *analyzer = analyzer_new(&(struct schema){0});
    unsigned last = 0;
    uint8_t room[STEM_SIZE_MAX];
    assert_true(language_parse(slice_of_string("Yiddish"), &last));
    for (unsigned i = 0; i <= last; i++) {
        assert_true(
            slice_is_word(analyzer_stem(analyzer, i, slice_of_string("1234"), room), "1234"));
    }
    assert_true(slice_is_word(
        analyzer_stem(analyzer, LANGUAGE_DEFAULT, slice_of_string("hopping"), room), "hop"));
    analyzer_free(analyzer);
}

static void custom_stop_words_replace_the_defaults(void **state)
{
    (void)state;
    struct slice word = slice_of_string("FÜR");
    const struct schema schema = {
        .flags = SCHEMA_STOPWORDS, .stop_words = &word, .stop_word_count = 1};
    struct analyzer *analyzer = analyzer_new(&schema);
    assert_true(analyzer_is_stop_word(analyzer, slice_of_string("für")));
    assert_false(analyzer_is_stop_word(analyzer, slice_of_string("for")));
    analyzer_free(analyzer);
}

static bool matches(enum term_form form, const char *text, unsigned edits, const char *term)
{
    const struct term_pattern pattern = {
        .form = form, .text = slice_of_string(text), .edits = edits};
    uint64_t work = 0;
    return term_pattern_matches(&pattern, slice_of_string(term), &work);
}

static void wildcards_match_as_fnmatch_does(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < 1U << 18; bits += 7) {
        char pattern[6] = {0};
        char term[6] = {0};
        for (unsigned i = 0; i < 5; i++) {
            pattern[i] = "ab?*"[bits >> (2 * i) & 3];
            term[i] = "ab"[bits >> (10 + i) & 1];
        }
        term[(bits >> 15) % 6] = '\0';
        assert_int_equal(matches(TERM_WILDCARD, pattern, 0, term), fnmatch(pattern, term, 0) == 0);
    }
    assert_true(matches(TERM_WILDCARD, "?\\*", 0, "é*"));
    assert_false(matches(TERM_WILDCARD, "?\\?", 0, "éx"));
}

static void edits_count_characters(void **state)
{
    (void)state;
    static const struct {
        const char *one;
        const char *other;
        unsigned edits;
    } pairs[] = {{"cafe", "café", 1},
                 {"京都", "京", 1},
                 {"form", "from", 2},
                 {"kitten", "sitting", 3},
                 {"x", "abcx", 3}};
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        for (unsigned edits = 0; edits <= FUZZY_EDITS_MAX; edits++) {
            const bool expected = edits >= pairs[i].edits;
            assert_int_equal(matches(TERM_FUZZY, pairs[i].one, edits, pairs[i].other), expected);
            assert_int_equal(matches(TERM_FUZZY, pairs[i].other, edits, pairs[i].one), expected);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(punctuation_separates_words_unless_it_is_escaped),
        cmocka_unit_test(case_follows_unicode_and_invalid_bytes_remain),
        cmocka_unit_test(characters_beyond_ascii_separate_words_too),
        cmocka_unit_test(a_long_text_may_grow_in_lower_case),
        cmocka_unit_test(every_language_has_a_stemmer),
        cmocka_unit_test(custom_stop_words_replace_the_defaults),
        cmocka_unit_test(wildcards_match_as_fnmatch_does),
        cmocka_unit_test(edits_count_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

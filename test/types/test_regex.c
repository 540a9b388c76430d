/* Tests of types/regex/regex.h, with known answers and against a model that works on relations. */
#include "base/pause.h"
#include "base/prng.h"
#include "types/regex/regex.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SEED = 86, TEXT_SIZE = 7 };

static void seed(struct prng *prng)
{
    print_message("# seed %d\n", SEED);
    prng_init(prng, SEED);
}

static struct regex *compile(struct slice pattern)
{
    return regex_new(pattern, REGEX_UNICODE, &(uint64_t){0});
}

static void check(struct slice pattern, const char *text, bool expected)
{
    struct regex *regex = compile(pattern);
    if (regex == NULL) {
        fail_msg("%.*s is invalid", SLICE_ARGS(pattern));
    }
    /* The second match shows that the first leaves no state. */
    for (int i = 0; i < 2; i++) {
        if (regex_matches(regex, slice_of_string(text)) != expected) {
            fail_msg("%.*s should %smatch \"%s\"", SLICE_ARGS(pattern), expected ? "" : "not ",
                     text);
        }
    }
    regex_free(regex);
}

static void patterns_match_as_in_redis(void **state)
{
    (void)state;
    static const struct {
        const char *pattern;
        const char *match;
        const char *mismatch;
    } cases[] = {
        {"a[tk]e", "water", "tea"},
        {"^(tea|water)$", "tea", "tea\n"},
        {"^$", "", "\n"},
        {"(?m)^b$", "a\nb\nc", "ab\nc"},
        {"(?m)\\Ab\\z", "b", "a\nb"},
        {"^a.b$", "a😀b", "a\nb"},
        {"^a.b$", "a\377b", "a\377\377b"},
        {"(?s:a.)b.", "a\nbc", "a\nb\n"},
        {"\\t\\x41\\x{e9}\\u674e\\U0001F600\\.\\ ", "\tAé李😀. ", "\tAé李😀x "},
        {"^[]a-]+$", "]-a", "b"},
        {"^[^]\\d_-a]$", "b", "`"},
        {"^[[:alpha:][:digit:]]+$", "aZ9", "é"},
        {"[[:^space:]]", " é", " \t\r"},
        {"^\\d\\D\\s\\S$", "٣x\u2003y", "3x\u2003 "},
        {"^\\w+$", "Zoë_李9", "a—b"},
        {"^\\W+$", "«€😀", "«é"},
        {"\\bé\\B", "-éa", "aéa é"},
        {"^(?<a>x)(?P<b>y)+?(?:z{2}){1,2}?$", "xyyzzzz", "xyzzz"},
        {"a(?i)b|c", "C", "Ab"},
        {"(a(?i)b)c", "aBc", "aBC"},
        {"(?is)a(?-i:b).", "Ab\n", "AB\n"},
        {"(?i)^[^k]$", "x", "\u212a"},
        {"(?i)éÿłŽ", "ÉŸŁž", "EŸŁž"},
        {"(?i)^οδόσ$", "ΟΔΌς", "ΟΔΟΣ"},
        {"(?i)^[а-яё]+李$", "ЁЖик李", "Їжак李"},
        {"(?i)×", "×", "÷"},
        {"^\\p{L}+$", "Zoë李ა", "Zo3"},
        {"^\\pL\\PL\\p{Uppercase Letter}\\p{gc=Nd}$", "é3Ö٣", "é3ö٣"},
        {"^[\\p{Lu}\\d_-]+$", "Ä_3-", "ä"},
        {"^[^\\P{isGreek}α]$", "β", "α"},
        {"^\\p{sc=Han}\\p{Cyrl}\\p{Emoji}\\p{ASCII}\\p{Any}$", "李ж😀a\U0010ffff", "李ж😀é."},
        {"(?i)^\\p{Lu}\\P{Ll}$", "a1", "aA"},
        {"(?i)^ա[ệǆ]\U00010400$", "Աǅ\U00010428", "Աd\U00010428"},
        {"^\\w$", "\U00010d4a", "\u0378"}, /* new in Unicode 16; unassigned */
        {"^(){2000000000}a{0}$", "", "a"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        check(slice_of_string(cases[i].pattern), cases[i].match, true);
        check(slice_of_string(cases[i].pattern), cases[i].mismatch, false);
    }
    check(slice_of(NULL, 0), "", true);
}

static void malformed_and_unsupported_patterns_are_invalid(void **state)
{
    (void)state;
    const char *patterns =
        "( ) [ [] [^] [b-a] [\\d-a] [a-\\d] [\\b] * a|* (+) (?i)* a{ a{1 a{,2} a{2,1} \\ \\1 \\q "
        "\\Z \\< \\x4 \\x{} \\x{d800} \\x{110000} (? (?) (?ii) (?i-) (?x) (?=a) (?<=a) (?<>a) "
        "(?<1>a) (?<n>a)(?<n>b) \\p \\p{ \\p{} \\p{Lx} \\p{sc=L} \\p{scx=Han} [\\pL-z] [a-\\pL] "
        "\\b{start} [a[b]] [a&&b] [a--b] [a~~b] [[:word] "
        "[[:other:]] (?i)[[:^lower:]] \377 a{99999999999} ((a{99}){99}){99}";
    struct slice pattern;
    while (slice_next_word(&patterns, &pattern)) {
        if (compile(pattern) != NULL) {
            fail_msg("%.*s is valid", SLICE_ARGS(pattern));
        }
    }
}

static void the_old_dialect_keeps_its_results(void **state)
{
    (void)state;
    uint64_t work = 0;
    assert_null(regex_new(slice_of_string("\\p{L}"), REGEX_OLD_DIALECT, &work));
    assert_null(regex_new(slice_of_string("(?i)ա"), REGEX_OLD_DIALECT, &work));
    struct regex *regex = regex_new(slice_of_string("(?i)k\\w"), REGEX_OLD_DIALECT, &work);
    assert_true(regex_matches(regex, slice_of_string("K\u0378")));
    assert_int_equal(work, 0);
    regex_free(regex);
}

static void long_and_deep_patterns_are_invalid(void **state)
{
    (void)state;
    char pattern[REGEX_PATTERN_SIZE_MAX + 1];
    memset(pattern, 'a', sizeof pattern);
    assert_null(compile(slice_of(pattern, sizeof pattern)));
    check(slice_of(pattern, REGEX_PATTERN_SIZE_MAX), "a", false);
    memset(pattern + 1, '*', sizeof pattern - 1);
    assert_null(compile(slice_of(pattern, REGEX_PATTERN_SIZE_MAX)));
    memset(pattern, '(', 4000);
    memset(pattern + 4000, ')', 4000);
    assert_null(compile(slice_of(pattern, 8000)));
}

/* The model of a pattern: bit j of ends[i] says that it matches the text from i to j. */
struct relation {
    uint8_t ends[TEXT_SIZE + 1];
};

static struct relation identity(void)
{
    struct relation result;
    for (int i = 0; i <= TEXT_SIZE; i++) {
        result.ends[i] = (uint8_t)(1 << i);
    }
    return result;
}

static struct relation either(struct relation a, struct relation b)
{
    for (int i = 0; i <= TEXT_SIZE; i++) {
        a.ends[i] |= b.ends[i];
    }
    return a;
}

static struct relation sequence(struct relation a, struct relation b)
{
    struct relation result = {0};
    for (int i = 0; i <= TEXT_SIZE; i++) {
        for (int j = 0; j <= TEXT_SIZE; j++) {
            result.ends[i] |= (a.ends[i] >> j & 1) ? b.ends[j] : 0;
        }
    }
    return result;
}

static struct relation random_atom(struct prng *prng, const char *text, struct buf *pattern)
{
    const char atom = "aabb.^$"[prng_between(prng, 0, 6)];
    buf_put_u8(pattern, (uint8_t)atom);
    struct relation result = {0};
    for (int i = 0; i <= TEXT_SIZE; i++) {
        if (i < TEXT_SIZE && (atom == '.' || atom == text[i])) {
            result.ends[i] = (uint8_t)(2 << i);
        } else if ((atom == '^' && i == 0) || (atom == '$' && i == TEXT_SIZE)) {
            result.ends[i] = (uint8_t)(1 << i);
        }
    }
    return result;
}

static struct relation random_repetition(struct prng *prng, struct relation operand,
                                         struct buf *pattern)
{
    enum { MANY = TEXT_SIZE + 2 };
    static const struct {
        const char *text;
        int min;
        int max;
    } forms[] = {{"*", 0, MANY}, {"+", 1, MANY},  {"?", 0, 1},     {"{0}", 0, 0},
                 {"{2}", 2, 2},  {"{0,2}", 0, 2}, {"{2,4}", 2, 4}, {"{2,}?", 2, MANY}};
    const size_t form = prng_between(prng, 0, sizeof forms / sizeof forms[0] - 1);
    buf_print(pattern, "%s", forms[form].text);
    struct relation result = identity();
    for (int i = 0; i < forms[form].max; i++) {
        result = sequence(result, i < forms[form].min ? operand : either(operand, identity()));
    }
    return result;
}

static struct relation random_pattern(struct prng *prng, const char *text, int depth,
                                      struct buf *pattern)
{
    struct relation result = {0};
    struct relation branch = identity();
    for (uint64_t left = prng_between(prng, 0, 5); left > 0; left--) {
        if (prng_chance(prng, 1, 5)) {
            buf_put_u8(pattern, '|');
            result = either(result, branch);
            branch = identity();
            continue;
        }
        struct relation item;
        if (depth > 0 && prng_chance(prng, 1, 3)) {
            buf_put_u8(pattern, '(');
            item = random_pattern(prng, text, depth - 1, pattern);
            buf_put_u8(pattern, ')');
        } else {
            item = random_atom(prng, text, pattern);
        }
        if (prng_chance(prng, 1, 2)) {
            item = random_repetition(prng, item, pattern);
        }
        branch = sequence(branch, item);
    }
    return either(result, branch);
}

static void random_patterns_match_as_the_model_does(void **state)
{
    (void)state;
    struct prng prng;
    seed(&prng);
    for (int round = 0; round < 5000; round++) {
        char text[TEXT_SIZE + 1] = "";
        for (int i = 0; i < TEXT_SIZE; i++) {
            text[i] = prng_chance(&prng, 1, 2) ? 'a' : 'b';
        }
        struct buf pattern = {0};
        buf_print(&pattern, "^(");
        const struct relation model = random_pattern(&prng, text, 2, &pattern);
        buf_print(&pattern, ")$");
        check(buf_slice(&pattern), text, model.ends[0] >> TEXT_SIZE & 1);
        bool ends_at_the_end = false;
        for (int i = 0; i <= TEXT_SIZE; i++) {
            ends_at_the_end |= model.ends[i] >> TEXT_SIZE & 1;
        }
        check(slice_of(pattern.data + 1, pattern.size - 1), text, ends_at_the_end);
        buf_done(&pattern);
    }
}

static void random_bytes_do_not_crash_the_compiler(void **state)
{
    (void)state;
    static const char bytes[] = "(())[[]]{}?*+|^$.\\\\-:,<>12abixpLP\303\251";
    struct prng prng;
    seed(&prng);
    for (int round = 0; round < 50000; round++) {
        char pattern[10];
        for (size_t i = 0; i < sizeof pattern; i++) {
            pattern[i] = bytes[prng_between(&prng, 0, sizeof bytes - 1)];
        }
        const size_t size = prng_between(&prng, 1, sizeof pattern);
        struct regex *regex = compile(slice_of(pattern + sizeof pattern - size, size));
        if (regex != NULL) {
            (void)regex_matches(regex, slice_of(bytes, sizeof bytes));
        }
        regex_free(regex);
    }
}

struct counting_pauser {
    struct pauser pauser;
    int count;
};

static void count_pause(struct pauser *pauser)
{
    CONTAINER_OF(pauser, struct counting_pauser, pauser)->count++;
    pausing.budget = 100000;
}

static void nested_repetitions_finish_and_pause_on_a_long_text(void **state)
{
    (void)state;
    char text[50000] = "";
    memset(text, 'a', sizeof text - 1);
    struct counting_pauser counting = {.pauser = {.pause = count_pause, .allocations = INT64_MAX}};
    pause_begin(&counting.pauser);
    check(slice_of_string("((a*)*|a+)+b"), text, false);
    pause_end();
    assert_true(counting.count > 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patterns_match_as_in_redis),
        cmocka_unit_test(malformed_and_unsupported_patterns_are_invalid),
        cmocka_unit_test(the_old_dialect_keeps_its_results),
        cmocka_unit_test(long_and_deep_patterns_are_invalid),
        cmocka_unit_test(random_patterns_match_as_the_model_does),
        cmocka_unit_test(random_bytes_do_not_crash_the_compiler),
        cmocka_unit_test(nested_repetitions_finish_and_pause_on_a_long_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

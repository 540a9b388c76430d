/*
 * Compares patterns, numbers and common subsequences with simpler implementations. Unusual cases
 * were tried on redis-server 7.0.15.
 */
#include "base/assert.h"
#include "base/bytes.h"
#include "base/glob.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/prng.h"
#include "store/encoding/command.h"
#include "store/strings/lcs.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* The bytes of a string literal, which may contain zeros. */
#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

enum { RANDOM_SIZE_MAX = 400 };

static struct prng seeded(uint64_t seed)
{
    print_message("# seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    return prng;
}

/* Returns up to size_max random bytes of the alphabet. */
static struct slice random_bytes(struct prng *prng, const char *alphabet, size_t size_max,
                                 uint8_t room[RANDOM_SIZE_MAX])
{
    size_t size = prng_between(prng, 0, size_max);
    for (size_t i = 0; i < size; i++) {
        room[i] = (uint8_t)alphabet[prng_between(prng, 0, strlen(alphabet) - 1)];
    }
    return slice_of(room, size);
}

static struct slice rest_of(struct slice bytes, size_t from)
{
    return slice_of(bytes.data + from, bytes.size - from);
}

/* ---- patterns ---- */

/* Finds out which bytes match the first element of the pattern, and returns its size. */
static size_t reference_element(struct slice pattern, bool fits[256])
{
    const uint8_t *at = pattern.data;
    memset(fits, 0, 256);
    if (at[0] == '?') {
        memset(fits, 1, 256);
        return 1;
    }
    if (at[0] != '[') {
        size_t size = at[0] == '\\' && pattern.size > 1 ? 2 : 1;
        fits[at[size - 1]] = true;
        return size;
    }
    size_t i = 1;
    bool negated = pattern.size > 1 && at[1] == '^';
    i += negated;
    while (i < pattern.size && at[i] != ']') {
        if (at[i] == '\\' && i + 1 < pattern.size) {
            fits[at[i + 1]] = true;
            i += 2;
        } else if (i + 2 < pattern.size && at[i + 1] == '-') {
            for (int value = -128; value < 128; value++) {
                int one = (int8_t)at[i];
                int other = (int8_t)at[i + 2];
                bool within = (one <= value && value <= other) || (other <= value && value <= one);
                fits[(uint8_t)value] = fits[(uint8_t)value] || within;
            }
            i += 3;
        } else {
            fits[at[i]] = true;
            i++;
        }
    }
    for (size_t value = 0; value < 256; value++) {
        fits[value] = fits[value] != negated;
    }
    return i < pattern.size ? i + 1 : i;
}

/* Tries every possibility. Recursion is fine, since pattern and text have only a few bytes. */
static bool reference_matches(struct slice pattern, struct slice text)
{
    if (pattern.size == 0) {
        return text.size == 0;
    }
    if (pattern.data[0] == '*') {
        return reference_matches(rest_of(pattern, 1), text) ||
               (text.size > 0 && reference_matches(pattern, rest_of(text, 1)));
    }
    bool fits[256];
    size_t size = reference_element(pattern, fits);
    return text.size > 0 && fits[text.data[0]] &&
           reference_matches(rest_of(pattern, size), rest_of(text, 1));
}

static void patterns_match_as_an_exhaustive_search_does(void **state)
{
    (void)state;
    static const char *const patterns[] = {"ab*", "ab*?", "abc*?[]^-\\", "[]^-\\ab",
                                           "\x01\x7f\x80\xff[]-^*"};
    static const char *const texts[] = {"ab", "abc", "abcd[]^-\\*?", "\x01\x7f\x80\xff"};
    struct prng prng = seeded(601);
    unsigned fitting = 0;
    for (unsigned i = 0; i < 200000; i++) {
        uint8_t pattern_room[RANDOM_SIZE_MAX];
        uint8_t text_room[RANDOM_SIZE_MAX];
        struct slice pattern =
            random_bytes(&prng, patterns[prng_between(&prng, 0, 4)], 9, pattern_room);
        struct slice text = random_bytes(&prng, texts[prng_between(&prng, 0, 3)], 8, text_room);
        if (text.size > 0) {
            bool fits = reference_matches(pattern, text);
            fitting += fits;
            assert_int_equal(glob_matches(pattern, text), fits);
            assert_true(!fits || slice_has_prefix(text, glob_prefix(pattern)));
        }
    }
    assert_in_range(fitting, 5000, 195000);
}

/* The pattern has more elements than a word has bits. No text may influence the result for the
 * next. */
static void a_long_pattern_can_be_used_for_many_texts(void **state)
{
    (void)state;
    enum { SIZE_MAX_HERE = 200 };
    uint8_t pattern[SIZE_MAX_HERE + 2];
    uint8_t text[SIZE_MAX_HERE + 1];
    memset(pattern, 'a', sizeof pattern);
    memset(text, 'a', sizeof text);
    pattern[0] = '*';
    for (size_t size = 60; size <= SIZE_MAX_HERE; size++) {
        pattern[size] = 'b';
        pattern[size + 1] = '?';
        struct glob *glob = glob_new(slice_of(pattern, size + 2));
        for (size_t i = size - 1; i < SIZE_MAX_HERE; i++) {
            text[i] = 'b';
            assert_false(glob_fits(glob, slice_of(text, i + 1)));
            assert_true(glob_fits(glob, slice_of(text, i + 2)));
            assert_false(glob_fits(glob, slice_of(text, size)));
            text[i] = 'a';
        }
        glob_free(glob);
        pattern[size] = 'a';
        pattern[size + 1] = 'a';
    }
}

struct glob_case {
    struct slice pattern;
    struct slice text;
    bool fits;
};

static void unusual_patterns_match_as_in_redis(void **state)
{
    (void)state;
    const struct glob_case cases[] = {
        /* An empty text. */
        {BYTES(""), BYTES(""), true},
        {BYTES("*"), BYTES(""), true},
        {BYTES("**"), BYTES(""), false},
        {BYTES(""), BYTES("a"), false},
        {BYTES("a**"), BYTES("a"), true},
        /* Unclosed and empty classes. */
        {BYTES("["), BYTES("["), false},
        {BYTES("[^"), BYTES("x"), true},
        {BYTES("[^"), BYTES("xy"), false},
        {BYTES("[abc"), BYTES("c"), true},
        {BYTES("[]"), BYTES("]"), false},
        {BYTES("[^]"), BYTES("]"), true},
        {BYTES("[]a]"), BYTES("a]"), false},
        {BYTES("[\\]]"), BYTES("]"), true},
        {BYTES("[\\"), BYTES("\\"), true},
        {BYTES("[a^]"), BYTES("^"), true},
        /* Reversed and incomplete ranges, and ranges with a bracket or a backslash as a bound. */
        {BYTES("[c-a]"), BYTES("b"), true},
        {BYTES("[a-"), BYTES("-"), true},
        {BYTES("[-a]"), BYTES("-"), true},
        {BYTES("[a-]"), BYTES("^"), true},
        {BYTES("[a-]"), BYTES("-"), false},
        {BYTES("[\\a-c]"), BYTES("b"), false},
        {BYTES("[\\a-c]"), BYTES("-"), true},
        /* Redis compares signed bytes, so a range from 0x80 to 0x7f contains 0. */
        {BYTES("[\x7f-\x80]"), BYTES("\x00"), true},
        {BYTES("[a-\xff]"), BYTES("z"), false},
        {BYTES("[\x80-\xff]"), BYTES("\xc3"), true},
        /* Backslashes and zeros. */
        {BYTES("a\\"), BYTES("a\\"), true},
        {BYTES("\\*"), BYTES("*"), true},
        {BYTES("\\*"), BYTES("a"), false},
        {BYTES("\\\\"), BYTES("\\"), true},
        {BYTES("a\0?"), BYTES("a\0\0"), true},
        {BYTES("a\0b"), BYTES("a\0c"), false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (glob_matches(cases[i].pattern, cases[i].text) != cases[i].fits) {
            fail_msg("case %zu: %.*s", i, (int)cases[i].pattern.size, cases[i].pattern.data);
        }
    }
}

/* A search that branches at each star would never end. */
static void many_stars_are_as_fast_as_one(void **state)
{
    (void)state;
    enum { STARS = 2000, TEXT = 4096 };
    uint8_t pattern[2 * STARS + 1];
    uint8_t text[TEXT];
    for (size_t i = 0; i < STARS; i++) {
        pattern[2 * i] = '*';
        pattern[2 * i + 1] = 'a';
    }
    pattern[sizeof pattern - 1] = 'b';
    memset(text, 'a', sizeof text);
    assert_false(glob_matches(slice_of(pattern, sizeof pattern), slice_of(text, TEXT)));
    text[TEXT - 1] = 'b';
    assert_true(glob_matches(slice_of(pattern, sizeof pattern), slice_of(text, TEXT)));
}

/* ---- numbers ---- */

static void assert_text(const struct buf *buf, const char *text)
{
    assert_int_equal(buf->size, strlen(text));
    assert_memory_equal(buf->data, text, buf->size);
}

static void a_formatted_number_parses_to_the_same_number(void **state)
{
    (void)state;
    struct prng prng = seeded(602);
    struct buf text = {0};
    for (unsigned i = 0; i < 200000; i++) {
        int64_t value = (int64_t)(prng_next(&prng) >> prng_between(&prng, 0, 63));
        value = prng_chance(&prng, 1, 2) ? value : (int64_t)(0 - (uint64_t)value);
        char expected[32];
        (void)snprintf(expected, sizeof expected, "%lld", (long long)value);
        buf_clear(&text);
        number_format(value, &text);
        assert_text(&text, expected);
        int64_t parsed = 0;
        assert_true(number_parse(buf_slice(&text), &parsed));
        assert_true(parsed == value);
    }
    buf_done(&text);
}

/* Another text for the same number would change when the number is stored again. */
static void only_the_canonical_text_of_a_number_parses(void **state)
{
    (void)state;
    static const char *const numbers[] = {"0", "1", "-1", "9223372036854775807",
                                          "-9223372036854775808"};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        int64_t value;
        struct buf text = {0};
        assert_true(number_parse(slice_of_string(numbers[i]), &value));
        number_format(value, &text);
        assert_text(&text, numbers[i]);
        buf_done(&text);
    }
    const struct slice others[] = {
        BYTES(""),     BYTES("-"),
        BYTES("-0"),   BYTES("00"),
        BYTES("01"),   BYTES("-01"),
        BYTES("+1"),   BYTES(" 1"),
        BYTES("1 "),   BYTES("1\n"),
        BYTES("--1"),  BYTES("1-"),
        BYTES("1.0"),  BYTES("1e3"),
        BYTES("0x10"), BYTES("1\0"),
        BYTES("\0"),   BYTES("9223372036854775808"),
        BYTES("/"),    BYTES("-9223372036854775809"),
        BYTES(":"),    BYTES("9999999999999999999"),
        BYTES("a"),    BYTES("18446744073709551617"),
        BYTES("\xb1"), BYTES("99999999999999999999"),
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        int64_t value = 77;
        if (number_parse(others[i], &value) || value != 77) {
            fail_msg("taken for a number: %.*s", (int)others[i].size, others[i].data);
        }
    }
}

/* ---- common subsequences ---- */

enum { ROW = RANDOM_SIZE_MAX + 1 };

/* The usual table, with a number in each cell. */
static void reference_table(struct slice a, struct slice b, uint32_t table[ROW][ROW])
{
    for (size_t i = 0; i <= a.size; i++) {
        for (size_t j = 0; j <= b.size; j++) {
            if (i == 0 || j == 0) {
                table[i][j] = 0;
            } else if (a.data[i - 1] == b.data[j - 1]) {
                table[i][j] = table[i - 1][j - 1] + 1;
            } else {
                uint32_t above = table[i - 1][j];
                uint32_t left = table[i][j - 1];
                table[i][j] = above > left ? above : left;
            }
        }
    }
}

/* Goes back through the table from its end, to the left if both ways are equally good. Returns the
 * matches, with neighbouring ones joined to ranges. */
static void reference_matches_of(struct slice a, struct slice b, uint32_t table[ROW][ROW],
                                 uint32_t size_min, struct buf *out)
{
    size_t i = a.size;
    size_t j = b.size;
    uint32_t size = 0; /* of the range that begins at (i, j) */
    while (true) {
        bool match = i > 0 && j > 0 && a.data[i - 1] == b.data[j - 1];
        if (match) {
            i--;
            j--;
            size++;
            continue;
        }
        if (size > 0 && size >= size_min) {
            lcs_match_encode(
                &(struct lcs_match){
                    .first = {(uint32_t)i, (uint32_t)j},
                    .last = {(uint32_t)i + size - 1, (uint32_t)j + size - 1},
                },
                out);
        }
        size = 0;
        if (i == 0 || j == 0) {
            return;
        }
        bool up = table[i - 1][j] > table[i][j - 1];
        i -= up;
        j -= !up;
    }
}

/* The ranges of `a`, and those of `b`, must spell `bytes`. The last range comes first in `matches`.
 */
static void assert_matches_spell(struct slice matches, const struct slice sides[2],
                                 struct slice bytes)
{
    struct reader reader = reader_of(matches);
    struct lcs_match match;
    size_t left = bytes.size;
    while (lcs_match_next(&reader, &match)) {
        size_t size = match.last[0] + 1 - match.first[0];
        assert_int_equal(match.last[1] + 1 - match.first[1], size);
        assert_true(size <= left);
        left -= size;
        for (size_t side = 0; side < 2; side++) {
            assert_true(match.last[side] < sides[side].size);
            assert_memory_equal(sides[side].data + match.first[side], bytes.data + left, size);
        }
    }
    assert_int_equal(left, 0);
}

static void check_lcs(struct slice a, struct slice b, uint32_t size_min, uint32_t table[ROW][ROW])
{
    struct buf bytes = {0};
    struct buf all = {0};
    struct buf some = {0};
    struct buf expected = {0};
    reference_table(a, b, table);
    uint32_t size = table[a.size][b.size];
    assert_int_equal(lcs_find(a, b, 0, NULL, NULL), size);
    assert_int_equal(lcs_find(a, b, 0, &bytes, &all), size);
    assert_int_equal(bytes.size, size);
    assert_matches_spell(buf_slice(&all), (struct slice[]){a, b}, buf_slice(&bytes));
    assert_int_equal(lcs_find(a, b, size_min, NULL, &some), size);
    reference_matches_of(a, b, table, size_min, &expected);
    assert_true(slice_equal(buf_slice(&some), buf_slice(&expected)));
    buf_done(&bytes);
    buf_done(&all);
    buf_done(&some);
    buf_done(&expected);
}

static void the_subsequence_agrees_with_a_full_table(void **state)
{
    (void)state;
    static const char *const alphabets[] = {"a", "ab", "abcd", "abcdefghijklmnopqrstuvwxyz"};
    static const size_t sizes[] = {3, 20, 64, 65, 130};
    struct prng prng = seeded(603);
    uint32_t (*table)[ROW] = memory_new(ROW, sizeof *table);
    for (unsigned i = 0; i < 2000; i++) {
        uint8_t a_room[RANDOM_SIZE_MAX];
        uint8_t b_room[RANDOM_SIZE_MAX];
        const char *alphabet = alphabets[prng_between(&prng, 0, 3)];
        struct slice a = random_bytes(&prng, alphabet, sizes[prng_between(&prng, 0, 4)], a_room);
        struct slice b = random_bytes(&prng, alphabet, sizes[prng_between(&prng, 0, 4)], b_room);
        check_lcs(a, b, (uint32_t)prng_between(&prng, 0, 4), table);
        check_lcs(a, a, (uint32_t)a.size, table);
    }
    free(table);
}

static void among_equally_long_subsequences_it_returns_that_of_redis(void **state)
{
    (void)state;
    struct buf bytes = {0};
    struct buf matches = {0};
    assert_int_equal(lcs_find(BYTES("ohmytext"), BYTES("mynewtext"), 4, &bytes, &matches), 6);
    assert_text(&bytes, "mytext");
    struct reader reader = reader_of(buf_slice(&matches));
    struct lcs_match match;
    assert_true(lcs_match_next(&reader, &match));
    assert_int_equal(match.first[0], 4);
    assert_int_equal(match.last[0], 7);
    assert_int_equal(match.first[1], 5);
    assert_int_equal(match.last[1], 8);
    assert_false(lcs_match_next(&reader, &match));
    buf_clear(&bytes);
    assert_int_equal(lcs_find(BYTES("ab"), BYTES("ba"), 0, &bytes, NULL), 1);
    assert_text(&bytes, "b");
    buf_done(&bytes);
    buf_done(&matches);
}

/* Bytes that the buffers have before must stay. */
static void the_largest_inputs_work(void **state)
{
    (void)state;
    enum { SIZE = 11584 };
    STATIC_CHECK((SIZE + 1) * (SIZE + 1) <= LCS_CELLS_MAX, "it may be asked for");
    STATIC_CHECK((SIZE + 2) * (SIZE + 2) > LCS_CELLS_MAX, "it is the largest");
    struct prng prng = seeded(604);
    uint8_t *room = memory_new(1, SIZE);
    for (size_t i = 0; i < SIZE; i++) {
        room[i] = (uint8_t)prng_next(&prng);
    }
    struct slice a = slice_of(room, SIZE);
    struct buf bytes = {0};
    buf_put_u8(&bytes, 'x');
    assert_int_equal(lcs_find(a, a, 0, &bytes, NULL), SIZE);
    assert_int_equal(bytes.size, 1 + SIZE);
    assert_int_equal(bytes.data[0], 'x');
    assert_memory_equal(bytes.data + 1, room, SIZE);
    buf_done(&bytes);
    free(room);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patterns_match_as_an_exhaustive_search_does),
        cmocka_unit_test(unusual_patterns_match_as_in_redis),
        cmocka_unit_test(a_long_pattern_can_be_used_for_many_texts),
        cmocka_unit_test(many_stars_are_as_fast_as_one),
        cmocka_unit_test(a_formatted_number_parses_to_the_same_number),
        cmocka_unit_test(only_the_canonical_text_of_a_number_parses),
        cmocka_unit_test(the_subsequence_agrees_with_a_full_table),
        cmocka_unit_test(among_equally_long_subsequences_it_returns_that_of_redis),
        cmocka_unit_test(the_largest_inputs_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

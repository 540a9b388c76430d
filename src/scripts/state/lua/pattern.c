/*
 * A pattern is a sequence of items without alternatives, so only repetitions leave a choice. The
 * search keeps a stack of these choices, and after a mismatch tries the next length of the newest.
 */
#include "scripts/state/lua/pattern.h"

#include <ctype.h>

enum { REPORTED_COMPARISONS = 4096 };

const char pattern_too_complex[] = "a pattern can have at most 8192 repetitions";

/* A repetition that can still take another length. */
struct choice {
    size_t at;         /* where the repetition ends in the text */
    size_t shortest;   /* a greedy one may shrink until it ends there */
    uint32_t unclosed; /* the captures before it */
    uint32_t item;     /* in the pattern: what is repeated, */
    uint32_t suffix;   /* and the character that says how */
    uint8_t capture_count;
};

struct matcher {
    struct pattern_search *search;
    size_t at;   /* in the text */
    size_t item; /* in the pattern */
    struct choice *choices;
    size_t choice_count;
};

static void count(struct pattern_search *search, uint64_t comparisons)
{
    search->comparisons += comparisons;
    if (search->comparisons >= REPORTED_COMPARISONS) {
        const uint64_t all = search->comparisons;
        search->comparisons = 0;
        search->spend(search, all);
    }
}

static bool fail(struct matcher *matcher, const char *error)
{
    matcher->search->error = error;
    return false;
}

/* ---- single bytes ---- */

static const struct {
    char letter;
    int (*has)(int byte);
} classes[] = {{'a', isalpha}, {'d', isdigit}, {'s', isspace}, {'w', isalnum}, {'c', iscntrl},
               {'l', islower}, {'p', ispunct}, {'u', isupper}, {'x', isxdigit}};

/* `letter` follows a "%". An upper-case class is the complement, and other bytes are themselves. */
static bool is_in_class(uint8_t byte, uint8_t letter)
{
    const int lower = tolower(letter);
    for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++) {
        if (classes[i].letter == lower) {
            return (classes[i].has(byte) != 0) == (lower == letter);
        }
    }
    return lower == 'z' ? (byte == 0) == (lower == letter) : byte == letter;
}

/* `set` has the bytes between the brackets. */
static bool is_in_set(uint8_t byte, const uint8_t *set, size_t size)
{
    const bool is_complement = set[0] == '^';
    bool is_member = false;
    for (size_t i = is_complement; i < size && !is_member;) {
        if (set[i] == '%') {
            is_member = is_in_class(byte, set[i + 1]);
            i += 2;
        } else if (i + 2 < size && set[i + 1] == '-') {
            is_member = set[i] <= byte && byte <= set[i + 2];
            i += 3;
        } else {
            is_member = set[i++] == byte;
        }
    }
    return is_member != is_complement;
}

/* Finds the end of the item that stands for one byte. Returns false after an error. */
static bool find_item_end(struct matcher *matcher, size_t item, size_t *ret_end)
{
    const char *pattern = matcher->search->pattern;
    size_t at = item + 1;
    if (pattern[item] == '%' && pattern[at++] == '\0') {
        return fail(matcher, "malformed pattern (ends with '%')");
    }
    if (pattern[item] == '[') {
        at += pattern[at] == '^';
        for (const size_t first = at; at == first || pattern[at] != ']';) {
            if (pattern[at] == '\0') {
                return fail(matcher, "malformed pattern (missing ']')");
            }
            at += pattern[at] == '%' && pattern[at + 1] != '\0' ? 2 : 1;
        }
        at++;
    }
    count(matcher->search, at - item);
    *ret_end = at;
    return true;
}

/* Whether the text has a byte at `at` that the pattern from `item` to `end` stands for. */
static bool has_byte(struct pattern_search *search, size_t at, size_t item, size_t end)
{
    const uint8_t *bytes = (const uint8_t *)search->pattern + item;
    if (at >= search->text.size) {
        return false;
    }
    count(search, end - item);
    const uint8_t byte = search->text.data[at];
    if (bytes[0] == '[') {
        return is_in_set(byte, bytes + 1, end - item - 2);
    }
    return bytes[0] == '%' ? is_in_class(byte, bytes[1]) : bytes[0] == '.' || bytes[0] == byte;
}

/* ---- items. Each function moves on if it matches, and otherwise returns false. ---- */

static bool match_repeated(struct matcher *matcher)
{
    struct pattern_search *search = matcher->search;
    const size_t item = matcher->item;
    size_t suffix = 0;
    if (!find_item_end(matcher, item, &suffix)) {
        return false;
    }
    const char how = search->pattern[suffix];
    if (how != '?' && how != '*' && how != '+' && how != '-') {
        matcher->item = suffix;
        return has_byte(search, matcher->at++, item, suffix);
    }
    const size_t shortest = matcher->at + (how == '+');
    const size_t longest = how == '-' ? matcher->at : how == '?' ? matcher->at + 1 : SIZE_MAX;
    while (matcher->at < longest && has_byte(search, matcher->at, item, suffix)) {
        matcher->at++;
    }
    if (how == '-' || matcher->at > shortest) {
        if (matcher->choice_count == PATTERN_CHOICES_MAX) {
            return fail(matcher, pattern_too_complex);
        }
        matcher->choices[matcher->choice_count++] = (struct choice){
            .at = matcher->at,
            .shortest = shortest,
            .unclosed = search->unclosed,
            .item = (uint32_t)item,
            .suffix = (uint32_t)suffix,
            .capture_count = (uint8_t)search->capture_count,
        };
    }
    matcher->item = suffix + 1;
    return matcher->at >= shortest;
}

static bool open_capture(struct matcher *matcher)
{
    struct pattern_search *search = matcher->search;
    if (search->capture_count == PATTERN_CAPTURES_MAX) {
        return fail(matcher, "too many captures");
    }
    const bool is_position = search->pattern[matcher->item + 1] == ')';
    search->unclosed |= is_position ? 0 : UINT32_C(1) << search->capture_count;
    search->captures[search->capture_count++] =
        (struct pattern_capture){.from = matcher->at, .is_position = is_position};
    matcher->item += is_position ? 2 : 1;
    return true;
}

static bool close_capture(struct matcher *matcher)
{
    struct pattern_search *search = matcher->search;
    if (search->unclosed == 0) {
        return fail(matcher, "invalid pattern capture");
    }
    const int newest = 31 - __builtin_clz(search->unclosed);
    search->unclosed &= ~(UINT32_C(1) << newest);
    search->captures[newest].end = matcher->at;
    matcher->item++;
    return true;
}

/* "%1": the text of an earlier capture. */
static bool match_capture(struct matcher *matcher, char digit)
{
    struct pattern_search *search = matcher->search;
    const unsigned number = (unsigned)(digit - '1');
    if (number >= search->capture_count || (search->unclosed >> number & 1) != 0) {
        return fail(matcher, "invalid capture index");
    }
    const struct pattern_capture *capture = &search->captures[number];
    const size_t size = capture->end - capture->from;
    if (capture->is_position || size > search->text.size - matcher->at) {
        return false;
    }
    count(search, 1 + size / 16);
    const uint8_t *here = search->text.data + matcher->at;
    matcher->at += size;
    matcher->item += 2;
    return memcmp(search->text.data + capture->from, here, size) == 0;
}

/* "%b()": from an opening byte to the one that closes it. */
static bool match_balanced(struct matcher *matcher)
{
    const struct slice text = matcher->search->text;
    const uint8_t *pair = (const uint8_t *)matcher->search->pattern + matcher->item + 2;
    if (pair[0] == '\0' || pair[1] == '\0') {
        return fail(matcher, "unbalanced pattern");
    }
    if (matcher->at == text.size || text.data[matcher->at++] != pair[0]) {
        return false;
    }
    size_t depth = 1;
    for (; depth > 0 && matcher->at < text.size; matcher->at++) {
        const uint8_t byte = text.data[matcher->at];
        depth = byte == pair[1] ? depth - 1 : depth + (byte == pair[0]);
        count(matcher->search, 1);
    }
    matcher->item += 4;
    return depth == 0;
}

/* "%f[set]": between a byte that is not in the set and one that is. Zeros surround the text. */
static bool match_frontier(struct matcher *matcher)
{
    const struct slice text = matcher->search->text;
    const size_t bracket = matcher->item + 2;
    const uint8_t *set = (const uint8_t *)matcher->search->pattern + bracket;
    if (set[0] != '[') {
        return fail(matcher, "missing '[' after '%f' in pattern");
    }
    if (!find_item_end(matcher, bracket, &matcher->item)) {
        return false;
    }
    const size_t size = matcher->item - bracket - 2;
    return !is_in_set(matcher->at == 0 ? 0 : text.data[matcher->at - 1], set + 1, size) &&
           is_in_set(matcher->at == text.size ? 0 : text.data[matcher->at], set + 1, size);
}

static bool match_item(struct matcher *matcher)
{
    const char *item = matcher->search->pattern + matcher->item;
    if (item[0] == '(' || item[0] == ')') {
        return item[0] == '(' ? open_capture(matcher) : close_capture(matcher);
    }
    if (item[0] == '$' && item[1] == '\0') {
        matcher->item++;
        return matcher->at == matcher->search->text.size;
    }
    if (item[0] == '%' && (item[1] == 'b' || item[1] == 'f')) {
        return item[1] == 'b' ? match_balanced(matcher) : match_frontier(matcher);
    }
    return item[0] == '%' && item[1] >= '0' && item[1] <= '9' ? match_capture(matcher, item[1])
                                                              : match_repeated(matcher);
}

/* ---- the search ---- */

/* Gives the newest repetition that has another length this length. Returns false if none has. */
static bool backtrack(struct matcher *matcher)
{
    struct pattern_search *search = matcher->search;
    for (; matcher->choice_count > 0; matcher->choice_count--) {
        struct choice *choice = &matcher->choices[matcher->choice_count - 1];
        const bool is_lazy = search->pattern[choice->suffix] == '-';
        if (is_lazy ? has_byte(search, choice->at, choice->item, choice->suffix)
                    : choice->at > choice->shortest) {
            choice->at = is_lazy ? choice->at + 1 : choice->at - 1;
            matcher->at = choice->at;
            matcher->item = choice->suffix + 1U;
            search->unclosed = choice->unclosed;
            search->capture_count = choice->capture_count;
            return true;
        }
    }
    return false;
}

static bool match_rest(struct matcher *matcher)
{
    struct pattern_search *search = matcher->search;
    while (search->pattern[matcher->item] != '\0') {
        count(search, 1);
        if (!match_item(matcher) && (search->error != NULL || !backtrack(matcher))) {
            return false;
        }
    }
    return true;
}

bool pattern_find(struct pattern_search *search, size_t from)
{
    struct choice choices[PATTERN_CHOICES_MAX];
    const size_t last = search->is_anchored ? from : search->text.size;
    search->error = NULL;
    for (size_t at = from; at <= last && search->error == NULL; at++) {
        struct matcher matcher = {.search = search, .at = at, .choices = choices};
        search->capture_count = 0;
        search->unclosed = 0;
        if (match_rest(&matcher)) {
            search->from = at;
            search->end = matcher.at;
            return true;
        }
    }
    return false;
}

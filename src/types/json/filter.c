/*
 * Evaluates the conditions of filters. A comparison holds if it holds for any match of its paths,
 * and "!=" is the opposite of "==". Only scalars of the same type have an order.
 */
#include "types/json/matcher.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "store/commands/operations.h"
#include "types/json/equality.h"

#include <stdlib.h>

enum {
    COMPARE_WORK = 30,
    COMPILED_SIZE = 16, /* Compiling a pattern also costs as much as matching this many bytes. */
    RIGHT_VALUES_MAX = LIMIT(64 * 1024, 64),
    UNORDERED = 2,
};

/* ---- comparing ---- */

static void count_comparison(struct matcher *matcher, const uint8_t *a, const uint8_t *b)
{
    const bool are_strings = packed_type(a) == IS_STRING && packed_type(b) == IS_STRING;
    matcher->document.work +=
        COMPARE_WORK + (are_strings ? least(packed_size(a), packed_size(b)) / 4 : 0);
}

/* Returns -1, 0, 1 or UNORDERED. */
static int order_of(struct matcher *matcher, const uint8_t *a, const uint8_t *b)
{
    int order;
    count_comparison(matcher, a, b);
    if (packed_is_number(a) && packed_is_number(b)) {
        order = packed_compare_numbers(a, b);
    } else if (packed_type(a) != packed_type(b) || packed_is_container(a)) {
        return UNORDERED;
    } else if (packed_type(a) == IS_STRING) {
        order = slice_compare(packed_content(a), packed_content(b));
    } else {
        order = *a - *b;
    }
    return (order > 0) - (order < 0);
}

struct limited_equality {
    struct equality equality;
    struct matcher *matcher;
};

static bool on_pair(struct equality *equality, const uint8_t *a, const uint8_t *b)
{
    struct matcher *matcher = CONTAINER_OF(equality, struct limited_equality, equality)->matcher;
    if (!matcher_spend(matcher)) {
        return false;
    }
    if (!packed_is_container(a) || packed_type(a) != packed_type(b)) {
        count_comparison(matcher, a, b);
    }
    return true;
}

bool values_are_equal(struct matcher *matcher, const uint8_t *a, const uint8_t *b)
{
    struct limited_equality limited = {
        {.a = &matcher->document, .b = &matcher->document, .on_pair = on_pair}, matcher};
    return equality_holds(&limited.equality, a, b);
}

/* ---- regular expressions ---- */

/* Returns the expression of the "=~" with this number, or NULL if the value is no valid pattern. */
static struct regex *compile(struct matcher *matcher, uint32_t number, const uint8_t *source)
{
    if (packed_type(source) != IS_STRING) {
        return NULL;
    }
    if (matcher->patterns == NULL) {
        matcher->patterns = memory_new(PATH_PATTERNS_MAX, sizeof *matcher->patterns);
    }
    struct compiled_pattern *pattern = &matcher->patterns[number];
    uint64_t *work = &matcher->document.work;
    if (pattern->source == source) {
        return pattern->regex;
    }
    regex_free(pattern->regex);
    *pattern = (struct compiled_pattern){source,
                                         regex_new(packed_content(source), matcher->dialect, work)};
    *work += PATTERN_BYTE_WORK * packed_size(source);
    if (pattern->regex != NULL) {
        *work += regex_work_per_byte(pattern->regex) * COMPILED_SIZE;
    } else if (matcher->dialect == REGEX_UNICODE) {
        matcher->error = "ERR a filter's regular expression is malformed, unsupported or too large";
    }
    return pattern->regex;
}

static bool text_matches(struct matcher *matcher, uint32_t number, const uint8_t *text,
                         const uint8_t *source)
{
    struct regex *regex = packed_type(text) == IS_STRING ? compile(matcher, number, source) : NULL;
    if (regex == NULL) {
        return false;
    }
    matcher->document.work += regex_work_per_byte(regex) * packed_size(text);
    return matcher_spend(matcher) && regex_matches(regex, packed_content(text));
}

struct pattern_check {
    struct match_sink sink;
    struct matcher *matcher;
    uint32_t number;
};

static bool on_pattern(struct match_sink *sink, const uint8_t *value)
{
    struct pattern_check *check = CONTAINER_OF(sink, struct pattern_check, sink);
    (void)compile(check->matcher, check->number, value);
    return matcher_spend(check->matcher);
}

void filter_check_patterns(struct matcher *matcher)
{
    const struct path *path = &matcher->path;
    matcher->document.work += path_node_count(path);
    for (uint32_t at = 1; at <= path_node_count(path); at++) {
        const struct path_node *term = path_pattern(path, path_node(path, at));
        if (term != NULL && term->kind == PATH_ROOT) {
            struct pattern_check check = {
                {.on_match = on_pattern}, matcher, path_node(path, at)->value};
            (void)match_segments(matcher, &check.sink, term->child, matcher->root, 0);
        }
    }
}

void filter_free_patterns(struct matcher *matcher)
{
    for (size_t i = 0; matcher->patterns != NULL && i < PATH_PATTERNS_MAX; i++) {
        regex_free(matcher->patterns[i].regex);
    }
    free(matcher->patterns);
    matcher->patterns = NULL;
}

/* ---- conditions ---- */

/* Passes the values of a term to a sink. */
static void match_term(struct matcher *matcher, const struct path_node *term,
                       const uint8_t *current, struct match_sink *sink)
{
    if (term->kind == PATH_LITERAL) {
        (void)sink->on_match(sink, matcher->path.values.data + term->value);
    } else {
        (void)match_segments(matcher, sink, term->child,
                             term->kind == PATH_ROOT ? matcher->root : current, 0);
    }
}

static bool compare(struct matcher *matcher, const struct path_node *node, const uint8_t *a,
                    const uint8_t *b)
{
    if (node->kind == PATH_MATCHES) {
        return text_matches(matcher, node->value, a, b);
    }
    if (node->kind == PATH_EQUAL || node->kind == PATH_UNEQUAL) {
        return values_are_equal(matcher, a, b);
    }
    const int order = order_of(matcher, a, b);
    return order == 0 ? node->kind == PATH_AT_MOST || node->kind == PATH_AT_LEAST
           : node->kind == PATH_LESS || node->kind == PATH_AT_MOST ? order == -1
                                                                   : order == 1;
}

struct comparison {
    struct match_sink sink;
    struct matcher *matcher;
    const struct path_node *node;
    const uint8_t *first; /* of the values on the right side */
    struct buf others;    /* the addresses of the rest */
    bool holds;
};

static bool on_right_value(struct match_sink *sink, const uint8_t *value)
{
    struct comparison *comparison = CONTAINER_OF(sink, struct comparison, sink);
    if (comparison->node->kind == PATH_MATCHES && comparison->matcher->dialect == REGEX_UNICODE) {
        /* An invalid pattern is an error even if the left side has no string. */
        (void)compile(comparison->matcher, comparison->node->value, value);
    }
    if (comparison->first == NULL) {
        comparison->first = value;
    } else if (comparison->others.size < RIGHT_VALUES_MAX * sizeof value) {
        buf_append(&comparison->others, &value, sizeof value);
    } else {
        comparison->matcher->error = too_many_matches_error;
    }
    return comparison->matcher->error == NULL;
}

static bool on_left_value(struct match_sink *sink, const uint8_t *value)
{
    struct comparison *comparison = CONTAINER_OF(sink, struct comparison, sink);
    struct matcher *matcher = comparison->matcher;
    const struct path_node *node = comparison->node;
    const uint8_t *right = comparison->first;
    comparison->holds = node->kind == PATH_EXISTS || compare(matcher, node, value, right);
    for (size_t at = 0; at < comparison->others.size && !comparison->holds && matcher_step(matcher);
         at += sizeof right) {
        memcpy(&right, comparison->others.data + at, sizeof right);
        comparison->holds = compare(matcher, node, value, right);
    }
    return !comparison->holds;
}

/* Collects the right side first, because matching one side within the other would deepen the
 * recursion. */
static bool comparison_holds(struct matcher *matcher, const struct path_node *node,
                             const uint8_t *current)
{
    struct comparison comparison = {
        .sink.on_match = on_right_value, .matcher = matcher, .node = node};
    const struct path_node *left = path_node(&matcher->path, node->child);
    for (uint32_t at = left->next; at != 0; at = path_node(&matcher->path, at)->next) {
        matcher->document.work += COMPARE_WORK;
        match_term(matcher, path_node(&matcher->path, at), current, &comparison.sink);
    }
    if (comparison.first != NULL || node->kind == PATH_EXISTS) {
        comparison.sink.on_match = on_left_value;
        match_term(matcher, left, current, &comparison.sink);
    }
    buf_done(&comparison.others);
    return comparison.holds != (node->kind == PATH_UNEQUAL);
}

/* The parser has limited the nesting of conditions. */
bool filter_holds(struct matcher *matcher, uint32_t condition, const uint8_t *current)
{
    const struct path_node *node = path_node(&matcher->path, condition);
    matcher->document.work += COMPARE_WORK;
    switch (node->kind) {
    case PATH_OR:
    case PATH_AND:
        for (uint32_t at = node->child; at != 0; at = path_node(&matcher->path, at)->next) {
            if (filter_holds(matcher, at, current) == (node->kind == PATH_OR)) {
                return node->kind == PATH_OR;
            }
        }
        return node->kind == PATH_AND;
    case PATH_NOT:
        return !filter_holds(matcher, node->child, current);
    default:
        return comparison_holds(matcher, node, current);
    }
}

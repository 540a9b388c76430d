/*
 * Finds the hash fields and JSON paths that a write names. They are the arguments that the syntax
 * in the command's row calls "field" and "path", so a new command needs no code here.
 *
 * A write of a whole key, such as DEL, names no part. Neither does the JSON text of an argument.
 */
#include "tools/data_reader/logged_writes.h"

#include "base/number.h"
#include "redis/state/syntax.h"
#include "store/commands/call.h"
#include "types/json/path.h"

#include <strings.h>

/* ---- paths ---- */

static bool selects_any(const struct path_node *selector)
{
    return selector->kind == PATH_WILDCARD || selector->kind == PATH_FILTER;
}

static bool selectors_overlap(const struct path *left_path, const struct path_node *left,
                              const struct path *right_path, const struct path_node *right)
{
    if (selects_any(left) || selects_any(right)) {
        return true;
    }
    if (left->kind == PATH_NAME || right->kind == PATH_NAME) {
        return left->kind == right->kind &&
               slice_equal(packed_content(left_path->values.data + left->value),
                           packed_content(right_path->values.data + right->value));
    }
    return left->kind == PATH_SLICE || right->kind == PATH_SLICE || left->start == right->start;
}

static bool segments_overlap(const struct path *left, uint32_t left_segment,
                             const struct path *right, uint32_t right_segment)
{
    for (uint32_t i = path_node(left, left_segment)->child; i != 0; i = path_node(left, i)->next) {
        for (uint32_t j = path_node(right, right_segment)->child; j != 0;
             j = path_node(right, j)->next) {
            if (selectors_overlap(left, path_node(left, i), right, path_node(right, j))) {
                return true;
            }
        }
    }
    return false;
}

/* Bit n of `states` is set if the written path so far can end after n segments of the wanted one.
 * A ".." never stands for the last wanted segment, or $..stock would be below $.price. */
static bool path_is_within(const struct path *written, const struct path *wanted)
{
    uint64_t states = 1;
    for (uint32_t step = written->first; step != 0; step = path_node(written, step)->next) {
        const bool skips = path_node(written, step)->kind == PATH_DESCENDANTS;
        uint64_t next = 0;
        uint64_t bit = 1;
        for (uint32_t at = wanted->first; at != 0; at = path_node(wanted, at)->next, bit <<= 1) {
            if ((states & (skips ? 2 * bit - 1 : bit)) != 0 &&
                segments_overlap(written, step, wanted, at)) {
                next |= bit << 1;
            }
            next |= path_node(wanted, at)->kind == PATH_DESCENDANTS ? states & bit : 0;
        }
        if ((next & bit) != 0) {
            return true;
        }
        states = next;
    }
    return wanted->first == 0;
}

static bool path_matches(struct slice text, const struct path *wanted)
{
    struct path written = {0};
    const bool matches = path_parse(&written, text) && path_is_within(&written, wanted);
    path_done(&written);
    return matches;
}

/* ---- assigning arguments to the syntax ---- */

struct walk {
    const struct write_filter *filter;
    struct reader arguments;
    size_t left;      /* arguments */
    struct slice key; /* the last one so far */
    bool is_found;
};

static struct slice next_argument(struct walk *walk)
{
    walk->left--;
    return reader_sized(&walk->arguments);
}

static bool is_named(const struct syntax_argument *syntax, const char *name)
{
    return slice_equal(syntax->name, slice_of_string(name));
}

static void take_value(struct walk *walk, const struct syntax_argument *syntax)
{
    const struct write_filter *filter = walk->filter;
    const struct slice value = next_argument(walk);
    if (is_named(syntax, "key")) {
        walk->key = value;
    } else if (!walk->is_found &&
               (filter->path != NULL
                    ? is_named(syntax, "path") && path_matches(value, filter->path)
                    : is_named(syntax, "field") && slice_equal(value, filter->field))) {
        walk->is_found = write_filter_has_key(filter, walk->key);
    }
}

/* Whether the argument begins with this keyword, or with any keyword if `word` is NULL. */
static bool begins_with(const struct syntax_argument *syntax, const struct slice *word)
{
    if (syntax->token.size > 0) {
        return word == NULL || (word->size == syntax->token.size &&
                                strncasecmp((const char *)word->data,
                                            (const char *)syntax->token.data, word->size) == 0);
    }
    const char *rest = syntax->group;
    for (struct syntax_argument inner; rest != NULL && syntax_next(&rest, &inner);) {
        if (begins_with(&inner, word)) {
            return true;
        }
        rest = syntax_is_choice(syntax->group) ? rest : NULL;
    }
    return false;
}

/* Finds the argument in `rest` whose keyword is the next word of the command. */
static bool find_option(const struct walk *walk, const char *rest,
                        struct syntax_argument *ret_syntax)
{
    struct reader ahead = walk->arguments;
    const struct slice word = reader_sized(&ahead);
    while (walk->left > 0 && syntax_next(&rest, ret_syntax)) {
        if (begins_with(ret_syntax, &word)) {
            return true;
        }
    }
    return false;
}

static size_t count_required(const char *rest)
{
    size_t count = 0;
    for (struct syntax_argument syntax; syntax_next(&rest, &syntax);) {
        count += !syntax.is_optional;
    }
    return count;
}

static void take_sequence(struct walk *walk, const char *rest, size_t reserved);

/* Takes at least one word. The last `reserved` words belong to later arguments. */
static void take_argument(struct walk *walk, const struct syntax_argument *syntax, size_t reserved)
{
    struct syntax_argument chosen;
    if (syntax->token.size > 0) {
        (void)next_argument(walk);
    }
    if (walk->left == 0 || (syntax->group == NULL && syntax->name.size == 0)) {
        return;
    }
    do {
        const size_t before = walk->left;
        if (syntax->group == NULL) {
            take_value(walk, syntax);
        } else if (!syntax_is_choice(syntax->group)) {
            take_sequence(walk, syntax->group, reserved);
        } else if (find_option(walk, syntax->group, &chosen)) {
            take_argument(walk, &chosen, reserved);
        }
        if (walk->left == before) {
            (void)next_argument(walk);
        }
    } while (syntax->is_multiple && !syntax->repeats_token && walk->left > reserved);
}

/* Takes "numfields field...", which options may follow, after its first word. */
static void take_counted(struct walk *walk, const char **rest)
{
    int64_t count = 0;
    struct syntax_argument syntax;
    (void)number_parse(next_argument(walk), &count);
    if (syntax_next(rest, &syntax)) {
        syntax.is_multiple = false;
        for (; count > 0 && walk->left > 0; count--) {
            take_argument(walk, &syntax, 0);
        }
    }
}

/* Arguments with keywords may come in any order, and the others only in that of the syntax. */
static void take_sequence(struct walk *walk, const char *rest, size_t reserved)
{
    const char *at = rest;
    for (struct syntax_argument syntax; walk->left > 0 && syntax_next(&rest, &syntax); at = rest) {
        const size_t needed = reserved + count_required(rest);
        if (begins_with(&syntax, NULL)) {
            while (find_option(walk, at, &syntax)) {
                take_argument(walk, &syntax, reserved);
            }
        } else if (is_named(&syntax, "numfields")) {
            take_counted(walk, &rest);
        } else if (!syntax.is_optional || walk->left > needed) {
            take_argument(walk, &syntax, needed);
        }
    }
}

bool named_parts_match(const struct command *command, const struct write_filter *filter)
{
    const struct command_row *row = command_row(command);
    /* Stream entries and search indexes have fields, too. */
    if (command->operation != OPERATION_CALL || row->syntax == NULL || row->group == NULL ||
        strcmp(row->group, filter->path != NULL ? "json" : "hash") != 0) {
        return false;
    }
    struct walk walk = {.filter = filter, .arguments = reader_of(command->arguments)};
    walk.left = reader_count_sized(walk.arguments);
    take_sequence(&walk, row->syntax, 0);
    /* A path that is left out is the root. */
    return walk.is_found || (filter->path != NULL && filter->path->first == 0);
}

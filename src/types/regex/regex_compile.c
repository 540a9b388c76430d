/*
 * Thompson's construction in one pass, without a syntax tree. An operator rewrites the code of its
 * operand, which is always at the end of the program:
 *
 *     x|y    split L; x; jump END; L: y; END:
 *     x?     split END; x; END:
 *     x+     L: x; split L
 *
 * x* is (x+)?, and x{2,4} is xx(x(x)?)?. Only the existence of a match counts, so groups capture
 * nothing, and lazy repetitions equal greedy ones.
 *
 * The first error sets `failed`, which ends all loops.
 */
#include "types/regex/regex_compile.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/pause.h"
#include "base/utf8.h"
#include "types/regex/regex_unicode.h"

#include <stdlib.h>

enum {
    INSTRUCTIONS_MAX = 10000,
    RANGES_MAX = 30000, /* limits the stored ranges, and the range tests for one character */
    /* Instructions that may be moved or copied in all. Without this limit, nested operators would
     * take quadratic time. */
    COPIES_MAX = 100000,
    WORK_MAX = 10 * 1000 * 1000, /* for Unicode classes */
    DEPTH_MAX = 250,
    NAMES_MAX = 128,
    UNBOUNDED = INT32_MAX,
    NONE = -1,
};
STATIC_CHECK(INSTRUCTIONS_MAX <= INT16_MAX, "offsets have 16 bits");
STATIC_CHECK(RANGES_MAX <= UINT16_MAX, "indexes of ranges have 16 bits");

enum { IGNORE_CASE = 1 << 0, MULTI_LINE = 1 << 1, DOT_ALL = 1 << 2 };

struct group {
    int start;     /* of its code */
    int branch;    /* the start of the current alternative */
    int last_jump; /* to the end, or NONE. Until that is known, `offset` is the jump before it */
    unsigned flags;
};

struct compiler {
    struct slice rest; /* of the pattern, which is valid UTF-8 */
    bool failed;
    enum regex_dialect dialect;
    uint64_t work;
    struct regex_instruction *code;
    size_t capacity;
    int count;
    int operand; /* the start of the code that a repetition would apply to, or NONE */
    int copies;
    struct regex_ranges ranges;
    struct group *group; /* the innermost one; the whole pattern is groups[0] */
    struct group *groups;
    struct slice *names;
    size_t name_count;
};

/* A character, or else an escape such as \d or \b. */
struct symbol {
    uint32_t character;
    uint8_t property;
    uint8_t position;
};

static void require(struct compiler *compiler, bool condition)
{
    compiler->failed |= !condition;
}

/* ---- reading the pattern ---- */

static bool comes_next(const struct compiler *compiler, const char *text)
{
    for (size_t i = 0; text[i] != '\0'; i++) {
        if (i == compiler->rest.size || compiler->rest.data[i] != (uint8_t)text[i]) {
            return false;
        }
    }
    return true;
}

static void advance(struct compiler *compiler, size_t size)
{
    compiler->rest = slice_of(compiler->rest.data + size, compiler->rest.size - size);
}

static bool skip(struct compiler *compiler, const char *text)
{
    const bool is_next = comes_next(compiler, text);
    advance(compiler, is_next ? strlen(text) : 0);
    return is_next;
}

/* Fails at the end of the pattern. */
static uint32_t take(struct compiler *compiler)
{
    uint32_t character = 0;
    const size_t size = utf8_next(compiler->rest, &character);
    require(compiler, size > 0);
    advance(compiler, size);
    return character;
}

/* Takes the text before a delimiter, and the delimiter. */
static struct slice take_until(struct compiler *compiler, const char *delimiter)
{
    struct slice text = slice_of(compiler->rest.data, 0);
    while (!compiler->failed && !skip(compiler, delimiter)) {
        (void)take(compiler);
        text.size = (size_t)(compiler->rest.data - text.data);
    }
    return text;
}

/* Takes from `digits_min` to `digits_max` digits. */
static int take_number(struct compiler *compiler, int base, size_t digits_min, size_t digits_max)
{
    int64_t number = 0;
    size_t count = 0;
    for (; count < least(digits_max, compiler->rest.size); count++) {
        const int digit = number_hex_digit(compiler->rest.data[count]);
        if (digit < 0 || digit >= base) {
            break;
        }
        number = (int64_t)least((uint64_t)(number * base + digit), UNBOUNDED);
    }
    require(compiler, count >= digits_min && number < UNBOUNDED);
    advance(compiler, count);
    return (int)number;
}

/* Takes this many hexadecimal digits, or any number of them in braces. */
static struct symbol take_code_point(struct compiler *compiler, size_t digits)
{
    const bool has_braces = skip(compiler, "{");
    const int code = take_number(compiler, 16, has_braces ? 1 : digits,
                                 has_braces ? REGEX_PATTERN_SIZE_MAX : digits);
    require(compiler, !has_braces || skip(compiler, "}"));
    require(compiler, code <= REGEX_CHARACTER_MAX && (code < 0xd800 || code > 0xdfff));
    return (struct symbol){.character = (uint32_t)code};
}

static struct symbol take_symbol(struct compiler *compiler)
{
    static const struct {
        uint8_t letter;
        struct symbol symbol;
    } escapes[] = {
        {'a', {.character = '\a'}},
        {'f', {.character = '\f'}},
        {'n', {.character = '\n'}},
        {'r', {.character = '\r'}},
        {'t', {.character = '\t'}},
        {'v', {.character = '\v'}},
        {'d', {.property = REGEX_DIGIT}},
        {'D', {.property = REGEX_NOT_DIGIT}},
        {'s', {.property = REGEX_SPACE}},
        {'S', {.property = REGEX_NOT_SPACE}},
        {'w', {.property = REGEX_WORD}},
        {'W', {.property = REGEX_NOT_WORD}},
        {'A', {.position = REGEX_TEXT_START}},
        {'z', {.position = REGEX_TEXT_END}},
        {'b', {.position = REGEX_BOUNDARY}},
        {'B', {.position = REGEX_NOT_BOUNDARY}},
    };
    const bool is_escape = skip(compiler, "\\");
    const uint32_t character = take(compiler);
    if (!is_escape) {
        return (struct symbol){.character = character};
    }
    if (character == 'x' || character == 'u' || character == 'U') {
        return take_code_point(compiler, character == 'x' ? 2 : character == 'u' ? 4 : 8);
    }
    for (size_t i = 0; i < sizeof escapes / sizeof escapes[0]; i++) {
        if (escapes[i].letter == character) {
            return escapes[i].symbol;
        }
    }
    /* In Rust, \< and \> are assertions. */
    require(compiler, character < 0x80 && !regex_is_alphanumeric(character) && character != '<' &&
                          character != '>');
    return (struct symbol){.character = character};
}

/* ---- writing code ---- */

static void emit(struct compiler *compiler, struct regex_instruction instruction)
{
    require(compiler, compiler->count < INSTRUCTIONS_MAX);
    if (!compiler->failed) {
        compiler->code = memory_make_room(compiler->code, (size_t)compiler->count,
                                          &compiler->capacity, sizeof instruction);
        compiler->code[compiler->count++] = instruction;
    }
}

static void count_copies(struct compiler *compiler, int count)
{
    pause_point(4 * (uint64_t)count);
    compiler->copies += count;
    require(compiler, compiler->copies <= COPIES_MAX);
}

/* Inserts a split at `start`, which skips the code from there on and `extra` more instructions. */
static void insert_split(struct compiler *compiler, int start, int extra)
{
    const int size = compiler->count - start;
    const struct regex_instruction split = regex_branch(REGEX_SPLIT, 1 + size + extra);
    count_copies(compiler, size);
    emit(compiler, split);
    if (!compiler->failed) {
        memmove(compiler->code + start + 1, compiler->code + start, (size_t)size * sizeof split);
        compiler->code[start] = split;
    }
}

static void emit_copy(struct compiler *compiler, int start, int size)
{
    count_copies(compiler, size);
    for (int i = 0; i < size && !compiler->failed; i++) {
        emit(compiler, compiler->code[start + i]);
    }
}

/* ---- characters and classes ---- */

static void count_work(struct compiler *compiler, uint64_t work)
{
    pause_point(work / 2);
    compiler->work += work;
    require(compiler, compiler->work <= WORK_MAX && compiler->ranges.count <= RANGES_MAX);
}

static void add_range(struct compiler *compiler, uint32_t first, uint32_t last)
{
    pause_point(50);
    if (!(compiler->group->flags & IGNORE_CASE)) {
        regex_ranges_add(&compiler->ranges, first, last);
    } else if (compiler->dialect == REGEX_UNICODE) {
        count_work(compiler, unicode_add_folded(&compiler->ranges, first, last));
    } else {
        require(compiler, regex_ranges_add_folded(&compiler->ranges, first, last));
    }
    require(compiler, compiler->ranges.count <= RANGES_MAX);
}

/* Adds the characters of \p or \P, if one of these comes next. */
static bool add_unicode_class(struct compiler *compiler)
{
    const bool is_negated = comes_next(compiler, "\\P");
    if (compiler->dialect == REGEX_OLD_DIALECT || !skip(compiler, is_negated ? "\\P" : "\\p")) {
        return false;
    }
    const size_t begin = compiler->ranges.count;
    struct slice name = slice_of(compiler->rest.data, 1);
    if (take(compiler) == '{') {
        name = take_until(compiler, "}");
    }
    const bool folds = (compiler->group->flags & IGNORE_CASE) != 0;
    const uint64_t work = compiler->failed ? 0 : unicode_add_class(&compiler->ranges, name, folds);
    require(compiler, work > 0);
    count_work(compiler, work);
    if (is_negated) {
        regex_ranges_invert(&compiler->ranges, begin);
    }
    return true;
}

/* Emits a class with the ranges that were added since `first_range`. */
static void emit_class(struct compiler *compiler, bool is_negated, uint8_t properties,
                       size_t first_range)
{
    const size_t range_count = compiler->ranges.count - first_range;
    if (compiler->dialect == REGEX_UNICODE && range_count > 2) {
        count_work(compiler, UNICODE_RANGE_WORK * range_count);
        regex_ranges_merge(&compiler->ranges, first_range);
    }
    compiler->operand = compiler->count;
    emit(compiler, (struct regex_instruction){
                       .operation = is_negated ? REGEX_NOT_IN : REGEX_IN,
                       .bits = properties,
                       .first_range = (uint16_t)first_range,
                       .range_count = (uint16_t)(compiler->ranges.count - first_range),
                   });
}

static void compile_symbol(struct compiler *compiler, struct symbol symbol)
{
    const size_t first_range = compiler->ranges.count;
    if (symbol.position != 0) {
        compiler->operand = compiler->count;
        emit(compiler,
             (struct regex_instruction){.operation = REGEX_ASSERT, .bits = symbol.position});
        return;
    }
    if (symbol.property == 0) {
        add_range(compiler, symbol.character, symbol.character);
    }
    emit_class(compiler, false, symbol.property, first_range);
}

static void compile_dot(struct compiler *compiler)
{
    const size_t first_range = compiler->ranges.count;
    if (!(compiler->group->flags & DOT_ALL)) {
        add_range(compiler, '\n', '\n');
    }
    emit_class(compiler, true, 0, first_range);
}

/* Continues after "[:". */
static void add_named_class(struct compiler *compiler)
{
    const bool is_negated = skip(compiler, "^");
    const struct slice bounds = regex_named_class(take_until(compiler, ":]"));
    require(compiler, bounds.size > 0);
    require(compiler, !is_negated || !(compiler->group->flags & IGNORE_CASE));
    const size_t begin = compiler->ranges.count;
    for (size_t i = 0; i < bounds.size; i += 2) {
        add_range(compiler, bounds.data[i], bounds.data[i + 1]);
    }
    if (is_negated) {
        regex_ranges_invert(&compiler->ranges, begin);
        require(compiler, compiler->ranges.count <= RANGES_MAX);
    }
}

/* Adds a character or a range. For an escape such as \d, returns its property instead. */
static uint8_t add_class_member(struct compiler *compiler)
{
    /* These begin a nested class or a set operation. */
    require(compiler, !comes_next(compiler, "[") && !comes_next(compiler, "&&") &&
                          !comes_next(compiler, "--") && !comes_next(compiler, "~~"));
    const struct symbol first = take_symbol(compiler);
    struct symbol last = first;
    if (!comes_next(compiler, "-]") && !comes_next(compiler, "--") && skip(compiler, "-")) {
        last = take_symbol(compiler);
        require(compiler, first.property == 0 && last.property == 0);
    }
    require(compiler, first.position == 0 && last.position == 0);
    require(compiler, first.character <= last.character);
    if (first.property == 0 && !compiler->failed) {
        add_range(compiler, first.character, last.character);
    }
    return first.property;
}

/* Continues after "[". */
static void compile_class(struct compiler *compiler)
{
    const size_t first_range = compiler->ranges.count;
    const bool is_negated = skip(compiler, "^");
    uint8_t properties = 0;
    /* At the start, these are literals, and do not begin a range. */
    if (skip(compiler, "]")) {
        add_range(compiler, ']', ']');
    } else {
        while (skip(compiler, "-")) {
            add_range(compiler, '-', '-');
        }
    }
    while (!compiler->failed && !skip(compiler, "]")) {
        if (skip(compiler, "[:")) {
            add_named_class(compiler);
        } else if (add_unicode_class(compiler)) {
            /* A class cannot begin a range. */
            require(compiler, !comes_next(compiler, "-") || comes_next(compiler, "-]"));
        } else {
            properties |= add_class_member(compiler);
        }
    }
    emit_class(compiler, is_negated, properties, first_range);
}

/* ---- repetitions ---- */

static void repeat(struct compiler *compiler, int min, int max)
{
    (void)skip(compiler, "?");
    require(compiler, compiler->operand != NONE && min <= max);
    const int start = compiler->operand;
    const int size = compiler->count - start;
    if (compiler->failed || size == 0) {
        return;
    }
    if (max == 0) {
        compiler->count = start;
        return;
    }
    /* The operand's code is the first copy. */
    for (int i = 1; i < min && !compiler->failed; i++) {
        emit_copy(compiler, start, size);
    }
    if (max == UNBOUNDED) {
        emit(compiler, regex_branch(REGEX_SPLIT, -size));
    } else {
        int optional = max - (min == 0 ? 1 : min);
        require(compiler, optional <= INSTRUCTIONS_MAX);
        for (; optional > 0 && !compiler->failed; optional--) {
            emit(compiler, regex_branch(REGEX_SPLIT, optional * (1 + size)));
            emit_copy(compiler, start, size);
        }
    }
    if (min == 0) {
        insert_split(compiler, start, 0);
    }
}

/* Continues after "{". */
static void compile_counts(struct compiler *compiler)
{
    const int min = take_number(compiler, 10, 1, REGEX_PATTERN_SIZE_MAX);
    int max = min;
    if (skip(compiler, ",")) {
        const bool is_open = comes_next(compiler, "}");
        max = is_open ? UNBOUNDED : take_number(compiler, 10, 1, REGEX_PATTERN_SIZE_MAX);
    }
    require(compiler, skip(compiler, "}"));
    repeat(compiler, min, max);
}

/* ---- groups ---- */

/* Continues after "<". A name has no effect, but must be valid and unique. */
static void take_name(struct compiler *compiler)
{
    const struct slice name = take_until(compiler, ">");
    require(compiler, regex_is_group_name(name) && compiler->name_count < NAMES_MAX);
    for (size_t i = 0; i < compiler->name_count; i++) {
        require(compiler, !slice_equal(compiler->names[i], name));
    }
    if (!compiler->failed) {
        compiler->names[compiler->name_count++] = name;
    }
}

/* Takes flags such as "i-s", up to a ":" or ")". Returns the flags that then apply. */
static unsigned take_flags(struct compiler *compiler)
{
    unsigned flags = compiler->group->flags;
    unsigned seen = 0;
    bool is_clearing = false;
    while (!compiler->failed && !comes_next(compiler, ":") && !comes_next(compiler, ")")) {
        is_clearing = is_clearing || skip(compiler, "-");
        const uint32_t letter = take(compiler);
        const unsigned flag = letter == 'i'   ? IGNORE_CASE
                              : letter == 'm' ? MULTI_LINE
                              : letter == 's' ? DOT_ALL
                                              : 0;
        require(compiler, flag != 0 && (seen & flag) == 0);
        seen |= flag;
        flags = is_clearing ? flags & ~flag : flags | flag;
    }
    return flags;
}

/* Continues after "(". */
static void open_group(struct compiler *compiler)
{
    unsigned flags = compiler->group->flags;
    compiler->operand = NONE;
    if (skip(compiler, "?P<") || skip(compiler, "?<")) {
        take_name(compiler);
    } else if (skip(compiler, "?")) {
        require(compiler, !comes_next(compiler, ")"));
        flags = take_flags(compiler);
        if (take(compiler) == ')') {
            compiler->group->flags = flags;
            return;
        }
    }
    require(compiler, compiler->group < compiler->groups + DEPTH_MAX);
    if (!compiler->failed) {
        *++compiler->group = (struct group){
            .start = compiler->count, .branch = compiler->count, .last_jump = NONE, .flags = flags};
    }
}

static void begin_alternative(struct compiler *compiler)
{
    struct group *group = compiler->group;
    insert_split(compiler, group->branch, 1);
    emit(compiler, regex_branch(REGEX_JUMP, group->last_jump));
    group->last_jump = compiler->count - 1;
    group->branch = compiler->count;
    compiler->operand = NONE;
}

/* Points the jumps of the group's alternatives to the end of the code. */
static void join_alternatives(struct compiler *compiler)
{
    for (int jump = compiler->group->last_jump; jump != NONE && !compiler->failed;) {
        const int previous = compiler->code[jump].offset;
        compiler->code[jump] = regex_branch(REGEX_JUMP, compiler->count - jump);
        jump = previous;
    }
}

static void close_group(struct compiler *compiler)
{
    require(compiler, compiler->group > compiler->groups);
    if (!compiler->failed) {
        join_alternatives(compiler);
        compiler->operand = compiler->group->start;
        compiler->group--;
    }
}

/* ---- patterns ---- */

static void compile_next(struct compiler *compiler)
{
    const bool is_multi_line = (compiler->group->flags & MULTI_LINE) != 0;
    const size_t first_range = compiler->ranges.count;
    if (skip(compiler, "(")) {
        open_group(compiler);
    } else if (skip(compiler, ")")) {
        close_group(compiler);
    } else if (skip(compiler, "|")) {
        begin_alternative(compiler);
    } else if (skip(compiler, "*")) {
        repeat(compiler, 0, UNBOUNDED);
    } else if (skip(compiler, "+")) {
        repeat(compiler, 1, UNBOUNDED);
    } else if (skip(compiler, "?")) {
        repeat(compiler, 0, 1);
    } else if (skip(compiler, "{")) {
        compile_counts(compiler);
    } else if (skip(compiler, "[")) {
        compile_class(compiler);
    } else if (skip(compiler, ".")) {
        compile_dot(compiler);
    } else if (skip(compiler, "^")) {
        const uint8_t position = is_multi_line ? REGEX_LINE_START : REGEX_TEXT_START;
        compile_symbol(compiler, (struct symbol){.position = position});
    } else if (skip(compiler, "$")) {
        const uint8_t position = is_multi_line ? REGEX_LINE_END : REGEX_TEXT_END;
        compile_symbol(compiler, (struct symbol){.position = position});
    } else if (add_unicode_class(compiler)) {
        emit_class(compiler, false, 0, first_range);
    } else {
        compile_symbol(compiler, take_symbol(compiler));
    }
}

bool regex_compile(struct slice pattern, enum regex_dialect dialect, uint64_t *work,
                   struct regex_program *ret_program)
{
    if (pattern.size > REGEX_PATTERN_SIZE_MAX || !utf8_is_valid(pattern)) {
        return false;
    }
    struct group groups[1 + DEPTH_MAX];
    struct slice names[NAMES_MAX];
    groups[0] = (struct group){.last_jump = NONE};
    struct compiler compiler = {.rest = pattern,
                                .dialect = dialect,
                                .operand = NONE,
                                .group = groups,
                                .groups = groups,
                                .names = names};
    while (compiler.rest.size > 0 && !compiler.failed) {
        pause_point(30);
        compile_next(&compiler);
    }
    require(&compiler, compiler.group == groups);
    join_alternatives(&compiler);
    emit(&compiler, (struct regex_instruction){.operation = REGEX_MATCH});

    struct regex_program program = {.code = compiler.code,
                                    .count = (size_t)compiler.count,
                                    .ranges = compiler.ranges.at,
                                    .dialect = dialect};
    *work += compiler.work;
    for (size_t i = 0; i < program.count; i++) {
        const size_t count = program.code[i].range_count;
        program.range_tests +=
            dialect == REGEX_UNICODE ? least(count, REGEX_TESTED_RANGES_MAX) : count;
    }
    if (compiler.failed || program.range_tests > RANGES_MAX) {
        regex_program_done(&program);
        return false;
    }
    *ret_program = program;
    return true;
}

void regex_program_done(struct regex_program *program)
{
    free(program->code);
    free(program->ranges);
}

/* Parses expressions by precedence climbing. FORMULA_DEPTH_MAX bounds the recursion. */
#include "search/state/aggregate/functions.h"

#include "base/amounts.h"
#include "base/pause.h"

#include <math.h>

enum binding {
    BINDS_OR,
    BINDS_AND,
    BINDS_COMPARISON,
    BINDS_SUM,
    BINDS_PRODUCT,
    BINDS_POWER,
    BINDS_SIGN
};

static const struct {
    char text[3];
    enum binding binding;
} infixes[INFIX_NONE] = {
    [INFIX_OR] = {"||", BINDS_OR},
    [INFIX_AND] = {"&&", BINDS_AND},
    [INFIX_EQUAL] = {"==", BINDS_COMPARISON},
    [INFIX_UNEQUAL] = {"!=", BINDS_COMPARISON},
    [INFIX_AT_MOST] = {"<=", BINDS_COMPARISON},
    [INFIX_AT_LEAST] = {">=", BINDS_COMPARISON},
    [INFIX_LESS] = {"<", BINDS_COMPARISON},
    [INFIX_GREATER] = {">", BINDS_COMPARISON},
    [INFIX_PLUS] = {"+", BINDS_SUM},
    [INFIX_MINUS] = {"-", BINDS_SUM},
    [INFIX_TIMES] = {"*", BINDS_PRODUCT},
    [INFIX_DIVIDE] = {"/", BINDS_PRODUCT},
    [INFIX_MODULO] = {"%", BINDS_PRODUCT},
    [INFIX_POWER] = {"^", BINDS_POWER},
};

struct parser {
    struct formula_scope *scope;
    struct slice text;
    size_t at;
    unsigned depth;
    /* A syntax error names the offset of the last token, and the text of the last operand. */
    size_t token_offset;
    struct slice word;
};

static struct formula *parse_chain(struct parser *parser, enum binding loosest);

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

static bool is_name_byte(uint8_t byte)
{
    return is_digit(byte) || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z') || byte == '_' ||
           byte >= 0x80;
}

/* Returns 0 after the end. */
static uint8_t peek(const struct parser *parser, size_t ahead)
{
    return parser->at + ahead < parser->text.size ? parser->text.data[parser->at + ahead] : 0;
}

/* Skips whitespace, and returns the first byte of the next token. */
static uint8_t begin_token(struct parser *parser)
{
    while (parser->at < parser->text.size && peek(parser, 0) <= ' ') {
        parser->at++;
    }
    if (parser->at < parser->text.size) {
        parser->token_offset = parser->at;
    }
    return peek(parser, 0);
}

static bool take(struct parser *parser, uint8_t byte)
{
    const bool is_next = begin_token(parser) == byte;
    parser->at += is_next;
    return is_next;
}

static struct slice take_word(struct parser *parser, size_t size)
{
    parser->word = slice_of(parser->text.data + parser->at, size);
    parser->at += size;
    return parser->word;
}

static struct formula *syntax_error(const struct parser *parser)
{
    search_error_set(parser->scope->error, "Syntax error at offset %zu near '%.*s'",
                     parser->token_offset, SLICE_ARGS(parser->word));
    return NULL;
}

static struct formula *add(const struct parser *parser, struct formula formula)
{
    pause_point(PAUSE_SORT);
    struct formula *added = arena_new(parser->scope->arena, 1, sizeof *added);
    *added = formula;
    return added;
}

static struct formula *add_constant(const struct parser *parser, struct datum constant)
{
    return add(parser, (struct formula){.kind = FORMULA_CONSTANT, .constant = constant});
}

static struct formula *add_property(const struct parser *parser, struct slice name)
{
    struct formula formula = {.kind = FORMULA_PROPERTY, .property.name = name};
    const bool exists = parser->scope->on_property(parser->scope, name, &formula.property.column);
    return exists ? add(parser, formula) : NULL;
}

/* Only punctuation and whitespace can be escaped. Any other backslash stands for itself. */
static bool is_escape(const struct parser *parser, size_t ahead)
{
    const uint8_t next = peek(parser, ahead + 1);
    return peek(parser, ahead) == '\\' && next != 0 && (next == '_' || !is_name_byte(next));
}

/* Takes the text before a quote, or a name if `quote` is 0. Returns a copy without escapes. */
static struct slice take_escaped(struct parser *parser, uint8_t quote)
{
    size_t size = 0;
    while (parser->at + size < parser->text.size) {
        if (is_escape(parser, size)) {
            size++;
        } else if (quote == 0 ? !is_name_byte(peek(parser, size)) : peek(parser, size) == quote) {
            break;
        }
        size++;
    }
    uint8_t *copy = arena_new(parser->scope->arena, size, 1);
    size_t copied = 0;
    for (size_t i = 0; i < size; i++) {
        i += is_escape(parser, i);
        copy[copied++] = peek(parser, i);
    }
    take_word(parser, size);
    return slice_of(copy, copied);
}

static struct formula *parse_number(struct parser *parser)
{
    size_t size = 0;
    while (is_digit(peek(parser, size)) || peek(parser, size) == '.') {
        size++;
    }
    if ((peek(parser, size) | 0x20) == 'e') {
        size += peek(parser, size + 1) == '-' || peek(parser, size + 1) == '+' ? 2 : 1;
        while (is_digit(peek(parser, size))) {
            size++;
        }
    }
    const struct slice text = take_word(parser, size);
    double nearest;
    if (!number_parse_double_loosely(text, &nearest)) {
        return syntax_error(parser);
    }
    struct datum number = datum_parsed(text, nearest);
    if (number.shown.size > 0) {
        number.shown = arena_copy(parser->scope->arena, text);
    }
    return add_constant(parser, number);
}

static bool check_call(const struct formula_scope *scope, const struct formula_function *function,
                       size_t count)
{
    if (scope->is_replicated && function->is_local) {
        return search_fail(scope->error,
                           "Function '%s' is not supported in the FILTER of an index, because its "
                           "result may differ between servers",
                           function->name);
    }
    if (count >= function->count_min && count <= function->count_max) {
        return true;
    }
    if (function->count_min == function->count_max) {
        return search_fail(scope->error, "Function '%s' expects %u arguments, but got %zu",
                           function->name, function->count_min, count);
    }
    return search_fail(scope->error,
                       "Function '%s' expects between %u and %u arguments, but got %zu",
                       function->name, function->count_min, function->count_max, count);
}

static struct formula *parse_call(struct parser *parser, struct slice name)
{
    const struct formula_function *function = formula_function_named(name);
    if (function == NULL) {
        search_error_set(parser->scope->error, "Unknown function name '%.*s'", SLICE_ARGS(name));
        return NULL;
    }
    struct formula *call = add(parser, (struct formula){.kind = FORMULA_CALL});
    call->call.function = function;
    struct formula **link = &call->operand;
    while (!take(parser, ')')) {
        if (call->call.count++ > 0 && !take(parser, ',')) {
            return syntax_error(parser);
        }
        *link = parse_chain(parser, BINDS_OR);
        if (*link == NULL) {
            return NULL;
        }
        link = &(*link)->next;
    }
    if (!check_call(parser->scope, function, call->call.count)) {
        return NULL;
    }
    if (function->form == CALL_WITH_TERMS) {
        call->call.count++;
        *link = add_property(parser, slice_of_string(MATCHED_TERMS_PROPERTY));
        return *link == NULL ? NULL : call;
    }
    return call;
}

static struct formula *parse_symbol(struct parser *parser)
{
    const struct slice name = take_escaped(parser, 0);
    if (take(parser, '(')) {
        return parse_call(parser, name);
    }
    if (slice_equal_string(name, "NULL")) {
        return add_constant(parser, datum_null());
    }
    if (slice_is_word(name, "inf")) {
        return add_constant(parser, datum_number((double)INFINITY));
    }
    search_error_set(parser->scope->error, "Unknown symbol '%.*s'", SLICE_ARGS(name));
    return NULL;
}

static struct formula *parse_signed(struct parser *parser, double sign)
{
    struct formula *operand = parse_chain(parser, BINDS_SIGN);
    if (operand == NULL) {
        return NULL;
    }
    operand->next = add_constant(parser, datum_number(sign));
    operand->next->infix = INFIX_TIMES;
    return add(parser, (struct formula){.kind = FORMULA_CHAIN, .operand = operand});
}

static struct formula *parse_operand(struct parser *parser)
{
    const uint8_t first = begin_token(parser);
    if (take(parser, '(')) {
        struct formula *inner = parse_chain(parser, BINDS_OR);
        return inner == NULL || take(parser, ')') ? inner : syntax_error(parser);
    }
    if (take(parser, '!')) {
        const struct formula negation = {.kind = FORMULA_NOT,
                                         .operand = parse_chain(parser, BINDS_COMPARISON)};
        return negation.operand == NULL ? NULL : add(parser, negation);
    }
    if (take(parser, '-') || take(parser, '+')) {
        return parse_signed(parser, first == '-' ? -1 : 1);
    }
    if (take(parser, '@')) {
        const struct slice name = take_escaped(parser, 0);
        return name.size == 0 ? syntax_error(parser) : add_property(parser, name);
    }
    if (take(parser, '"') || take(parser, '\'')) {
        const struct datum string = datum_string(take_escaped(parser, first));
        return take(parser, first) ? add_constant(parser, string) : syntax_error(parser);
    }
    if (is_digit(first) || first == '.') {
        return parse_number(parser);
    }
    return is_name_byte(first) ? parse_symbol(parser) : syntax_error(parser);
}

static enum infix take_infix(struct parser *parser, enum binding loosest)
{
    const uint8_t first = begin_token(parser);
    for (enum infix infix = 0; infix < INFIX_NONE; infix++) {
        const uint8_t *text = (const uint8_t *)infixes[infix].text;
        if (infixes[infix].binding >= loosest && text[0] == first &&
            (text[1] == 0 || text[1] == peek(parser, 1))) {
            parser->at += strlen(infixes[infix].text);
            return infix;
        }
    }
    return INFIX_NONE;
}

static struct formula *parse_chain(struct parser *parser, enum binding loosest)
{
    if (++parser->depth > FORMULA_DEPTH_MAX) {
        search_error_set(parser->scope->error,
                         "The expression is nested more than %d levels deep; simplify it",
                         FORMULA_DEPTH_MAX);
        return NULL;
    }
    struct formula *first = parse_operand(parser);
    bool follows_comparison = false;
    for (struct formula *last = first; last != NULL; last = last->next) {
        const enum infix infix = take_infix(parser, loosest);
        if (infix == INFIX_NONE) {
            parser->depth--;
            const struct formula chain = {.kind = FORMULA_CHAIN, .operand = first};
            return last == first ? first : add(parser, chain);
        }
        const enum binding binding = infixes[infix].binding;
        if (follows_comparison && binding == BINDS_COMPARISON) {
            return syntax_error(parser); /* 1 < @x < 3 would not mean what it seems to. */
        }
        follows_comparison = binding == BINDS_COMPARISON;
        /* Only ^ associates to the right. */
        last->next = parse_chain(parser, (enum binding)least(binding + 1, BINDS_POWER));
        if (last->next != NULL) {
            last->next->infix = infix;
        }
    }
    return NULL;
}

const struct formula *formula_parse(struct formula_scope *scope, struct slice text)
{
    if (text.size > FORMULA_SIZE_MAX) {
        search_error_set(scope->error, "The expression is longer than %d bytes; shorten it",
                         FORMULA_SIZE_MAX);
        return NULL;
    }
    struct parser parser = {.scope = scope, .text = text, .word = slice_of_string("")};
    const struct formula *formula = parse_chain(&parser, BINDS_OR);
    return formula != NULL && parser.at < text.size ? syntax_error(&parser) : formula;
}

/* A recursive descent parser. NESTING_MAX bounds its recursion, and that of the matcher. */
#include "types/json/path.h"

#include "base/amounts.h"
#include "base/utf8.h"
#include "types/json/parser.h"

enum { NESTING_MAX = 32 };

/* Functions that return the number of a node return 0 after an error. */
struct path_parser {
    struct path *path;
    struct slice text;
    size_t at;
    size_t nesting;
    bool is_in_root_term;
};

static uint32_t fail(struct path_parser *parser, const char *error)
{
    if (parser->path->error == NULL) {
        parser->path->error = error;
        parser->path->error_at = parser->at;
    }
    return 0;
}

/* Returns the next byte, or 0 at the end. */
static uint8_t peek(const struct path_parser *parser)
{
    return parser->at < parser->text.size ? parser->text.data[parser->at] : 0;
}

static struct slice rest_of(const struct path_parser *parser)
{
    return slice_of(parser->text.data + parser->at, parser->text.size - parser->at);
}

static void skip_spaces(struct path_parser *parser)
{
    while (ascii_is_space(peek(parser))) {
        parser->at++;
    }
}

/* Skips spaces, and then the token if it is next. */
static inline bool take(struct path_parser *parser, const char *token)
{
    skip_spaces(parser);
    const bool is_next = parser->text.size - parser->at >= strlen(token) &&
                         memcmp(parser->text.data + parser->at, token, strlen(token)) == 0;
    parser->at += is_next ? strlen(token) : 0;
    return is_next;
}

static uint32_t add_node(struct path_parser *parser, struct path_node node)
{
    buf_append(&parser->path->nodes, &node, sizeof node);
    return path_node_count(parser->path);
}

static uint32_t add_parent(struct path_parser *parser, enum path_kind kind, uint32_t child)
{
    return child == 0 ? 0 : add_node(parser, (struct path_node){.kind = kind, .child = child});
}

struct siblings {
    uint32_t first;
    uint32_t last;
};

/* Returns false if `node` is 0. */
static bool add_sibling(struct path_parser *parser, struct siblings *siblings, uint32_t node)
{
    if (siblings->first == 0) {
        siblings->first = node;
    } else {
        path_node(parser->path, siblings->last)->next = node;
    }
    siblings->last = node;
    return node != 0;
}

/* ---- names and literals ---- */

static bool is_in_name(uint8_t byte)
{
    return (uint8_t)((byte | 0x20) - 'a') < 26 || (uint8_t)(byte - '0') < 10 || byte >= 0x80 ||
           byte_is_one_of(byte, "_-:/#$%^+~`");
}

/* Reads what follows a dot. */
static uint32_t read_bare_selector(struct path_parser *parser)
{
    if (take(parser, "*")) {
        return add_node(parser, (struct path_node){.kind = PATH_WILDCARD});
    }
    struct slice name = slice_of(parser->text.data + parser->at, 0);
    uint8_t bits = 0;
    for (; is_in_name(peek(parser)); parser->at++, name.size++) {
        bits |= peek(parser);
    }
    if (name.size == 0 || (bits >= 0x80 && !utf8_is_valid(name))) {
        return fail(parser, name.size == 0 ? "expected a name or *" : "invalid UTF-8");
    }
    const struct path_node node = {.kind = PATH_NAME, .value = (uint32_t)parser->path->values.size};
    packed_put_string(&parser->path->values, name, slice_of(NULL, 0));
    return add_node(parser, node);
}

static uint32_t read_literal(struct path_parser *parser, enum path_kind kind)
{
    struct buf *values = &parser->path->values;
    const struct path_node node = {.kind = kind, .value = (uint32_t)values->size};
    struct parsing parsing = {0};
    skip_spaces(parser);
    const struct slice rest = rest_of(parser);
    const size_t size = parse_json_scalar(rest, &parsing, values);
    parser->at += parsing.error_at;
    if (size == 0) {
        return fail(parser, parsing.error);
    }
    return add_node(parser, node);
}

/* Returns false if no integer is next. A huge one is reduced, but remains beyond every array. */
static bool read_integer(struct path_parser *parser, int64_t *ret_number)
{
    const size_t begin = parser->at;
    const bool is_negative = take(parser, "-");
    const size_t first_digit = parser->at;
    uint64_t number = 0;
    for (; (uint8_t)(peek(parser) - '0') < 10; parser->at++) {
        number = least(number * 10 + (uint64_t)(peek(parser) - '0'), UINT64_C(1) << 53);
    }
    if (parser->at == first_digit) {
        parser->at = begin;
        return false;
    }
    *ret_number = is_negative ? -(int64_t)number : (int64_t)number;
    return true;
}

/* ---- filters ---- */

static bool read_segment(struct path_parser *parser, enum path_kind kind,
                         struct siblings *segments);
static bool read_segments(struct path_parser *parser, struct siblings *segments);
static uint32_t read_alternatives(struct path_parser *parser);

static uint32_t read_term(struct path_parser *parser)
{
    const bool is_root = take(parser, "$");
    if (!is_root && !take(parser, "@")) {
        return read_literal(parser, PATH_LITERAL);
    }
    /* Each such term restarts at the root, and so adds a document's depth to the recursion. */
    if (is_root && parser->is_in_root_term) {
        return fail(parser, "a filter's path that starts with $ cannot contain another");
    }
    const bool was_in_root_term = parser->is_in_root_term;
    struct siblings segments = {0};
    parser->is_in_root_term |= is_root;
    const bool lacks_dot = peek(parser) == '*' || is_in_name(peek(parser));
    const bool is_valid = (!lacks_dot || read_segment(parser, PATH_CHILDREN, &segments)) &&
                          read_segments(parser, &segments);
    parser->is_in_root_term = was_in_root_term;
    const struct path_node node = {.kind = is_root ? PATH_ROOT : PATH_CURRENT,
                                   .child = segments.first};
    return is_valid ? add_node(parser, node) : 0;
}

/* Reads the list after "in", as further terms of a PATH_EQUAL. */
static uint32_t read_list(struct path_parser *parser, struct siblings *terms)
{
    if (!take(parser, "[")) {
        return fail(parser, "expected [");
    }
    for (bool is_first = true; !take(parser, "]"); is_first = false) {
        if (!is_first && !take(parser, ",")) {
            return fail(parser, "expected a comma or ]");
        }
        if (!add_sibling(parser, terms, read_term(parser))) {
            return 0;
        }
    }
    return add_parent(parser, PATH_EQUAL, terms->first);
}

static uint32_t read_comparison(struct path_parser *parser)
{
    static const struct {
        char token[3];
        enum path_kind kind;
    } operators[] = {{"==", PATH_EQUAL},    {"!=", PATH_UNEQUAL}, {"<=", PATH_AT_MOST},
                     {">=", PATH_AT_LEAST}, {"=~", PATH_MATCHES}, {"<", PATH_LESS},
                     {">", PATH_GREATER}};
    struct siblings terms = {0};
    if (!add_sibling(parser, &terms, read_term(parser))) {
        return 0;
    }
    for (size_t i = 0; i < sizeof operators / sizeof operators[0]; i++) {
        if (!take(parser, operators[i].token)) {
            continue;
        }
        struct path_node node = {.kind = operators[i].kind, .child = terms.first};
        if (node.kind == PATH_MATCHES) {
            skip_spaces(parser);
            node.value = parser->path->pattern_count++;
            node.start = (int64_t)parser->at;
        }
        if (node.value == PATH_PATTERNS_MAX) {
            return fail(parser, "more than 16 regular expressions");
        }
        return add_sibling(parser, &terms, read_term(parser)) ? add_node(parser, node) : 0;
    }
    return take(parser, "in") ? read_list(parser, &terms)
                              : add_parent(parser, PATH_EXISTS, terms.first);
}

static uint32_t read_condition(struct path_parser *parser)
{
    uint32_t node;
    if (parser->nesting == NESTING_MAX) {
        return fail(parser, "more than 32 levels of filters and parentheses");
    }
    parser->nesting++;
    if (take(parser, "!")) {
        node = add_parent(parser, PATH_NOT, read_condition(parser));
    } else if (take(parser, "(")) {
        node = read_alternatives(parser);
        node = node == 0 || take(parser, ")") ? node : fail(parser, "expected an operator or )");
    } else {
        node = read_comparison(parser);
    }
    parser->nesting--;
    return node;
}

/* Reads operands with a token between them. A single one needs no parent. */
static uint32_t read_operands(struct path_parser *parser, enum path_kind kind, const char *token,
                              uint32_t read_operand(struct path_parser *parser))
{
    struct siblings operands = {0};
    do {
        if (!add_sibling(parser, &operands, read_operand(parser))) {
            return 0;
        }
    } while (take(parser, token));
    return operands.first == operands.last ? operands.first
                                           : add_parent(parser, kind, operands.first);
}

static uint32_t read_conditions(struct path_parser *parser)
{
    return read_operands(parser, PATH_AND, "&&", read_condition);
}

static uint32_t read_alternatives(struct path_parser *parser)
{
    return read_operands(parser, PATH_OR, "||", read_conditions);
}

/* ---- segments ---- */

static uint32_t read_selector(struct path_parser *parser)
{
    if (take(parser, "*")) {
        return add_node(parser, (struct path_node){.kind = PATH_WILDCARD});
    }
    if (take(parser, "?")) {
        parser->path->is_single = false;
        return add_parent(parser, PATH_FILTER, read_alternatives(parser));
    }
    if (peek(parser) == '"' || peek(parser) == '\'') {
        return read_literal(parser, PATH_NAME);
    }
    struct path_node node = {.kind = PATH_INDEX, .step = 1};
    node.has_start = read_integer(parser, &node.start);
    if (take(parser, ":")) {
        node.kind = PATH_SLICE;
        node.has_end = read_integer(parser, &node.end);
        if (take(parser, ":")) {
            (void)read_integer(parser, &node.step);
        }
    } else if (!node.has_start) {
        return fail(parser, "expected a name in quotes, an index, a slice, * or a filter");
    }
    return add_node(parser, node);
}

/* Reads what follows "[", and returns the first selector. */
static uint32_t read_selectors(struct path_parser *parser)
{
    struct siblings selectors = {0};
    do {
        if (!add_sibling(parser, &selectors, read_selector(parser))) {
            return 0;
        }
    } while (take(parser, ","));
    return take(parser, "]") ? selectors.first : fail(parser, "expected a comma or ]");
}

/* Reads what follows the dots of a segment, if it has any. */
static bool read_segment(struct path_parser *parser, enum path_kind kind, struct siblings *segments)
{
    struct path *path = parser->path;
    if (kind == PATH_DESCENDANTS) {
        path->is_single = false;
    }
    const uint32_t first = take(parser, "[") ? read_selectors(parser) : read_bare_selector(parser);
    if (first != 0) {
        const struct path_node *selector = path_node(path, first);
        path->is_single &=
            selector->next == 0 && (selector->kind == PATH_NAME || selector->kind == PATH_INDEX);
    }
    return add_sibling(parser, segments, add_parent(parser, kind, first));
}

static bool read_segments(struct path_parser *parser, struct siblings *segments)
{
    for (;;) {
        const enum path_kind kind = take(parser, "..") ? PATH_DESCENDANTS : PATH_CHILDREN;
        if (kind == PATH_CHILDREN && !take(parser, ".") && peek(parser) != '[') {
            return true;
        }
        if (!read_segment(parser, kind, segments)) {
            return false;
        }
    }
}

bool path_parse(struct path *path, struct slice text)
{
    struct path_parser parser = {.path = path, .text = text.size == 0 ? slice_of("", 0) : text};
    struct siblings segments = {0};
    const uint8_t first = peek(&parser);
    buf_clear(&path->nodes);
    buf_clear(&path->values);
    *path = (struct path){
        .nodes = path->nodes,
        .values = path->values,
        .is_legacy = first != '$' || (text.size > 1 && text.data[1] != '.' && text.data[1] != '['),
        .is_single = true,
    };
    if (text.size == 1 && (first == '$' || first == '.')) {
        return true;
    }
    if (text.size > PATH_SIZE_MAX) {
        return fail(&parser, "the path has more than 64 KiB") != 0;
    }
    parser.at = !path->is_legacy;
    const bool lacks_dot = path->is_legacy && first != '.';
    if ((!lacks_dot || read_segment(&parser, PATH_CHILDREN, &segments)) &&
        read_segments(&parser, &segments) && parser.at < text.size) {
        (void)fail(&parser, "expected a dot or [");
    }
    path->first = segments.first;
    path->last = segments.last;
    return path->error == NULL;
}

bool path_check_patterns(struct path *path, enum regex_dialect dialect, uint64_t *work)
{
    for (uint32_t at = 1; path->pattern_count > 0 && at <= path_node_count(path); at++) {
        const struct path_node *term = path_pattern(path, path_node(path, at));
        if (term == NULL || term->kind != PATH_LITERAL) {
            continue;
        }
        const uint8_t *source = path->values.data + term->value;
        struct regex *regex = packed_type(source) == IS_STRING
                                  ? regex_new(packed_content(source), dialect, work)
                                  : NULL;
        *work += PATTERN_BYTE_WORK * packed_size(source);
        if (regex == NULL) {
            path->error = "malformed, unsupported or too large regular expression";
            path->error_at = (size_t)path_node(path, at)->start;
            return false;
        }
        regex_free(regex);
    }
    return true;
}

void path_done(struct path *path)
{
    buf_done(&path->nodes);
    buf_done(&path->values);
}

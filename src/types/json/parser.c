#include "types/json/parser.h"

#include "base/amounts.h"
#include "base/decimal.h"
#include "base/number.h"
#include "base/pause.h"
#include "base/utf8.h"
#include "types/json/chunks.h"
#include "types/json/name_index.h"

#include <math.h>
#include <stdckdint.h>

enum {
    CHUNK_SIZE = LIMIT(16 * 1024, 64), /* bytes of text between two pause points */
    SHORT_SIZE = 32,                   /* Strings below this size are copied without a call. */
    BYTE_WORK = 4,                     /* for pause_point */
    COMPARED_NAMES_MAX = 32,           /* More names than this are checked with an index. */
    ELEMENT_OVERHEAD = 16,             /* the key and the sizes of a child in a document's tree */
};

static const uint64_t EACH_BYTE = UINT64_C(0x0101010101010101);

/* A container whose end the parser has not reached yet. */
struct open_container {
    size_t offset; /* in the output */
    uint64_t count;
    uint64_t names_size;
    uint64_t name_bits; /* a bit for the hash of each name */
    bool may_repeat;    /* Two names have the same bit. */
    bool is_object;
};

/* The parser's fields stay in registers only if no real call gets its address. So the frequent
 * functions are inlined, and the rare ones work on a copy. */
#define HOT static inline __attribute__((always_inline))

struct parser {
    const uint8_t *at;
    const uint8_t *end;
    const uint8_t *paused_at;
    uint8_t next; /* what `peek` returns; valid directly after skip_spaces */
    struct buf *out;
    struct parsing *parsing;
    struct buf *scratch;
    bool is_in_path;
    size_t depth;
    struct open_container *open; /* PACKED_DEPTH_MAX of them */
};

HOT bool fail(struct parser *parser, const char *error)
{
    parser->parsing->error = parser->at == parser->end ? "the text ends too early" : error;
    return false;
}

/* Returns the next byte, or 0 at the end. */
HOT uint8_t peek(const struct parser *parser)
{
    return parser->at < parser->end ? *parser->at : 0;
}

HOT bool take(struct parser *parser, uint8_t byte)
{
    if (parser->at == parser->end || *parser->at != byte) {
        return false;
    }
    parser->at++;
    return true;
}

HOT void pause_if_due(struct parser *parser)
{
    if (parser->at - parser->paused_at >= CHUNK_SIZE) {
        pause_point((uint64_t)(parser->at - parser->paused_at) * BYTE_WORK);
        parser->paused_at = parser->at;
    }
}

HOT void skip_spaces(struct parser *parser)
{
    for (parser->next = peek(parser); __builtin_expect(parser->next <= ' ', 0);
         parser->next = peek(parser)) {
        if (parser->next != ' ' && parser->next != '\n' && parser->next != '\t' &&
            parser->next != '\r') {
            return;
        }
        parser->at++;
        pause_if_due(parser);
    }
}

/* Whether the parser may use `more` bytes besides its output. */
HOT bool has_memory(struct parser *parser, uint64_t more)
{
    struct parsing *parsing = parser->parsing;
    if (parsing->memory_max != 0 && parser->out->size + more > parsing->memory_max) {
        parsing->memory_wanted = parser->out->size + more + (uint64_t)(parser->end - parser->at);
        return false;
    }
    return true;
}

/* ---- strings ---- */

/* Skips up to a chunk of ASCII characters that need no escape, eight at a time. It stops early near
 * the end of the text. */
HOT void skip_plain(struct parser *parser, uint8_t quote)
{
    for (size_t i = 0; i < CHUNK_SIZE / 8 && parser->end - parser->at >= 8; i++) {
        const uint64_t word = get_u64(parser->at);
        const uint64_t special =
            (word | (word - EACH_BYTE * ' ') | ((word ^ EACH_BYTE * quote) - EACH_BYTE) |
             ((word ^ EACH_BYTE * '\\') - EACH_BYTE)) &
            EACH_BYTE * 0x80;
        if (special != 0) {
            parser->at += __builtin_ctzll(special) / 8;
            return;
        }
        parser->at += 8;
    }
}

static bool read_code_unit(struct parser *parser, uint32_t *ret_unit)
{
    uint32_t unit = 0;
    for (int i = 0; i < 4; i++, parser->at++) {
        const int digit = number_hex_digit(peek(parser));
        if (digit < 0) {
            return fail(parser, "\\u needs four hexadecimal digits");
        }
        unit = unit << 4 | (uint32_t)digit;
    }
    *ret_unit = unit;
    return true;
}

/* Reads what follows a backslash, and appends the character to `scratch`. */
static bool read_escape(struct parser *parser)
{
    static const char letters[] = {'"', '\\', '/', 'b', 'f', 'n', 'r', 't', '\''};
    static const char meanings[] = "\"\\/\b\f\n\r\t'";
    const char *letter = memchr(letters, peek(parser), sizeof letters - !parser->is_in_path);
    if (letter != NULL) {
        parser->at++;
        buf_put_u8(parser->scratch, (uint8_t)meanings[letter - letters]);
        return true;
    }
    uint32_t character = 0;
    if (!take(parser, 'u')) {
        return fail(parser, "unknown escape sequence");
    }
    if (!read_code_unit(parser, &character)) {
        return false;
    }
    if (character >= 0xd800 && character <= 0xdfff) {
        uint32_t low = 0;
        if (character > 0xdbff || !take(parser, '\\') || !take(parser, 'u') ||
            !read_code_unit(parser, &low) || low < 0xdc00 || low > 0xdfff) {
            return fail(parser, "unpaired surrogate");
        }
        character = 0x10000 + ((character - 0xd800) << 10 | (low - 0xdc00));
    }
    uint8_t bytes[UTF8_SIZE_MAX];
    const size_t size = utf8_from_character(character, bytes);
    buf_append(parser->scratch, bytes, size);
    return true;
}

/* Continues with a string that began at `run`. The text before the last escape is in `scratch`. */
static __attribute__((noinline)) bool read_rest_of_string(struct parser *parser, const uint8_t *run,
                                                          size_t size_max)
{
    const uint8_t quote = run[-1];
    buf_clear(parser->scratch);
    for (;; skip_plain(parser, quote)) {
        const struct slice text = slice_of(run, (size_t)(parser->at - run));
        const uint8_t byte = peek(parser);
        uint32_t character;
        if (parser->scratch->size + text.size > size_max) {
            return fail(parser, size_max == PACKED_NAME_SIZE_MAX ? "a name has more than 1 MiB"
                                                                 : "a string has more than 32 MiB");
        }
        if (take(parser, quote)) {
            packed_put_string(parser->out, buf_slice(parser->scratch), text);
            return true;
        }
        if (take(parser, '\\')) {
            packed_append(parser->scratch, text);
            if (!read_escape(parser)) {
                return false;
            }
            run = parser->at;
        } else if (parser->at == parser->end || (byte < ' ' && !parser->is_in_path)) {
            return fail(parser, "a control character in a string needs an escape");
        } else {
            const size_t size =
                utf8_next(slice_of(parser->at, (size_t)(parser->end - parser->at)), &character);
            if (size == 0) {
                return fail(parser, "invalid UTF-8");
            }
            parser->at += size;
        }
        pause_if_due(parser);
    }
}

/* The next byte is the opening quote. */
HOT bool read_string(struct parser *parser, uint8_t quote, size_t size_max)
{
    const uint8_t *begin = ++parser->at;
    skip_plain(parser, quote);
    const size_t size = (size_t)(parser->at - begin);
    if (size >= PACKED_SHORT || !take(parser, quote)) {
        struct parser copy = *parser;
        const bool is_valid = read_rest_of_string(&copy, begin, size_max);
        parser->at = copy.at;
        parser->paused_at = copy.paused_at;
        return is_valid;
    }
    struct buf *out = parser->out;
    if (size < SHORT_SIZE && parser->end - begin >= SHORT_SIZE &&
        out->capacity - out->size > SHORT_SIZE) {
        uint8_t *to = out->data + out->size;
        out->size += 1 + size;
        *to = (uint8_t)(PACKED_SHORT + size);
        memcpy(to + 1, begin, SHORT_SIZE);
    } else {
        buf_put_u8(out, (uint8_t)(PACKED_SHORT + size));
        buf_append(out, begin, size);
    }
    return true;
}

/* ---- numbers ---- */

struct digits {
    uint64_t value;
    bool has_overflowed;
};

/* Whether `element_max` applies to the next number. */
HOT bool is_in_vector(const struct parser *parser)
{
    return parser->parsing->element_max != 0 && parser->depth > 0 &&
           !parser->open[parser->depth - 1].is_object;
}

/* Adds the next digits to a number, and returns how many there were. */
HOT size_t read_digits(struct parser *parser, struct digits *digits)
{
    const uint8_t *begin = parser->at;
    for (unsigned digit; (digit = peek(parser) - (unsigned)'0') <= 9; parser->at++) {
        if (ckd_mul(&digits->value, digits->value, 10) ||
            ckd_add(&digits->value, digits->value, digit)) {
            digits->has_overflowed = true;
            pause_if_due(parser);
        }
    }
    return (size_t)(parser->at - begin);
}

/* Continues after the integer part of a number that began at `begin`. */
static __attribute__((noinline)) bool read_double(struct parser *parser, const uint8_t *begin,
                                                  struct digits digits)
{
    enum { SHORT_MAX = 1000 }; /* for the size and exponent of a number that needs no text */
    const uint8_t *integer_end = parser->at;
    struct digits exponent = {0};
    bool is_small = false;
    const bool has_point = take(parser, '.');
    const size_t decimals = has_point ? read_digits(parser, &digits) : 0;
    if (has_point && decimals == 0) {
        return fail(parser, "expected a digit");
    }
    if (take(parser, 'e') || take(parser, 'E')) {
        is_small = !take(parser, '+') && take(parser, '-');
        if (read_digits(parser, &exponent) == 0) {
            return fail(parser, "expected a digit");
        }
    }
    double number;
    if (digits.has_overflowed || exponent.has_overflowed || exponent.value > SHORT_MAX ||
        decimals > SHORT_MAX) {
        number = decimal_parse(slice_of(begin, (size_t)(parser->at - begin)));
    } else {
        const int power = is_small ? -(int)exponent.value : (int)exponent.value;
        number = decimal_to_double(digits.value, power - (int)decimals);
        number = *begin == '-' ? -number : number;
    }
    if (isinf(number) || (is_in_vector(parser) && fabs(number) > parser->parsing->element_max)) {
        parser->at = begin;
        return fail(parser, "the number is out of range");
    }
    if (parser->parsing->keeps_integers && parser->at == integer_end && number != 0 &&
        !is_in_vector(parser) &&
        !decimal_is_integer_text(slice_of(begin, (size_t)(integer_end - begin)), number)) {
        parser->at = begin;
        return fail(parser, "an integer beyond 64 bits would lose digits: send it as a string");
    }
    packed_put_double(parser->out, number, parser->parsing->is_compact);
    return true;
}

HOT bool read_number(struct parser *parser)
{
    const uint8_t *begin = parser->at;
    const bool is_negative = parser->next == '-';
    parser->at += is_negative;
    struct digits digits = {0};
    if (!take(parser, '0') && read_digits(parser, &digits) == 0) {
        return fail(parser, is_negative ? "expected a digit" : "expected a value");
    }
    /* -0 is a double, since integers have no such value. */
    const bool fits = !digits.has_overflowed && (!is_negative || digits.value - 1 <= INT64_MAX);
    const uint8_t after = peek(parser);
    if (!fits || after == '.' || (after | 0x20) == 'e' || is_in_vector(parser)) {
        struct parser copy = *parser;
        const bool is_valid = read_double(&copy, begin, digits);
        parser->at = copy.at;
        parser->paused_at = copy.paused_at;
        return is_valid;
    }
    packed_put_integer(parser->out, is_negative ? -(packed_integer)digits.value : digits.value,
                       parser->parsing->is_compact);
    return true;
}

/* ---- scalars ---- */

HOT bool read_word(struct parser *parser, const char *word, enum packed_tag tag)
{
    if ((size_t)(parser->end - parser->at) < strlen(word) ||
        memcmp(parser->at, word, strlen(word)) != 0) {
        return fail(parser, "expected a value");
    }
    parser->at += strlen(word);
    buf_put_u8(parser->out, (uint8_t)tag);
    return true;
}

HOT bool read_scalar(struct parser *parser)
{
    switch (parser->next) {
    case '"':
        return read_string(parser, '"', PACKED_STRING_SIZE_MAX);
    case 't':
        return read_word(parser, "true", PACKED_TRUE);
    case 'f':
        return read_word(parser, "false", PACKED_FALSE);
    case 'n':
        return read_word(parser, "null", PACKED_NULL);
    default:
        return read_number(parser);
    }
}

/* ---- repeated names ---- */

static const uint8_t *next_member(const uint8_t *name)
{
    const uint8_t *value = name + packed_size(name);
    return value + packed_size(value);
}

static bool has_repeated_name(struct slice members)
{
    struct slice names[COMPARED_NAMES_MAX];
    size_t count = 0;
    for (const uint8_t *at = members.data; at != slice_end(members); at = next_member(at)) {
        const struct slice name = packed_content(at);
        for (size_t i = 0; i < count; i++) {
            if (names[i].size == name.size && slice_equal(names[i], name)) {
                return true;
            }
        }
        names[count++] = name;
    }
    return false;
}

static __attribute__((noinline)) bool remove_repeated_names(struct parser *parser,
                                                            const struct open_container *object)
{
    const size_t offset = object->offset + PACKED_HEADER_SIZE;
    const struct slice members = slice_of(parser->out->data + offset, parser->out->size - offset);
    if (object->count <= COMPARED_NAMES_MAX && !has_repeated_name(members)) {
        return true;
    }
    if (!has_memory(parser, 2 * (object->names_size + object->count * ELEMENT_OVERHEAD))) {
        return false;
    }
    struct name_index index = name_index_of(members);
    const bool has_repeats = elements_count(&index.names) < object->count;
    const bool fits = !has_repeats || has_memory(parser, members.size);
    if (has_repeats && fits) {
        buf_clear(parser->scratch);
        for (const uint8_t *at = members.data; at != slice_end(members); at = next_member(at)) {
            const uint8_t *value = name_index_take(&index, packed_content(at));
            if (value != NULL) {
                packed_append(parser->scratch, packed_bytes(at));
                packed_append(parser->scratch, packed_bytes(value));
            }
        }
        parser->out->size = offset;
        packed_append(parser->out, buf_slice(parser->scratch));
    }
    name_index_done(&index);
    return fits;
}

/* ---- containers ---- */

/* Reads what precedes a child's value: for an object, a name and a colon. */
HOT bool begin_child(struct parser *parser, struct open_container *container)
{
    container->count++;
    skip_spaces(parser);
    if (!container->is_object) {
        return true;
    }
    const size_t offset = parser->out->size;
    if (parser->next != '"') {
        return fail(parser, "expected a name in double quotes");
    }
    if (!read_string(parser, '"', PACKED_NAME_SIZE_MAX)) {
        return false;
    }
    const uint8_t *name = parser->out->data + offset;
    const size_t size = parser->out->size - offset;
    const uint64_t bit = UINT64_C(1) << (size * 11 + name[size - 1] + name[size / 2] * 5U) % 64;
    container->may_repeat |= (container->name_bits & bit) != 0;
    container->name_bits |= bit;
    container->names_size += size;
    skip_spaces(parser);
    if (parser->next != ':') {
        return fail(parser, "expected a colon");
    }
    parser->at++;
    skip_spaces(parser);
    return true;
}

HOT bool open_container(struct parser *parser)
{
    if (parser->depth == PACKED_DEPTH_MAX) {
        return fail(parser, "more than 127 levels of nesting");
    }
    const bool is_object = *parser->at++ == '{';
    parser->open[parser->depth++] = (struct open_container){
        .offset = packed_begin(parser->out, is_object ? IS_OBJECT : IS_ARRAY),
        .is_object = is_object,
    };
    parser->parsing->depth = larger(parser->parsing->depth, parser->depth);
    return true;
}

HOT bool close_container(struct parser *parser, const struct open_container *container)
{
    if (container->may_repeat) {
        struct parser copy = {.at = parser->at,
                              .end = parser->end,
                              .out = parser->out,
                              .parsing = parser->parsing,
                              .scratch = parser->scratch};
        if (!remove_repeated_names(&copy, container)) {
            return false;
        }
    }
    packed_end(parser->out, container->offset);
    const size_t size = parser->out->size - container->offset;
    if (size > PACKED_CONTAINER_SIZE_MAX) {
        parser->parsing->overhead +=
            parser->parsing->is_compact && !container->is_object
                ? chunks_overhead(container->count, size)
                : container->names_size +
                      (container->count * ELEMENT_OVERHEAD << container->is_object);
    }
    parser->depth--;
    return true;
}

/* Closes the containers that end here, and moves on to the next value if there is one. */
HOT bool find_next_value(struct parser *parser)
{
    for (skip_spaces(parser); parser->depth > 0; skip_spaces(parser)) {
        struct open_container *container = &parser->open[parser->depth - 1];
        if (parser->next == ',' && container->count > 0) {
            parser->at++;
        } else if (parser->next == (container->is_object ? '}' : ']')) {
            parser->at++;
            if (!close_container(parser, container)) {
                return false;
            }
            continue;
        } else if (container->count > 0) {
            return fail(parser,
                        container->is_object ? "expected a comma or }" : "expected a comma or ]");
        }
        return begin_child(parser, container);
    }
    return parser->at == parser->end || fail(parser, "unexpected text after the value");
}

HOT struct parser parser_of(struct slice text, struct parsing *parsing, struct buf *scratch,
                            struct buf *out)
{
    return (struct parser){.at = text.data,
                           .end = slice_end(text),
                           .paused_at = text.data,
                           .out = out,
                           .parsing = parsing,
                           .scratch = scratch};
}

bool parse_json(struct slice text, struct parsing *parsing, struct buf *out)
{
    struct open_container open[PACKED_DEPTH_MAX];
    struct buf scratch = {0};
    struct parser parser =
        parser_of(text.size == 0 ? slice_of("", 0) : text, parsing, &scratch, out);
    const uint8_t *checked_until = parser.at;
    bool is_valid;
    parser.open = open;
    (void)buf_reserve(out, least(text.size, VALUE_SIZE_MAX) + SHORT_SIZE);
    skip_spaces(&parser);
    do {
        const bool is_container = (parser.next | 0x20) == '{'; /* or [ */
        is_valid = (is_container ? open_container(&parser) : read_scalar(&parser)) &&
                   find_next_value(&parser);
        if (parser.at >= checked_until) {
            checked_until = parser.at + least((size_t)(parser.end - parser.at), CHUNK_SIZE);
            is_valid = is_valid && has_memory(&parser, 0);
            pause_if_due(&parser);
        }
    } while (is_valid && parser.depth > 0);
    parsing->error_at = text.size - (size_t)(parser.end - parser.at);
    buf_done(&scratch);
    return is_valid;
}

size_t parse_json_scalar(struct slice text, struct parsing *parsing, struct buf *out)
{
    struct buf scratch = {0};
    struct parser parser = parser_of(text, parsing, &scratch, out);
    parser.is_in_path = true;
    parser.next = peek(&parser);
    const bool is_string = parser.next == '\'' || parser.next == '"';
    const bool is_valid =
        is_string ? read_string(&parser, parser.next, PACKED_NAME_SIZE_MAX) : read_scalar(&parser);
    parsing->error_at = text.size - (size_t)(parser.end - parser.at);
    buf_done(&scratch);
    return is_valid ? parsing->error_at : 0;
}

void parsing_explain(const struct parsing *parsing, struct slice text, struct buf *out)
{
    size_t line = 1;
    size_t column = 1;
    for (size_t i = 0; i < parsing->error_at; i++) {
        const bool starts_character = (text.data[i] & 0xc0) != 0x80;
        line += text.data[i] == '\n';
        column = text.data[i] == '\n' ? 1 : column + starts_character;
        pause_point(1);
    }
    const bool has_mark = slice_has_prefix(text, slice_of_string("\xef\xbb\xbf"));
    buf_print(out, "%s at line %zu column %zu",
              has_mark ? "unexpected byte order mark" : parsing->error, line, column);
}

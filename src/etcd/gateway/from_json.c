/*
 * Reads JSON in one pass, and writes each field as it comes. It builds no parse tree, so it only
 * needs memory for the message and the longest string.
 */
#include "base/base64.h"
#include "base/fixed_text.h"
#include "base/number.h"
#include "base/protobuf.h"
#include "base/utf8.h"
#include "etcd/gateway/json.h"

#include <math.h>

/* An object or array that has begun. */
struct level {
    const struct schema_field *field; /* NULL: it is unknown, and its content is ignored */
    bool is_array;
    bool has_element;
    size_t begin; /* for protobuf_end; 0: the level is no field of its own */
};

struct parser {
    struct slice text;
    size_t at;
    struct buf *out;
    struct buf string; /* the last string, without its escapes */
    char *error;
    size_t depth;
    struct level *levels;
};

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

bool json_scan_object(struct json_scan *scan, struct slice text)
{
    while (scan->at < text.size) {
        const uint8_t byte = text.data[scan->at];
        if (scan->is_in_string && byte == '\\' && scan->at + 1 == text.size) {
            return false;
        }
        scan->at++;
        if (scan->is_in_string) {
            scan->at += byte == '\\';
            scan->is_in_string = byte != '"';
        } else if (byte == '{') {
            scan->depth++;
        } else if (scan->depth == 0 ? !is_blank(byte) : byte == '}' && --scan->depth == 0) {
            return true;
        } else {
            scan->is_in_string = byte == '"';
        }
    }
    return false;
}

/* ---- the words of JSON ---- */

static bool expected(const struct parser *parser, const char *what)
{
    return EXPLAINED(false, parser->error, JSON_ERROR_SIZE,
                     "the request is not valid JSON: expected %s at byte %zu", what,
                     parser->at + 1);
}

/* Skips blanks, and returns the next byte; 0 at the end. */
static uint8_t peek(struct parser *parser)
{
    while (parser->at < parser->text.size && is_blank(parser->text.data[parser->at])) {
        parser->at++;
    }
    return parser->at < parser->text.size ? parser->text.data[parser->at] : 0;
}

static bool skip(struct parser *parser, uint8_t byte)
{
    const bool is_next = peek(parser) == byte;
    parser->at += is_next;
    return is_next;
}

/* Reads "\uXXXX". */
static bool read_unit(struct parser *parser, uint32_t *ret_unit)
{
    const uint8_t *at = parser->text.data + parser->at;
    if (parser->text.size - parser->at < 6 || at[0] != '\\' || at[1] != 'u') {
        return false;
    }
    *ret_unit = 0;
    for (size_t i = 2; i < 6; i++) {
        const int digit = number_hex_digit(at[i]);
        if (digit < 0) {
            return false;
        }
        *ret_unit = *ret_unit << 4 | (uint32_t)digit;
    }
    parser->at += 6;
    return true;
}

static bool read_escape(struct parser *parser)
{
    static const char letters[] = "\"\\/bfnrt";
    const uint8_t letter =
        parser->at + 1 < parser->text.size ? parser->text.data[parser->at + 1] : 0;
    if (byte_is_one_of(letter, letters)) {
        buf_put_u8(&parser->string, (uint8_t)"\"\\/\b\f\n\r\t"[strchr(letters, letter) - letters]);
        parser->at += 2;
        return true;
    }
    uint32_t character = 0;
    uint32_t low = 0;
    if (!read_unit(parser, &character)) {
        return expected(parser, "an escape such as \\n or \\u00e9");
    }
    if (character >= 0xd800 && character < 0xe000) {
        if (character >= 0xdc00 || !read_unit(parser, &low) || low < 0xdc00 || low >= 0xe000) {
            return expected(parser, "both halves of a surrogate pair");
        }
        character = 0x10000 + ((character - 0xd800) << 10 | (low - 0xdc00));
    }
    uint8_t bytes[UTF8_SIZE_MAX] = {0};
    buf_append(&parser->string, bytes, utf8_from_character(character, bytes));
    return true;
}

static bool read_string(struct parser *parser)
{
    const uint8_t *text = parser->text.data;
    buf_clear(&parser->string);
    if (!skip(parser, '"')) {
        return expected(parser, "a name in double quotes");
    }
    for (;;) {
        size_t end = parser->at;
        while (end < parser->text.size && text[end] >= ' ' && text[end] != '"' &&
               text[end] != '\\') {
            end++;
        }
        buf_append(&parser->string, text + parser->at, end - parser->at);
        parser->at = end;
        if (end == parser->text.size || text[end] < ' ') {
            return expected(parser, "the end of the string");
        }
        if (text[end] == '"') {
            parser->at++;
            return true;
        }
        if (!read_escape(parser)) {
            return false;
        }
    }
}

/* Reads a number, true, false or null. */
static bool read_word(struct parser *parser, struct slice *ret_word)
{
    const uint8_t *text = parser->text.data;
    size_t end = parser->at;
    while (end < parser->text.size && byte_is_one_of(text[end], "0123456789+-.Eaeflnrstu")) {
        end++;
    }
    double ignored;
    const struct slice word = slice_of(text + parser->at, end - parser->at);
    if (!slice_is_word(word, "true") && !slice_is_word(word, "false") &&
        !slice_is_word(word, "null") && !number_parse_double(word, &ignored)) {
        return expected(parser, "a value");
    }
    parser->at = end;
    *ret_word = word;
    return true;
}

/* ---- values of fields ---- */

static bool mismatch(const struct parser *parser, const struct schema_field *field)
{
    static const char *const wanted[] = {
        [FIELD_BYTES] = "a base64 string",
        [FIELD_STRING] = "a UTF-8 string",
        [FIELD_INT64] = "an integer",
        [FIELD_UINT64] = "a non-negative integer",
        [FIELD_UINT32] = "a non-negative integer",
        [FIELD_BOOL] = "true or false",
        [FIELD_ENUM] = "a name such as ",
        [FIELD_MESSAGE] = "an object",
    };
    return EXPLAINED(false, parser->error, JSON_ERROR_SIZE, "the field \"%s\" must be %s%s%s",
                     field->name, field->is_repeated ? "an array in which each element is " : "",
                     wanted[field->type], field->type == FIELD_ENUM ? field->values[1] : "");
}

/* Takes both alphabets, with or without padding. Changes `text`. */
static bool decode_base64(struct buf *text, struct buf *out)
{
    for (size_t i = 0; i < 2 && text->size > 0 && text->data[text->size - 1] == '='; i++) {
        text->size--;
    }
    for (size_t i = 0; i < text->size; i++) {
        const uint8_t byte = text->data[i];
        const bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        if (byte == '-' || byte == '_') {
            text->data[i] = byte == '-' ? '+' : '/';
        } else if (!is_letter && (byte < '/' || byte > '9') && byte != '+') {
            return false;
        }
    }
    if (text->size % 4 == 1) {
        return false;
    }
    while (text->size % 4 != 0) {
        buf_put_u8(text, '=');
    }
    return base64_decode(buf_slice(text), out);
}

/* Languages without integers write 5.0 and 1e+15, which are exact below 2^53. */
static bool parse_number(struct slice text, bool has_sign, uint64_t *ret_value)
{
    int64_t number = 0;
    double real = 0;
    if (!has_sign && number_parse_digits(text, ret_value)) {
        return true;
    }
    if (!number_parse(text, &number)) {
        if (!number_parse_double(text, &real) || !(fabs(real) < 0x1p53) ||
            real != (double)(int64_t)real) {
            return false;
        }
        number = (int64_t)real;
    }
    *ret_value = (uint64_t)number;
    return has_sign || number >= 0;
}

static bool parse_scalar(const struct schema_field *field, struct slice text, uint64_t *ret_value)
{
    if (field->type == FIELD_BOOL) {
        *ret_value = slice_is_word(text, "true");
        return *ret_value != 0 || slice_is_word(text, "false");
    }
    for (uint64_t i = 0; field->type == FIELD_ENUM && field->values[i] != NULL; i++) {
        if (slice_equal_string(text, field->values[i])) {
            *ret_value = i;
            return true;
        }
    }
    return parse_number(text, field->type == FIELD_INT64 || field->type == FIELD_ENUM, ret_value);
}

static bool is_numeric(const struct schema_field *field)
{
    return field->type != FIELD_BYTES && field->type != FIELD_STRING &&
           field->type != FIELD_MESSAGE;
}

/* Returns false if the text does not fit the field. */
static bool put_scalar(struct parser *parser, const struct schema_field *field, struct slice text,
                       bool is_string)
{
    uint64_t value = 0;
    if (is_numeric(field)) {
        const bool fits = parse_scalar(field, text, &value);
        if (field->is_repeated) {
            protobuf_put_varint(parser->out, value);
        } else {
            protobuf_put_number(parser->out, field->number, value);
        }
        return fits;
    }
    if (!is_string || field->type == FIELD_MESSAGE) {
        return false;
    }
    if (field->type == FIELD_STRING) {
        protobuf_put_message(parser->out, field->number, text);
        return utf8_is_valid(text);
    }
    const size_t begin = protobuf_begin(parser->out, field->number);
    const bool fits = decode_base64(&parser->string, parser->out);
    protobuf_end(parser->out, begin);
    return fits;
}

/* ---- objects and arrays ---- */

static bool enter(struct parser *parser, const struct schema_field *field, bool is_array)
{
    if (parser->depth == JSON_DEPTH_MAX) {
        return EXPLAINED(false, parser->error, JSON_ERROR_SIZE,
                         "the request is nested more than %d levels deep", JSON_DEPTH_MAX);
    }
    /* An array of numbers is one packed field. Other arrays are a field for each element. */
    const bool is_field = field != NULL && parser->depth > 0 && (!is_array || is_numeric(field));
    parser->levels[parser->depth++] = (struct level){
        .field = field,
        .is_array = is_array,
        .begin = is_field ? protobuf_begin(parser->out, field->number) : 0,
    };
    return true;
}

/* Reads a scalar, or the start of an object or array. `field`: NULL if the value is ignored */
static bool read_value(struct parser *parser, const struct schema_field *field, bool is_element)
{
    const bool needs_array = field != NULL && field->is_repeated && !is_element;
    if (skip(parser, '[')) {
        return field == NULL || needs_array ? enter(parser, field, true) : mismatch(parser, field);
    }
    if (skip(parser, '{')) {
        return field == NULL || (field->type == FIELD_MESSAGE && !needs_array)
                   ? enter(parser, field, false)
                   : mismatch(parser, field);
    }
    const bool is_string = peek(parser) == '"';
    struct slice text = {0};
    if (!(is_string ? read_string(parser) : read_word(parser, &text))) {
        return false;
    }
    if (field == NULL || slice_is_word(text, "null")) {
        return true;
    }
    text = is_string ? buf_slice(&parser->string) : text;
    return (!needs_array && put_scalar(parser, field, text, is_string)) || mismatch(parser, field);
}

/* Reads the next element of the innermost level, or its end. */
static bool read_element(struct parser *parser)
{
    struct level *level = &parser->levels[parser->depth - 1];
    if (skip(parser, level->is_array ? ']' : '}')) {
        if (level->begin != 0) {
            protobuf_end(parser->out, level->begin);
        }
        parser->depth--;
        return true;
    }
    if (level->has_element && !skip(parser, ',')) {
        return expected(parser, level->is_array ? "a comma or ]" : "a comma or }");
    }
    level->has_element = true;
    if (level->is_array) {
        return read_value(parser, level->field, true);
    }
    if (!read_string(parser)) {
        return false;
    }
    const struct schema_field *field =
        level->field == NULL ? NULL
                             : schema_find_field(level->field->message, buf_slice(&parser->string));
    return skip(parser, ':') ? read_value(parser, field, false) : expected(parser, "a colon");
}

bool json_to_message(struct slice text, const struct schema_field *fields, struct buf *out,
                     char error[JSON_ERROR_SIZE])
{
    const struct schema_field whole = {.type = FIELD_MESSAGE, .message = fields};
    struct level levels[JSON_DEPTH_MAX];
    struct parser parser = {.text = text, .out = out, .error = error, .levels = levels};
    bool is_good = skip(&parser, '{') ? enter(&parser, &whole, false) : expected(&parser, "{");
    while (is_good && parser.depth > 0) {
        is_good = read_element(&parser);
    }
    buf_done(&parser.string);
    (void)peek(&parser);
    return is_good && (parser.at == text.size || expected(&parser, "the end"));
}

/*
 * The decoder goes through a request once. An array starts with a line that has the number of
 * arguments. Each argument has a line with its size, and its bytes:
 *
 *     ─► line "*n" ──► line "$size" ──► bytes CR LF ──┬─► after the last one: the request
 *          │  ▲             ▲                         │
 *          │  └ n <= 0: a   └─────────────────────────┘
 *          │    request without arguments
 *     any other first byte: an inline request (read_inline_arguments), up to LF
 *
 * Arguments are kept as offsets, since the bytes may have moved by the next call. Only a complete
 * request gets slices.
 */
#include "redis/state/resp/resp_decode.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/utf8.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    /* How many arguments, and how many bytes of text, an idle decoder keeps memory for. */
    ARGUMENTS_KEPT_MAX = 256,
    TEXT_KEPT_MAX = 4096,
};

void resp_decoder_done(struct resp_decoder *decoder)
{
    if (decoder == NULL) {
        return;
    }
    free(decoder->offsets);
    free(decoder->arguments);
    buf_done(&decoder->text);
    *decoder = (struct resp_decoder){0};
}

size_t resp_decoder_memory(const struct resp_decoder *decoder)
{
    return decoder->capacity * (2 * sizeof(size_t) + sizeof(struct slice)) + decoder->text.capacity;
}

static void free_arguments(struct resp_decoder *decoder)
{
    free(decoder->offsets);
    free(decoder->arguments);
    decoder->offsets = NULL;
    decoder->arguments = NULL;
    decoder->capacity = 0;
}

void resp_decoder_shrink(struct resp_decoder *decoder)
{
    if (decoder->at == 0 && !decoder->discards) {
        free_arguments(decoder);
        buf_done(&decoder->text);
    }
}

/* ---- arrays and inline requests ---- */

static int malformed(struct resp_decoder *decoder, const char *why)
{
    int size = snprintf(decoder->error, sizeof decoder->error, "Protocol error: %s", why);
    CHECK(size > 0 && (size_t)size < sizeof decoder->error);
    return KV_ERR_MALFORMED;
}

static void add_argument(struct resp_decoder *decoder, size_t offset, size_t size)
{
    if (decoder->offsets == NULL || decoder->count == decoder->capacity) {
        size_t capacity = decoder->capacity == 0 ? 8 : 2 * decoder->capacity;
        decoder->offsets = memory_grow(decoder->offsets, 2 * capacity * sizeof(size_t));
        decoder->arguments = memory_grow(decoder->arguments, capacity * sizeof(struct slice));
        decoder->capacity = capacity;
    }
    decoder->offsets[2 * decoder->count] = offset;
    decoder->offsets[2 * decoder->count + 1] = size;
    decoder->count++;
}

/* Moves `at` to the next `byte` of the line. If the line is too long, fails with the text
 * `too_big`. */
static int find(struct resp_decoder *decoder, struct slice bytes, uint8_t byte, const char *too_big)
{
    size_t end = decoder->from + RESP_INLINE_MAX + 1;
    end = least(end, bytes.size);
    CHECK(decoder->at <= end);
    const uint8_t *found = memchr(bytes.data + decoder->at, byte, end - decoder->at);
    decoder->at = found != NULL ? (size_t)(found - bytes.data) : end;
    if (found != NULL) {
        return 0;
    }
    return end - decoder->from > RESP_INLINE_MAX ? malformed(decoder, too_big) : KV_ERR_INCOMPLETE;
}

/* ---- arrays ---- */

static bool ends_line(const uint8_t *at)
{
    return get_u16(at) == ('\r' | '\n' << 8);
}

/* Reads a line with a type and a number of up to seven digits. Returns its end, or NULL. */
static inline const uint8_t *read_short_line(const uint8_t *at, const uint8_t *end,
                                             size_t *ret_number)
{
    if (end - at < 4) {
        return NULL;
    }
    size_t number = (size_t)at[1] - '0';
    if (number > 9) {
        return NULL;
    }
    for (at += 2; !ends_line(at); at++) {
        const size_t digit = (size_t)*at - '0';
        if (digit > 9 || number == 0 || number > 999999 || end - at < 3) {
            return NULL;
        }
        number = 10 * number + digit;
    }
    *ret_number = number;
    return at + 2;
}

/* Moves `at` to the CR of the line, and reads the number between that and the line's first byte,
 * which is its type. INT64_MAX, which is too large for any line: there is no number. */
static int read_number(struct resp_decoder *decoder, struct slice bytes, const char *too_big,
                       int64_t *ret_number)
{
    const size_t first = decoder->from + 1;
    const uint8_t *line = bytes.data + decoder->from;
    size_t number = 0;
    const uint8_t *end = read_short_line(line, bytes.data + bytes.size, &number);
    if (end != NULL) {
        decoder->at = (size_t)(end - bytes.data) - 2;
        *ret_number = (int64_t)number;
        return 0;
    }
    const int err = find(decoder, bytes, '\r', too_big);
    if (err != 0 || decoder->at + 1 == bytes.size) {
        return err != 0 ? err : KV_ERR_INCOMPLETE;
    }
    if (first > decoder->at || bytes.data[decoder->at + 1] != '\n' ||
        !number_parse(slice_of(bytes.data + first, decoder->at - first), ret_number)) {
        *ret_number = INT64_MAX;
    }
    return 0;
}

/* Moves `at` forward, to the start of the next line or argument. */
static void advance(struct resp_decoder *decoder, size_t size)
{
    decoder->at += size;
    decoder->from = decoder->at;
}

static int read_count(struct resp_decoder *decoder, struct slice bytes, bool *ret_is_empty)
{
    int64_t count;
    int err = read_number(decoder, bytes, "too big mbulk count string", &count);
    if (err != 0) {
        return err;
    }
    if (count > RESP_ARGUMENTS_MAX) {
        return malformed(decoder, "invalid multibulk length");
    }
    if (count > RESP_STRANGER_ARGUMENTS_MAX) {
        if (decoder->is_stranger) {
            return malformed(decoder, "unauthenticated multibulk length");
        }
        decoder->discards = decoder->count_max != 0 && (size_t)count > decoder->count_max;
    }
    advance(decoder, 2);
    *ret_is_empty = count <= 0;
    decoder->expected = count <= 0 ? 0 : (size_t)count;
    return 0;
}

/* Begins to discard a request that is too large. Keeps only the command's name, for the error. */
static void begin_discarding(struct resp_decoder *decoder, struct slice bytes)
{
    decoder->discards = true;
    if (decoder->count > 0 && decoder->offsets[1] <= TEXT_KEPT_MAX) {
        buf_append(&decoder->text, bytes.data + decoder->offsets[0], decoder->offsets[1]);
    }
}

static int read_argument_size(struct resp_decoder *decoder, struct slice bytes)
{
    int64_t size;
    int err = read_number(decoder, bytes, "too big bulk count string", &size);
    if (err != 0) {
        return err;
    }
    uint8_t type = bytes.data[decoder->from];
    if (type != '$') {
        char why[] = "expected '$', got '?'";
        bool breaks = type == '\0' || type == '\r' || type == '\n';
        why[sizeof why - 3] = breaks ? ' ' : (char)type;
        return malformed(decoder, why);
    }
    /* The size of the request up to here, with the CR LF after the length and after the argument.
     */
    size_t taken = decoder->at + 4;
    if (size < 0 || size > RESP_ARGUMENT_SIZE_MAX ||
        (decoder->bulk_max != 0 && (size_t)size > decoder->bulk_max)) {
        return malformed(decoder, "invalid bulk length");
    }
    if (decoder->is_stranger && size > RESP_STRANGER_ARGUMENT_SIZE_MAX) {
        return malformed(decoder, "unauthenticated bulk length");
    }
    decoder->argument_size = (size_t)size;
    if (decoder->usual_max != 0 && (size_t)size > decoder->usual_max && !decoder->discards) {
        if (!decoder->keeps_large) {
            return RESP_LARGE_ARGUMENT;
        }
        decoder->keeps_large = false;
    }
    const size_t size_max = decoder->size_max != 0 ? decoder->size_max : RESP_REQUEST_SIZE_MAX;
    if (!decoder->discards && taken + (size_t)size > size_max) {
        begin_discarding(decoder, bytes);
    }
    advance(decoder, 2);
    decoder->in_argument = true;
    return 0;
}

static int read_argument_bytes(struct resp_decoder *decoder, struct slice bytes)
{
    size_t end = decoder->from + decoder->argument_size;
    if (bytes.size < end + 2) {
        return KV_ERR_INCOMPLETE;
    }
    if (bytes.data[end] != '\r' || bytes.data[end + 1] != '\n') {
        return malformed(decoder, "invalid bulk length");
    }
    add_argument(decoder, decoder->from, decoder->argument_size);
    advance(decoder, decoder->argument_size + 2);
    decoder->in_argument = false;
    return 0;
}

/* Skips the bytes of an argument as they arrive. */
static int discard_argument_bytes(struct resp_decoder *decoder, struct slice bytes)
{
    size_t available = bytes.size - decoder->from;
    size_t size = available < decoder->argument_size ? available : decoder->argument_size;
    advance(decoder, size);
    decoder->argument_size -= size;
    if (decoder->argument_size > 0 || available < size + 2) {
        return KV_ERR_INCOMPLETE;
    }
    if (bytes.data[decoder->at] != '\r' || bytes.data[decoder->at + 1] != '\n') {
        return malformed(decoder, "invalid bulk length");
    }
    advance(decoder, 2);
    decoder->in_argument = false;
    decoder->count++;
    return 0;
}

static int decode_array(struct resp_decoder *decoder, struct slice bytes)
{
    if (decoder->expected == 0) {
        bool is_empty = false;
        int err = read_count(decoder, bytes, &is_empty);
        if (err != 0 || is_empty) {
            return err;
        }
    }
    while (decoder->count < decoder->expected) {
        int err = decoder->in_argument ? 0 : read_argument_size(decoder, bytes);
        if (err == 0) {
            err = decoder->discards ? discard_argument_bytes(decoder, bytes)
                                    : read_argument_bytes(decoder, bytes);
        }
        if (err != 0) {
            return err;
        }
    }
    return 0;
}

/* ---- arrays that have arrived whole ---- */

/* Returns the size of an array that has arrived whole and is far from every limit, as nearly all
 * are. 0: decode_array has to look closer. */
static size_t decode_whole_array(struct resp_decoder *decoder, struct slice bytes,
                                 struct resp_request *ret_request)
{
    const uint8_t *end = bytes.data + bytes.size;
    size_t count = 0;
    const uint8_t *at = read_short_line(bytes.data, end, &count);
    if (at == NULL || bytes.data[0] != '*' || count > decoder->capacity || decoder->is_stranger) {
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        size_t size = 0;
        at = at < end && *at == '$' ? read_short_line(at, end, &size) : NULL;
        if (at == NULL || (size_t)(end - at) < size + 2 || !ends_line(at + size)) {
            return 0;
        }
        decoder->arguments[i] = slice_of(at, size);
        at += size + 2;
    }
    /* A limit of 0 stands for none. */
    const size_t size = (size_t)(at - bytes.data);
    const bool is_usual = size <= RESP_REQUEST_SIZE_MAX && size <= decoder->size_max - 1 &&
                          size <= decoder->bulk_max - 1 && size <= decoder->usual_max - 1 &&
                          count <= decoder->count_max - 1;
    *ret_request = (struct resp_request){.arguments = decoder->arguments, .count = count};
    return is_usual ? size : 0;
}

/* ---- inline requests ---- */

/* Any white space may stand between arguments and after a closing quote, but fewer bytes end an
 * argument without quotes. */
static bool ends_argument(uint8_t byte)
{
    return ascii_is_space(byte) && byte != '\v' && byte != '\f';
}

static uint8_t escaped(uint8_t byte)
{
    switch (byte) {
    case 'n':
        return '\n';
    case 'r':
        return '\r';
    case 't':
        return '\t';
    case 'b':
        return '\b';
    case 'a':
        return '\a';
    default:
        return byte;
    }
}

/* Appends the byte that a backslash sequence stands for. Returns the number of bytes that the
 * sequence has after the backslash. */
static size_t put_escaped(struct slice rest, uint8_t quote, struct buf *text)
{
    if (rest.size < 2 || (quote == '\'' && rest.data[1] != '\'')) {
        buf_put_u8(text, '\\');
        return 0;
    }
    int high = rest.size >= 4 ? number_hex_digit(rest.data[2]) : -1;
    int low = rest.size >= 4 ? number_hex_digit(rest.data[3]) : -1;
    if (quote == '"' && rest.data[1] == 'x' && high >= 0 && low >= 0) {
        buf_put_u8(text, (uint8_t)(16 * high + low));
        return 3;
    }
    buf_put_u8(text, escaped(rest.data[1]));
    return 1;
}

/* Appends the argument at *at without its quotes. Returns false if a quote is not closed, or if no
 * blank follows the closing quote. */
static bool put_unquoted(struct slice line, size_t *at, struct buf *text)
{
    uint8_t quote = 0;
    size_t i = *at;
    for (; i < line.size; i++) {
        uint8_t byte = line.data[i];
        if (quote == 0 && ends_argument(byte)) {
            break;
        }
        if (quote == 0 && (byte == '"' || byte == '\'')) {
            quote = byte;
        } else if (quote != 0 && byte == quote) {
            *at = i + 1;
            return *at == line.size || ascii_is_space(line.data[*at]);
        } else if (quote != 0 && byte == '\\') {
            i += put_escaped(slice_after(line, i), quote, text);
        } else {
            buf_put_u8(text, byte);
        }
    }
    *at = i;
    return quote == 0;
}

static bool has_quotes(struct slice line)
{
    return memchr(line.data, '"', line.size) != NULL || memchr(line.data, '\'', line.size) != NULL;
}

/* Finds the arguments of a line. Their offsets refer to the line; if it contains quotes, to the
 * decoder's text. Returns false if the quotes are unbalanced. */
static bool read_inline_arguments(struct resp_decoder *decoder, struct slice line)
{
    bool quoted = line.size > 0 && has_quotes(line);
    size_t at = 0;
    while (true) {
        while (at < line.size && ascii_is_space(line.data[at])) {
            at++;
        }
        if (at == line.size) {
            return true;
        }
        size_t begin = quoted ? decoder->text.size : at;
        if (quoted) {
            if (!put_unquoted(line, &at, &decoder->text)) {
                return false;
            }
            add_argument(decoder, begin, decoder->text.size - begin);
        } else {
            while (at < line.size && !ends_argument(line.data[at])) {
                at++;
            }
            add_argument(decoder, begin, at - begin);
        }
    }
}

static int decode_line(struct resp_decoder *decoder, struct slice bytes)
{
    int err = find(decoder, bytes, '\n', "too big inline request");
    if (err != 0) {
        return err;
    }
    size_t size = decoder->at;
    if (size > 0 && bytes.data[size - 1] == '\r') {
        size--;
    }
    if (!read_inline_arguments(decoder, slice_of(bytes.data, size))) {
        return malformed(decoder, "unbalanced quotes in request");
    }
    advance(decoder, 1);
    return 0;
}

/* ---- requests ---- */

/* Prepares for the next request: the arguments of the last one become invalid, and the memory of a
 * large request is freed. */
static void begin(struct resp_decoder *decoder)
{
    buf_reset(&decoder->text, TEXT_KEPT_MAX);
    if (decoder->capacity > ARGUMENTS_KEPT_MAX) {
        free_arguments(decoder);
    }
}

static void end(struct resp_decoder *decoder)
{
    decoder->at = 0;
    decoder->from = 0;
    decoder->expected = 0;
    decoder->count = 0;
    decoder->discards = false;
}

/* Reports the bytes that the caller need not pass again, and the end of the request. */
static int discard(struct resp_decoder *decoder, int err, struct resp_request *ret_request,
                   size_t *ret_size)
{
    if (err == 0) {
        const bool has_name = decoder->text.size > 0;
        if (has_name) {
            CHECK(decoder->arguments != NULL);
            decoder->arguments[0] = buf_slice(&decoder->text);
        }
        *ret_request =
            (struct resp_request){.arguments = decoder->arguments, .count = has_name ? 1 : 0};
        *ret_size = decoder->at;
        end(decoder);
        return KV_ERR_VALUE_TOO_LARGE;
    }
    *ret_size = decoder->from;
    decoder->at -= decoder->from;
    decoder->from = 0;
    return err;
}

static __attribute__((noinline)) int decode_any(struct resp_decoder *decoder, struct slice bytes,
                                                struct resp_request *ret_request, size_t *ret_size)
{
    if (decoder->error[0] != '\0') {
        return KV_ERR_MALFORMED;
    }
    if (decoder->at == 0 && !decoder->discards) {
        begin(decoder);
    }
    if (bytes.size == 0) {
        return KV_ERR_INCOMPLETE;
    }
    CHECK(decoder->at <= bytes.size);
    bool is_array = decoder->discards || bytes.data[0] == '*';
    int err = is_array ? decode_array(decoder, bytes) : decode_line(decoder, bytes);
    if (decoder->discards) {
        return discard(decoder, err, ret_request, ret_size);
    }
    if (err < 0) {
        return err;
    }
    /* A line with quotes but without text has only empty arguments. Their address does not matter.
     */
    const uint8_t *base = decoder->text.size > 0 ? decoder->text.data : bytes.data;
    CHECK(decoder->count == 0 || (decoder->arguments != NULL && decoder->offsets != NULL));
    for (size_t i = 0; i < decoder->count; i++) {
        decoder->arguments[i] =
            slice_of(base + decoder->offsets[2 * i], decoder->offsets[2 * i + 1]);
    }
    *ret_request = (struct resp_request){.arguments = decoder->arguments, .count = decoder->count};
    if (err == 0) {
        *ret_size = decoder->at;
        end(decoder);
    }
    return err;
}

int resp_decode(struct resp_decoder *decoder, struct slice bytes, struct resp_request *ret_request,
                size_t *ret_size)
{
    const bool is_idle = decoder->at == 0 && !decoder->discards && decoder->error[0] == '\0' &&
                         decoder->capacity <= ARGUMENTS_KEPT_MAX &&
                         decoder->text.capacity <= TEXT_KEPT_MAX;
    *ret_size = is_idle && bytes.size > 0 ? decode_whole_array(decoder, bytes, ret_request) : 0;
    return *ret_size > 0 ? 0 : decode_any(decoder, bytes, ret_request, ret_size);
}

struct slice resp_decoder_name(const struct resp_decoder *decoder, struct slice bytes)
{
    const bool has_name = decoder->expected > 0 && decoder->count > 0 && !decoder->discards;
    return has_name ? slice_of(bytes.data + decoder->offsets[0], decoder->offsets[1])
                    : slice_of(NULL, 0);
}

void resp_decoder_discard(struct resp_decoder *decoder, struct slice bytes)
{
    if (decoder->expected > 0 && !decoder->discards) {
        decoder->keeps_large = false;
        begin_discarding(decoder, bytes);
    }
}

size_t resp_decoder_leave(struct resp_decoder *decoder)
{
    const size_t size = decoder->at + 2;
    end(decoder);
    return size;
}

/*
 * Goes over the line once. All words are in one buffer, which may move while it grows; pointers to
 * the words are therefore set at the end.
 *
 *                      ┌───────── space ◄────────┐
 *                      ▼                         │
 *     begin ──► between words ── other ──► bare ─┤
 *                      ├───────── " ───► quoted ─┤ split_quoted
 *                      └───────── ' ───► raw ────┘ split_raw
 */
#include "tools/shell/shell_words.h"

#include "base/assert.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/utf8.h"

#include <stdlib.h>

struct splitter {
    struct shell_words *words;
    struct slice line;
    size_t at;
    bool is_redis; /* by the rules of redis-cli */
    char *error;
    size_t error_size;
};

static int refuse(const struct splitter *splitter, const char *sentence)
{
    return EXPLAINED(KV_ERR_INVALID, splitter->error, splitter->error_size, "%s", sentence);
}

/* Decodes an escape; the backslash has been read. */
static int split_escape(struct splitter *splitter)
{
    struct slice line = splitter->line;
    struct buf *bytes = &splitter->words->bytes;
    uint8_t kind = splitter->at < line.size ? line.data[splitter->at] : 0;
    splitter->at++;
    switch (kind) {
    case '\\':
    case '"':
        buf_put_u8(bytes, kind);
        return 0;
    case 'n':
        buf_put_u8(bytes, '\n');
        return 0;
    case 'r':
        buf_put_u8(bytes, '\r');
        return 0;
    case 't':
        buf_put_u8(bytes, '\t');
        return 0;
    case 'x':
        break;
    default:
        if (splitter->is_redis) {
            buf_put_u8(bytes, kind == 'a' ? '\a' : kind == 'b' ? '\b' : kind);
            return 0;
        }
        return refuse(splitter,
                      "in double quotes, a backslash must be followed by \\ \" n r t or xNN");
    }
    int high = splitter->at < line.size ? number_hex_digit(line.data[splitter->at]) : -1;
    int low = splitter->at + 1 < line.size ? number_hex_digit(line.data[splitter->at + 1]) : -1;
    if ((high < 0 || low < 0) && splitter->is_redis) {
        buf_put_u8(bytes, kind);
        return 0;
    }
    if (high < 0 || low < 0) {
        return refuse(splitter, "\\x needs two hexadecimal digits, as in \\x0a");
    }
    buf_put_u8(bytes, (uint8_t)(high << 4 | low));
    splitter->at += 2;
    return 0;
}

/* Reads a quoted word; the opening quote has been read. */
static int split_quoted(struct splitter *splitter, uint8_t quote)
{
    struct slice line = splitter->line;
    while (splitter->at < line.size) {
        uint8_t byte = line.data[splitter->at++];
        if (byte == quote) {
            if (splitter->at < line.size && !ascii_is_space(line.data[splitter->at])) {
                return refuse(splitter, "a closing quote must be followed by a space");
            }
            return 0;
        }
        if (byte == '\\' && quote == '\'' && splitter->is_redis && splitter->at < line.size &&
            line.data[splitter->at] == quote) {
            byte = line.data[splitter->at++];
        }
        if (byte != '\\' || quote == '\'') {
            buf_put_u8(&splitter->words->bytes, byte);
            continue;
        }
        int err = split_escape(splitter);
        if (err != 0) {
            return err;
        }
    }
    return EXPLAINED(KV_ERR_INCOMPLETE, splitter->error, splitter->error_size,
                     "a quote is not closed");
}

static bool is_quote(uint8_t byte)
{
    return byte == '"' || byte == '\'';
}

static bool ends_bare(const struct splitter *splitter, uint8_t byte)
{
    return splitter->is_redis
               ? is_quote(byte) || (ascii_is_space(byte) && byte != '\v' && byte != '\f')
               : ascii_is_space(byte);
}

static void split_bare(struct splitter *splitter)
{
    struct slice line = splitter->line;
    size_t begin = splitter->at;
    while (splitter->at < line.size && !ends_bare(splitter, line.data[splitter->at])) {
        splitter->at++;
    }
    buf_append(&splitter->words->bytes, line.data + begin, splitter->at - begin);
}

static void add_word(struct shell_words *words, size_t begin)
{
    words->at = memory_make_room(words->at, words->count, &words->capacity, sizeof *words->at);
    words->at[words->count++] = slice_of(NULL, words->bytes.size - begin);
    buf_put_u8(&words->bytes, 0);
}

static int split(struct splitter splitter)
{
    struct shell_words *words = splitter.words;
    const struct slice line = splitter.line;
    buf_clear(&words->bytes);
    buf_clear(&words->quoted);
    words->count = 0;
    int err = 0;
    for (;;) {
        while (splitter.at < line.size && ascii_is_space(line.data[splitter.at])) {
            splitter.at++;
        }
        if (splitter.at == line.size) {
            break;
        }
        size_t begin = words->bytes.size;
        if (!is_quote(line.data[splitter.at])) {
            split_bare(&splitter);
        }
        const bool is_quoted = splitter.at < line.size && is_quote(line.data[splitter.at]);
        if (is_quoted) {
            const uint8_t quote = line.data[splitter.at++];
            err = split_quoted(&splitter, quote);
            if (err != 0) {
                words->bytes.size = begin;
                break;
            }
        }
        buf_put_u8(&words->quoted, is_quoted);
        add_word(words, begin);
    }
    size_t offset = 0;
    for (size_t i = 0; i < words->count; i++) {
        words->at[i].data = words->bytes.data + offset;
        offset += words->at[i].size + 1;
    }
    CHECK(offset == words->bytes.size);
    return err;
}

int shell_words_split(struct shell_words *words, struct slice line, char *error, size_t error_size)
{
    return split(
        (struct splitter){.words = words, .line = line, .error = error, .error_size = error_size});
}

int shell_words_split_redis(struct shell_words *words, struct slice line, char *error,
                            size_t error_size)
{
    return split((struct splitter){
        .words = words, .line = line, .is_redis = true, .error = error, .error_size = error_size});
}

bool shell_words_equal(const struct shell_words *a, const struct shell_words *b)
{
    bool is_equal = a->count == b->count;
    for (size_t i = 0; is_equal && i < a->count; i++) {
        is_equal = slice_equal(a->at[i], b->at[i]);
    }
    return is_equal;
}

void shell_words_done(struct shell_words *words)
{
    buf_done(&words->quoted);
    buf_done(&words->bytes);
    free(words->at);
    *words = (struct shell_words){0};
}

void shell_words_join(const struct slice *at, size_t first, size_t count, struct buf *out)
{
    for (size_t i = first; i < count; i++) {
        if (i > first) {
            buf_put_u8(out, ' ');
        }
        buf_append_slice(out, at[i]);
    }
}

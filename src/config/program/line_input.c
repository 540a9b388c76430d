#include "config/program/line_input.h"

#include "base/utf8.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

enum { READ_SIZE = 64 * 1024, PEEK_SIZE = 1024 * 1024 };

/* ---- line ends of old Macs ---- */

static size_t find_return(struct slice text)
{
    const uint8_t *found = text.size == 0 ? NULL : memchr(text.data, '\r', text.size);
    return found == NULL ? text.size : (size_t)(found - text.data);
}

/* Returns the position behind a quoted word, or SIZE_MAX if the quote is not closed. text[at] is
 * the opening quote. */
static size_t skip_quoted(struct slice text, size_t at)
{
    const uint8_t quote = text.data[at];
    for (at++; at < text.size; at++) {
        if (text.data[at] == quote) {
            return at + 1;
        }
        at += text.data[at] == '\\' && quote == '"';
    }
    return SIZE_MAX;
}

/* Finds the carriage return that ends the first line of a text without any line feed. One inside
 * quotes belongs to the value. */
static size_t find_old_end(struct slice text)
{
    bool begins_word = true;
    size_t at = 0;
    while (at < text.size && text.data[at] != '\r') {
        const uint8_t byte = text.data[at];
        if (begins_word && byte == '#') {
            return find_return(text); /* a comment */
        }
        if (begins_word && (byte == '"' || byte == '\'')) {
            at = skip_quoted(text, at);
            if (at == SIZE_MAX) {
                return find_return(text);
            }
            begins_word = false;
            continue;
        }
        begins_word = ascii_is_space(byte);
        at++;
    }
    return at;
}

/* ---- reading ---- */

/* Decodes what was read, as far as it is complete. */
static void decode(struct line_input *input)
{
    struct buf *raw = &input->raw;
    const bool is_enough = raw->size >= TEXT_MARK_SIZE_MAX || input->has_ended ||
                           (raw->size > 0 && memchr(raw->data, '\n', raw->size) != NULL);
    if (!input->decoder.has_begun && !is_enough) {
        return;
    }
    struct slice rest = buf_slice(raw);
    const char *problem = text_decode_chunk(&input->decoder, &rest, input->has_ended, &input->text);
    if (problem != NULL && input->mistake == NULL) {
        input->mistake = problem;
        input->is_misencoded = true;
        input->has_ended = true;
    }
    memmove(raw->data, rest.data, rest.size);
    raw->size = rest.size;
}

static void read_more(struct line_input *input)
{
    if (input->at > 0) {
        memmove(input->text.data, input->text.data + input->at, input->text.size - input->at);
        input->text.size -= input->at;
        input->searched -= input->at;
        input->at = 0;
    }
    const ssize_t size = read(input->file, buf_reserve(&input->raw, READ_SIZE), READ_SIZE);
    if (size < 0 && errno == EINTR) {
        return;
    }
    if (size < 0) {
        input->mistake = "cannot read standard input";
    }
    input->has_ended = size <= 0;
    input->raw.size += size > 0 ? (size_t)size : 0;
    decode(input);
}

/* Takes a line of `size` bytes, and `end` bytes behind it. */
static struct slice take(struct line_input *input, size_t size, size_t end)
{
    struct slice line = slice_of(input->text.data + input->at, size);
    input->at += size + end;
    input->searched = input->at;
    input->number++;
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    return line;
}

bool line_input_next(struct line_input *input, struct slice *ret_line)
{
    for (;;) {
        const size_t left = input->text.size - input->searched;
        const uint8_t *from = input->text.data + input->searched;
        const uint8_t *feed = left == 0 ? NULL : memchr(from, '\n', left);
        if (feed != NULL) {
            input->has_feeds = true;
            *ret_line = take(input, (size_t)(feed - input->text.data) - input->at, 1);
            return true;
        }
        input->searched = input->text.size;
        if (input->has_ended) {
            break;
        }
        read_more(input);
    }
    const struct slice rest = slice_of(input->text.data + input->at, input->text.size - input->at);
    if (rest.size == 0 || input->mistake != NULL) {
        return false;
    }
    const size_t size = input->has_feeds ? rest.size : find_old_end(rest);
    *ret_line = take(input, size, size < rest.size ? 1 : 0);
    input->searched = input->text.size;
    return true;
}

struct slice line_input_peek(struct line_input *input)
{
    struct pollfd file = {.fd = input->file, .events = POLLIN};
    while (!input->has_ended && input->text.size - input->at < PEEK_SIZE &&
           poll(&file, 1, 0) == 1) {
        read_more(input);
    }
    return slice_of(input->text.data + input->at, input->text.size - input->at);
}

void line_input_done(struct line_input *input)
{
    buf_done(&input->raw);
    buf_done(&input->text);
    *input = (struct line_input){0};
}

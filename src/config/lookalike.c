#include "config/lookalike.h"

#include "base/utf8.h"

#include <stdio.h>

struct range {
    uint32_t first;
    uint32_t last;
    struct lookalike what;
};

#define NO_BREAK_SPACE "a no-break space", ' '
#define INVISIBLE "an invisible character", '\0'
#define SINGLE_QUOTE "a typographic quote", '\''
#define DOUBLE_QUOTE "a typographic quote", '"'
#define DASH "a typographic dash", '-'

static const struct range unicode[] = {
    {0x00a0, 0x00a0, {NO_BREAK_SPACE}},
    {0x00ad, 0x00ad, {INVISIBLE}},
    {0x2000, 0x200a, {"a typographic space", ' '}},
    {0x200b, 0x200f, {INVISIBLE}},
    {0x2010, 0x2015, {DASH}},
    {0x2018, 0x201b, {SINGLE_QUOTE}},
    {0x201c, 0x201f, {DOUBLE_QUOTE}},
    {0x2028, 0x2029, {"a line separator", ' '}},
    {0x202a, 0x202e, {INVISIBLE}},
    {0x202f, 0x202f, {NO_BREAK_SPACE}},
    {0x205f, 0x205f, {"a typographic space", ' '}},
    {0x2060, 0x206f, {INVISIBLE}},
    {0x2212, 0x2212, {DASH}},
    {0x3000, 0x3000, {"a wide space", ' '}},
    {0xfeff, 0xfeff, {"a byte order mark", '\0'}},
};

/* The same characters in a file that Windows saved in its old encoding for western languages. */
static const struct range windows[] = {
    {0x82, 0x82, {SINGLE_QUOTE}}, {0x84, 0x84, {DOUBLE_QUOTE}}, {0x91, 0x92, {SINGLE_QUOTE}},
    {0x93, 0x94, {DOUBLE_QUOTE}}, {0x96, 0x97, {DASH}},         {0xa0, 0xa0, {NO_BREAK_SPACE}},
};

static struct lookalike find(const struct range *ranges, size_t count, uint32_t character)
{
    for (size_t i = 0; i < count; i++) {
        if (character >= ranges[i].first && character <= ranges[i].last) {
            return ranges[i].what;
        }
    }
    return (struct lookalike){0};
}

/* Input methods for Chinese and Japanese write signs and letters of ASCII as wide as their own. */
static bool is_wide(uint32_t character)
{
    return character >= 0xff01 && character <= 0xff5e;
}

size_t lookalike_next(struct slice text, struct lookalike *ret_lookalike)
{
    uint32_t character = 0;
    const size_t size = utf8_next(text, &character);
    if (size == 0) {
        *ret_lookalike = find(windows, sizeof windows / sizeof windows[0], text.data[0]);
        return 1;
    }
    *ret_lookalike = (struct lookalike){0};
    if (is_wide(character)) {
        *ret_lookalike = (struct lookalike){"a full-width character", (char)(character - 0xfee0)};
    } else if (size > 1) {
        *ret_lookalike = find(unicode, sizeof unicode / sizeof unicode[0], character);
    }
    return size;
}

static bool is_blank(uint8_t first, const struct lookalike *lookalike)
{
    return lookalike_is_blank(lookalike) || ascii_is_space(first);
}

struct slice lookalike_trim(struct slice text)
{
    size_t begin = text.size;
    size_t end = text.size;
    for (size_t at = 0; at < text.size;) {
        struct lookalike lookalike;
        const size_t size = lookalike_next(slice_of(text.data + at, text.size - at), &lookalike);
        if (!is_blank(text.data[at], &lookalike)) {
            begin = begin == text.size ? at : begin;
            end = at + size;
        }
        at += size;
    }
    return slice_of(text.data + begin, end - begin);
}

void lookalike_simplify(struct slice text, struct buf *out)
{
    for (size_t at = 0; at < text.size;) {
        struct lookalike lookalike;
        const size_t size = lookalike_next(slice_of(text.data + at, text.size - at), &lookalike);
        const bool is_quote = lookalike.plain == '"' || lookalike.plain == '\'';
        if (lookalike.name != NULL && lookalike.plain != '\0' && !is_quote) {
            buf_put_u8(out, (uint8_t)lookalike.plain);
        } else if (!is_blank(text.data[at], &lookalike)) {
            buf_append(out, text.data + at, size);
        } else if (lookalike.name == NULL) {
            buf_put_u8(out, ' ');
        }
        at += size;
    }
}

bool lookalike_explain(struct slice text, char ret_clause[LOOKALIKE_SENTENCE_SIZE])
{
    enum { SHOWN_MAX = 40 };
    for (size_t at = 0; at < text.size;) {
        struct lookalike lookalike;
        const size_t size = lookalike_next(slice_of(text.data + at, text.size - at), &lookalike);
        if (lookalike.name == NULL) {
            at += size;
            continue;
        }
        size_t shown = at > SHOWN_MAX ? SHOWN_MAX : at;
        while (shown > 0 && (text.data[at - shown] & 0xc0) == 0x80) {
            shown--; /* in the middle of a character */
        }
        const char *before = (const char *)text.data + at - shown;
        (void)snprintf(ret_clause, LOOKALIKE_SENTENCE_SIZE,
                       at == 0 ? "it begins with %s%.*s; retype it"
                               : "there is %s after \"%.*s\"; retype it",
                       lookalike.name, (int)shown, before);
        return true;
    }
    return false;
}

#include "base/text_encoding.h"
#include "base/assert.h"
#include "base/utf8.h"

#include <errno.h>
#include <iconv.h>

static const char *take_mark(struct text_decoder *decoder, struct slice *bytes)
{
    static const struct {
        const char *bytes;
        size_t size;
        const char *charset;
    } marks[] = {
        {"\xff\xfe\0\0", 4, "UCS-4LE"}, {"\0\0\xfe\xff", 4, "UCS-4BE"}, {"\xff\xfe", 2, "UCS-2LE"},
        {"\xfe\xff", 2, "UCS-2BE"},     {TEXT_UTF8_MARK, 3, NULL},
    };
    decoder->has_begun = true;
    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
        if (slice_has_prefix(*bytes, slice_of(marks[i].bytes, marks[i].size))) {
            decoder->charset = marks[i].charset;
            *bytes = slice_of(bytes->data + marks[i].size, bytes->size - marks[i].size);
            return NULL;
        }
    }
    if (bytes->size >= 2 && (bytes->data[0] == 0 || bytes->data[1] == 0)) {
        return "the text is in UTF-16 or UTF-32 without a byte order mark; save it as UTF-8, or "
               "convert it: iconv -f UTF-16 -t UTF-8";
    }
    return NULL;
}

/* Converts the surrogate pair that iconv has stopped at. Returns 0, EINVAL if the pair is
 * incomplete, or EILSEQ. */
static int take_pair(const char *charset, struct slice *bytes, struct buf *out)
{
    const bool is_big = strcmp(charset, "UCS-2BE") == 0;
    const uint8_t *at = bytes->data;
    if ((!is_big && strcmp(charset, "UCS-2LE") != 0) || at[!is_big] >> 2 != 0xd8 >> 2) {
        return EILSEQ;
    }
    if (bytes->size < 4 || at[2 + !is_big] >> 2 != 0xdc >> 2) {
        return bytes->size < 4 ? EINVAL : EILSEQ;
    }
    const uint32_t high = (at[!is_big] & 3U) << 8 | at[is_big];
    const uint32_t low = (at[2 + !is_big] & 3U) << 8 | at[2 + is_big];
    out->size += utf8_from_character(0x10000 + (high << 10 | low), buf_reserve(out, UTF8_SIZE_MAX));
    *bytes = slice_of(at + 4, bytes->size - 4);
    return 0;
}

/* glibc loads UTF-16 from a shared library, which the static binary lacks. UCS-2 is built in, and
 * is the same without surrogate pairs. So is UCS-4, which is UTF-32. */
static const char *convert(const char *charset, struct slice *bytes, bool is_last, struct buf *out)
{
    iconv_t converter = iconv_open("UTF-8", charset);
    CHECK(converter != (iconv_t)-1);
    int err = 0;
    while (err == 0 && bytes->size > 0) {
        const size_t capacity = bytes->size / 2 * 3 + 1; /* Two bytes become at most three. */
        size_t room = capacity;
        char *from = (char *)bytes->data;
        char *to = (char *)buf_reserve(out, capacity);
        err = iconv(converter, &from, &bytes->size, &to, &room) == (size_t)-1 ? errno : 0;
        bytes->data = (const uint8_t *)from;
        out->size += capacity - room;
        err = err == EILSEQ ? take_pair(charset, bytes, out) : err;
    }
    (void)iconv_close(converter);
    if (err == EINVAL) {
        return is_last ? "the text ends in the middle of a character; save it again, as UTF-8"
                       : NULL;
    }
    return err == 0
               ? NULL
               : "the text is not valid in the encoding of its byte order mark; save it as UTF-8";
}

const char *text_decode_chunk(struct text_decoder *decoder, struct slice *bytes, bool is_last,
                              struct buf *out)
{
    const char *problem = decoder->has_begun ? NULL : take_mark(decoder, bytes);
    if (problem != NULL) {
        return problem;
    }
    if (decoder->charset != NULL) {
        return convert(decoder->charset, bytes, is_last, out);
    }
    buf_append_slice(out, *bytes);
    bytes->size = 0;
    return NULL;
}

const char *text_decode(struct slice bytes, struct buf *out)
{
    return text_decode_chunk(&(struct text_decoder){0}, &bytes, true, out);
}

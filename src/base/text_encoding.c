#include "base/text_encoding.h"

#include <errno.h>
#include <iconv.h>

/* glibc loads UTF-16 from a shared library, which the static program cannot rely on. UCS-2 is built
 * in, and is the same without surrogate pairs. UCS-4, which is UTF-32, is built in too. */
#ifdef KVAPP_STATIC
#define UTF16 "UCS-2"
#define INVALID_TEXT                                                                               \
    "the text is damaged, or has a character such as an emoji, which the static binary cannot "    \
    "read in UTF-16; save it as UTF-8"
#else
#define UTF16 "UTF-16"
#define INVALID_TEXT                                                                               \
    "the text is not valid in the encoding of its byte order mark; save it as UTF-8"
#endif

static const char *take_mark(struct text_decoder *decoder, struct slice *bytes)
{
    static const struct {
        const char *bytes;
        size_t size;
        const char *charset;
    } marks[] = {
        {"\xff\xfe\0\0", 4, "UCS-4LE"}, {"\0\0\xfe\xff", 4, "UCS-4BE"}, {"\xff\xfe", 2, UTF16 "LE"},
        {"\xfe\xff", 2, UTF16 "BE"},    {TEXT_UTF8_MARK, 3, NULL},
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

static const char *convert(const char *charset, struct slice *bytes, bool is_last, struct buf *out)
{
    iconv_t converter = iconv_open("UTF-8", charset);
    if (converter == (iconv_t)-1) {
        return "this system's iconv cannot convert UTF-16; save the text as UTF-8";
    }
    const size_t capacity = bytes->size / 2 * 3 + 1; /* Two bytes become at most three. */
    size_t room = capacity;
    char *from = (char *)bytes->data;
    char *to = (char *)buf_reserve(out, capacity);
    const int err = iconv(converter, &from, &bytes->size, &to, &room) == (size_t)-1 ? errno : 0;
    (void)iconv_close(converter);
    bytes->data = (const uint8_t *)from;
    out->size += capacity - room;
    if (err == EINVAL) {
        return is_last ? "the text ends in the middle of a character; save it again, as UTF-8"
                       : NULL;
    }
    return err == 0 ? NULL : INVALID_TEXT;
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

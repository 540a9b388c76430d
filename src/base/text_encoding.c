#include "base/text_encoding.h"

#include "base/utf8.h"

enum text_encoding text_encoding_of(struct slice bytes, size_t *ret_mark_size)
{
    static const struct {
        struct slice mark;
        enum text_encoding encoding;
    } marks[] = {
        {{(const uint8_t *)"\xff\xfe\0\0", 4}, TEXT_UNKNOWN},
        {{(const uint8_t *)"\0\0\xfe\xff", 4}, TEXT_UNKNOWN},
        {{(const uint8_t *)"\xff\xfe", 2}, TEXT_UTF16_LITTLE},
        {{(const uint8_t *)"\xfe\xff", 2}, TEXT_UTF16_BIG},
        {{(const uint8_t *)"\xef\xbb\xbf", 3}, TEXT_UTF8},
    };
    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
        if (slice_has_prefix(bytes, marks[i].mark)) {
            *ret_mark_size = marks[i].mark.size;
            return marks[i].encoding;
        }
    }
    *ret_mark_size = 0;
    /* One half of the first character is a zero byte. */
    const bool has_half = bytes.size >= 2 && (bytes.data[0] == 0) != (bytes.data[1] == 0);
    return has_half ? TEXT_UNKNOWN : TEXT_UTF8;
}

static void put_utf8(uint32_t character, struct buf *out)
{
    uint8_t bytes[UTF8_SIZE_MAX] = {0};
    const size_t size = utf8_from_character(character, bytes);
    buf_append(out, bytes, size);
}

size_t text_decode_utf16(struct slice bytes, enum text_encoding encoding, struct buf *out)
{
    const size_t low = encoding == TEXT_UTF16_BIG ? 1 : 0;
    size_t at = 0;
    while (at + 2 <= bytes.size) {
        const uint8_t *unit = bytes.data + at;
        uint32_t character = (uint32_t)unit[1 - low] << 8 | unit[low];
        size_t size = 2;
        if (character >= 0xd800 && character < 0xdc00) {
            if (at + 4 > bytes.size) {
                break;
            }
            const uint32_t second = (uint32_t)unit[3 - low] << 8 | unit[2 + low];
            const bool is_pair = second >= 0xdc00 && second < 0xe000;
            character = is_pair ? 0x10000 + ((character - 0xd800) << 10) + second - 0xdc00 : 0xfffd;
            size = is_pair ? 4 : 2;
        } else if (character >= 0xdc00 && character < 0xe000) {
            character = 0xfffd;
        }
        put_utf8(character, out);
        at += size;
    }
    return at;
}

/* `rest` follows the byte order mark. */
static const char *decode_as(enum text_encoding encoding, struct slice rest, struct buf *out)
{
    if (encoding == TEXT_UNKNOWN) {
        return "this looks like UTF-16 or UTF-32 text; save the file as UTF-8";
    }
    if (encoding == TEXT_UTF8) {
        buf_append_slice(out, rest);
        return NULL;
    }
    return text_decode_utf16(rest, encoding, out) == rest.size
               ? NULL
               : "this is UTF-16 text that ends in the middle of a character; save the file again, "
                 "preferably as UTF-8";
}

const char *text_decode(struct slice bytes, struct buf *out)
{
    size_t mark_size = 0;
    const enum text_encoding encoding = text_encoding_of(bytes, &mark_size);
    return decode_as(encoding, slice_of(bytes.data + mark_size, bytes.size - mark_size), out);
}

const char *text_decode_json(struct buf *text)
{
    size_t mark_size = 0;
    enum text_encoding encoding = text_encoding_of(buf_slice(text), &mark_size);
    const uint8_t *bytes = text->data;
    if (text->size >= TEXT_MARK_SIZE_MAX &&
        ((bytes[0] == 0 && bytes[1] == 0) || (bytes[2] == 0 && bytes[3] == 0))) {
        encoding = TEXT_UNKNOWN; /* UTF-32, since JSON has no NUL */
    } else if (encoding == TEXT_UNKNOWN) {
        encoding = bytes[0] == 0 ? TEXT_UTF16_BIG : TEXT_UTF16_LITTLE;
    }
    if (encoding == TEXT_UTF8 && mark_size == 0) {
        return NULL;
    }
    struct buf encoded = *text;
    *text = (struct buf){0};
    const char *problem =
        decode_as(encoding, slice_of(bytes + mark_size, encoded.size - mark_size), text);
    buf_done(&encoded);
    return problem;
}

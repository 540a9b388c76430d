#include "base/escape.h"

#include "base/utf8.h"

static bool is_printable(uint32_t character)
{
    bool is_control = character < 0x20 || (character >= 0x7f && character < 0xa0);
    bool breaks_lines_or_direction = (character >= 0x2028 && character <= 0x202e) ||
                                     (character >= 0x2066 && character <= 0x2069) ||
                                     character == 0x200e || character == 0x200f ||
                                     character == 0x061c;
    return !is_control && !breaks_lines_or_direction && character != 0xfeff;
}

void escape_text(struct slice bytes, struct buf *out)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t at = 0; at < bytes.size;) {
        uint32_t character = 0;
        size_t size = utf8_next(slice_after(bytes, at), &character);
        if (character == '\\') {
            buf_append(out, "\\\\", 2);
        } else if (size > 0 && is_printable(character)) {
            buf_append(out, bytes.data + at, size);
        } else {
            size = size == 0 ? 1 : size;
            for (size_t i = at; i < at + size; i++) {
                buf_append(out, "\\x", 2);
                buf_put_u8(out, (uint8_t)digits[bytes.data[i] >> 4]);
                buf_put_u8(out, (uint8_t)digits[bytes.data[i] & 15]);
            }
        }
        at += size;
    }
}

void escape_shell_word(const char *word, struct buf *out)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+,-./:=@_";
    const char *quote = word[0] != '\0' && word[strspn(word, plain)] == '\0' ? "" : "'";
    buf_print(out, "%s", quote);
    for (const char *at = word; *at != '\0'; at++) {
        buf_print(out, "%c%s", *at, *at == '\'' ? "\\''" : "");
    }
    buf_print(out, "%s", quote);
}

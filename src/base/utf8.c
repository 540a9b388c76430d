#include "base/utf8.h"

size_t utf8_next(struct slice bytes, uint32_t *ret_character)
{
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
    if (bytes.size == 0) {
        return 0;
    }
    uint8_t lead = bytes.data[0];
    size_t size = lead < 0x80 ? 1 : lead < 0xc2 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    if (size == 0 || size > bytes.size || lead > 0xf4) {
        return 0;
    }
    uint32_t character = size == 1 ? lead : lead & (0x7fU >> size);
    for (size_t i = 1; i < size; i++) {
        if ((bytes.data[i] & 0xc0) != 0x80) {
            return 0;
        }
        character = character << 6 | (bytes.data[i] & 0x3f);
    }
    if (character < smallest[size] || character > 0x10ffff ||
        (character >= 0xd800 && character <= 0xdfff)) {
        return 0;
    }
    *ret_character = character;
    return size;
}

size_t utf8_from_character(uint32_t character, uint8_t ret_bytes[UTF8_SIZE_MAX])
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    const unsigned more = character < 0x80      ? 0
                          : character < 0x800   ? 1
                          : character < 0x10000 ? 2
                                                : 3;
    ret_bytes[0] = (uint8_t)(leads[more] | character >> 6 * more);
    for (unsigned i = 1; i <= more; i++) {
        ret_bytes[i] = (uint8_t)(0x80 | (character >> 6 * (more - i) & 0x3f));
    }
    return more + 1;
}

bool utf8_is_valid(struct slice bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        uint32_t character;
        size_t size = utf8_next(slice_after(bytes, at), &character);
        if (size == 0) {
            return false;
        }
        at += size;
    }
    return true;
}

void utf8_put_json_string(struct slice text, struct buf *out)
{
    buf_put_u8(out, '"');
    for (size_t at = 0; at < text.size;) {
        uint32_t character = 0;
        size_t size = utf8_next(slice_after(text, at), &character);
        if (size == 0) {
            buf_append(out, "\\ufffd", 6);
        } else if (character < ' ' || character == '"' || character == '\\') {
            buf_print(out, "\\u%04x", (unsigned)character);
        } else {
            buf_append(out, text.data + at, size);
        }
        at += size == 0 ? 1 : size;
    }
    buf_put_u8(out, '"');
}

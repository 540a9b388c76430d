/* Text in UTF-8: decoding it, and writing it as JSON. */
#ifndef BASE_UTF8_H
#define BASE_UTF8_H

#include "base/bytes.h"

enum { UTF8_SIZE_MAX = 4 }; /* of a character */

/* Decodes the first character. Returns its size, or 0 if the bytes do not begin with one. */
size_t utf8_next(struct slice bytes, uint32_t *ret_character);

/* Encodes a character up to U+10FFFF. Returns its size. */
size_t utf8_from_character(uint32_t character, uint8_t ret_bytes[UTF8_SIZE_MAX]);

/* Whether all bytes are valid UTF-8: shortest forms, no surrogates, at most U+10FFFF. */
bool utf8_is_valid(struct slice bytes);

/* Appends the text as a quoted JSON string. Bytes that are not UTF-8 become U+FFFD. */
void utf8_put_json_string(struct slice text, struct buf *out);

/* Like isspace in the C locale, whatever the locale of the process. */
static inline bool ascii_is_space(uint8_t byte)
{
    return byte == ' ' || (byte >= '\t' && byte <= '\r');
}

#endif

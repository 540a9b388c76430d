/*
 * Detects and converts the encoding of user-written text files. Windows saves some in UTF-16, as
 * PowerShell does for `>`, and puts a byte order mark before the text.
 */
#ifndef BASE_TEXT_ENCODING_H
#define BASE_TEXT_ENCODING_H

#include "base/bytes.h"

enum text_encoding {
    TEXT_UTF8, /* or any other encoding that contains ASCII */
    TEXT_UTF16_LITTLE,
    TEXT_UTF16_BIG,
    TEXT_UNKNOWN, /* UTF-16 without a byte order mark, or UTF-32 */
};

enum { TEXT_MARK_SIZE_MAX = 4 };

/* Recognises the encoding by the first TEXT_MARK_SIZE_MAX bytes, or fewer if the text is shorter.
 * *ret_mark_size is the size of the byte order mark. */
enum text_encoding text_encoding_of(struct slice bytes, size_t *ret_mark_size);

/* Appends UTF-16 as UTF-8. Returns the number of bytes consumed, which excludes an incomplete
 * character at the end. Unpaired surrogates become U+FFFD. */
size_t text_decode_utf16(struct slice bytes, enum text_encoding encoding, struct buf *out);

/* Appends a whole text as UTF-8, without a byte order mark. Returns NULL, or a sentence that says
 * what is wrong with the encoding and what to do. */
const char *text_decode(struct slice bytes, struct buf *out);

/* Converts JSON text to UTF-8 without a byte order mark, in place. UTF-16 needs no mark, because
 * JSON begins with an ASCII character. Returns the same as text_decode. */
const char *text_decode_json(struct buf *text);

#endif

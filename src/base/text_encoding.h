/*
 * Converts user-written text files to UTF-8. Windows saves some in UTF-16, as PowerShell does for
 * `>`. Only the byte order mark decides: text without one is passed on unchanged.
 *
 * The functions return NULL, or a sentence that says what is wrong with the text and what to do.
 */
#ifndef BASE_TEXT_ENCODING_H
#define BASE_TEXT_ENCODING_H

#include "base/bytes.h"

#define TEXT_UTF8_MARK "\xef\xbb\xbf"

enum { TEXT_MARK_SIZE_MAX = 4 };

/* Appends a whole text as UTF-8, without its byte order mark. */
const char *text_decode(struct slice bytes, struct buf *out);

/* The state of a text that arrives in chunks. Starts as zero. */
struct text_decoder {
    bool has_begun;
    const char *charset; /* for iconv; NULL: no conversion */
};

/* Like text_decode, for the next chunk. The first one must contain the whole mark. Unless the chunk
 * is the last, an incomplete character at its end remains in *bytes. */
const char *text_decode_chunk(struct text_decoder *decoder, struct slice *bytes, bool is_last,
                              struct buf *out);

#endif

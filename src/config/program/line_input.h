/*
 * Reads command lines from a file or pipe. Each line is returned as soon as it is complete, so that
 * a script can write a command and wait for the reply. The text may be UTF-8, or UTF-16 with a byte
 * order mark, and may use any system's line endings.
 */
#ifndef CONFIG_PROGRAM_LINE_INPUT_H
#define CONFIG_PROGRAM_LINE_INPUT_H

#include "base/text_encoding.h"

/* The caller sets `file`, and leaves the rest zero. */
struct line_input {
    int file;
    size_t number;       /* of the last line returned, starting at 1 */
    const char *mistake; /* the error that ended the input; NULL: end of file */
    bool is_misencoded;  /* the mistake is in the text, not in reading it */
    struct text_decoder decoder;
    struct buf raw;  /* bytes that are not decoded yet */
    struct buf text; /* decoded text */
    size_t at;       /* where the next line begins in `text` */
    size_t searched; /* `text` has no line end between `at` and this offset */
    bool has_ended;  /* everything was read */
    bool has_feeds;  /* some line ended with a line feed */
};

/* Returns the next line without its end, or false. The line is valid until the next call. */
bool line_input_next(struct line_input *input, struct slice *ret_line);

/* Returns the input after the last line returned: as much as can be read without blocking, up to
 * about 1 MiB. Invalidates that line. */
struct slice line_input_peek(struct line_input *input);

void line_input_done(struct line_input *input);

#endif

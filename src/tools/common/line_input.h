/*
 * The lines of a file or pipe with commands. Each line is returned as soon as it is there, so that
 * a program can write a command and wait for the reply. The text may be in UTF-8 or, with a byte
 * order mark, in UTF-16, and have the line ends of any system.
 */
#ifndef TOOLS_COMMON_LINE_INPUT_H
#define TOOLS_COMMON_LINE_INPUT_H

#include "base/text_encoding.h"

/* The caller sets `file`, and leaves the rest zero. */
struct line_input {
    int file;
    size_t number;       /* of the last line, from 1 on */
    const char *mistake; /* why there are no more lines; NULL: the text has ended */
    enum text_encoding encoding;
    struct buf raw;  /* bytes that are not decoded yet */
    struct buf text; /* decoded text */
    size_t at;       /* where the next line begins in `text` */
    size_t searched; /* up to there, `text` has no line end behind `at` */
    bool has_begun;  /* the encoding is known */
    bool has_ended;  /* everything was read */
    bool has_feeds;  /* some line ended with a line feed */
};

/* Returns the next line without its end, or false. The line is valid until the next call. */
bool line_input_next(struct line_input *input, struct slice *ret_line);

/* Returns the text after the last line: what can be read without waiting, up to about 1 MiB.
 * Invalidates the last line. */
struct slice line_input_peek(struct line_input *input);

void line_input_done(struct line_input *input);

#endif

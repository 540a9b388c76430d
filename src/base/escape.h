/* Escapes bytes for printing, so that data from a server or a file cannot control the terminal. */
#ifndef BASE_ESCAPE_H
#define BASE_ESCAPE_H

#include "base/bytes.h"

/*
 * Appends the bytes as text: printable UTF-8 unchanged, a backslash as \\, any other byte as \xNN.
 * Control characters and characters that change the direction of text count as not printable.
 * The shell reads the result back if it is in double quotes and each double quote inside is
 * escaped.
 */
void escape_text(struct slice bytes, struct buf *out);

/* Appends the word, in single quotes if a POSIX shell needs them. */
void escape_shell_word(const char *word, struct buf *out);

#endif

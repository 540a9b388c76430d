/* Wraps text for a terminal of the usual width. */
#ifndef CONFIG_WRAP_H
#define CONFIG_WRAP_H

#include <stddef.h>
#include <stdio.h>

enum { TERMINAL_WIDTH = 80 };

/* Prints text starting at `column`, without a final newline. Continuation lines begin at `indent`.
 * Returns the new column. */
size_t wrap_text(FILE *out, const char *text, size_t column, size_t indent);

/* Prints an entry of a list of commands: "  usage    explanation", with the explanation wrapped in
 * its own column. */
void wrap_entry(FILE *out, const char *explanation, const char *usage_format, ...)
    __attribute__((format(printf, 3, 4)));

/* Prints paragraphs, which an empty line separates. A line that begins with a space is printed
 * unchanged. */
void wrap_paragraphs(FILE *out, const char *text);

#endif

/* Text for manual pages: man(7). */
#ifndef TOOLS_MANUAL_ROFF_H
#define TOOLS_MANUAL_ROFF_H

#include <stddef.h>
#include <stdio.h>

/* Prints text without a trailing newline. Text between backquotes becomes bold. */
void roff_text(FILE *out, const char *text, size_t size);
void roff_string(FILE *out, const char *text);

/* Prints paragraphs that are separated by empty lines, and ends each with a newline. Lines that
 * begin with a space are printed unchanged. */
void roff_paragraphs(FILE *out, const char *text, size_t size);

/* Prints lines unchanged. */
void roff_verbatim(FILE *out, const char *text, size_t size);

#endif

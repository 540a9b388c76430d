/* Quotes the words of suggested commands, so that users can paste them into a shell. */
#ifndef TOOLS_COMMON_SHELL_QUOTE_H
#define TOOLS_COMMON_SHELL_QUOTE_H

#include <stdio.h>

/* Prints a space and the word, in single quotes if a POSIX shell needs them. */
void shell_quote_print(FILE *out, const char *word);

/* The same for a path that is an argument: one that begins with a dash gets "./" in front. */
void shell_quote_print_path(FILE *out, const char *path);

/* Prints a space and an option with its value, which may begin with a dash. */
void shell_quote_print_option(FILE *out, const char *name, const char *value);

#endif

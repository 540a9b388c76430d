/* What a program says on standard error before it ends. */
#ifndef BASE_LAST_WORDS_H
#define BASE_LAST_WORDS_H

#include <stdbool.h>

/* Whether the journal of systemd reads the open file. Its lines may begin with a priority, such as
 * "<3>" for an error: sd-daemon(3). */
bool journal_reads(int file);

/* Prints a line if standard error takes it at once: the program must end in any case. */
void last_words(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Raises a signal that is meant to kill this process. Async-signal-safe. */
void raise_fatal(int number);

#endif

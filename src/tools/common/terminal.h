/* What the tools need of a terminal: confirmations, commands to paste, and a progress line. */
#ifndef TOOLS_COMMON_TERMINAL_H
#define TOOLS_COMMON_TERMINAL_H

#include "config/program/clock.h"

#include <stdio.h>
#include <unistd.h>

/* Whether standard input and standard error are terminals. */
bool question_is_possible(void);

/* Prints the question and " [y/N] " on standard error. Returns whether the answer is yes. */
__attribute__((format(printf, 1, 2))) bool question_ask(const char *format, ...);

/* ---- suggested commands ---- */

/* Quotes the words of suggested commands, so that users can paste them into a shell. */

/* Prints a space and the word, in single quotes if a POSIX shell needs them. */
void shell_quote_print(FILE *out, const char *word);

/* The same for a path that is an argument: one that begins with a dash gets "./" in front. */
void shell_quote_print_path(FILE *out, const char *path);

/* Prints a space and an option with its value, which may begin with a dash. */
void shell_quote_print_option(FILE *out, const char *name, const char *value);

/* ---- progress ---- */

struct progress {
    bool is_wanted;
    uint64_t shown_ns; /* when the line was written; 0: there is none */
};

static inline struct progress progress_of(bool is_quiet)
{
    return (struct progress){.is_wanted = !is_quiet && isatty(STDERR_FILENO) == 1};
}

/* Clears the line. */
static inline void progress_end(struct progress *progress)
{
    if (progress->shown_ns != 0) {
        (void)fputs("\r\033[K", stderr);
        progress->shown_ns = 0;
    }
}

/* Returns true a few times per second, after clearing the old line. The caller then writes the new
 * line to standard error. */
static inline bool progress_is_due(struct progress *progress)
{
    enum { PAUSE_NS = 200 * 1000 * 1000 };
    if (!progress->is_wanted) {
        return false;
    }
    const uint64_t now_ns = clock_now_ns();
    if (now_ns - progress->shown_ns < PAUSE_NS) {
        return false;
    }
    progress_end(progress);
    progress->shown_ns = now_ns;
    return true;
}

#endif

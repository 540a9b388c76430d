/* The progress line that an import or export shows on a terminal. */
#ifndef TOOLS_COMMON_PROGRESS_H
#define TOOLS_COMMON_PROGRESS_H

#include "config/program/clock.h"

#include <stdio.h>
#include <unistd.h>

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

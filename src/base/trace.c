#include "base/trace.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

void trace_line(const struct trace *trace, enum trace_level level, const char *format, ...)
{
    char line[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    trace->sink(trace->context, level, line);
}

/* ---- milestones ---- */

enum { QUIET_US = 1000 * 1000 };

void milestones_note(struct milestones *milestones, uint64_t now_us, uint64_t done, uint64_t total)
{
    if (milestones->task == NULL || done >= total) {
        return;
    }
    if (milestones->quiet_until_us == 0) {
        milestones->quiet_until_us = now_us + QUIET_US;
    }
    const uint64_t quarters = 4 * done / total;
    if (quarters > milestones->quarters && now_us >= milestones->quiet_until_us) {
        milestones->quarters = quarters;
        TRACE(milestones->trace, TRACE_INFO, "%s: %" PRIu64 "%% done", milestones->task,
              100 * done / total);
    }
}

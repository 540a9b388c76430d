/*
 * Trace events: how libraries report what happens, since they never print. The server logs them,
 * the scripts in test/raft/lessons compare them, and the simulator prints them for a failed seed.
 */
#ifndef BASE_TRACE_H
#define BASE_TRACE_H

#include <stdint.h>

enum trace_level {
    TRACE_ERROR, /* the server stops, or data is in danger */
    TRACE_WARN,  /* something that an operator should check */
    TRACE_INFO,  /* start, stop, elections */
    TRACE_DEBUG, /* every decision of Raft */
};

/* `line` has no newline. It is borrowed for the call. */
typedef void (*trace_sink_fn)(void *context, enum trace_level level, const char *line);

struct trace {
    trace_sink_fn sink; /* NULL: no events are reported */
    void *context;
    enum trace_level level; /* events above this level are not even formatted */
};

static inline bool trace_wanted(const struct trace *trace, enum trace_level level)
{
    return trace != 0 && trace->sink != 0 && level <= trace->level;
}

__attribute__((format(printf, 3, 4))) void
trace_line(const struct trace *trace, enum trace_level level, const char *format, ...);

/* The arguments are evaluated only if the event is reported. */
#define TRACE(trace, level, ...)                                                                   \
    (trace_wanted((trace), (level)) ? trace_line((trace), (level), __VA_ARGS__) : (void)0)

/* ---- milestones ---- */

/*
 * Reports the progress of a long task at each quarter, since a server's log would hold back further
 * similar lines. A task reports nothing in its first second.
 */

/* Initialize the first two fields. */
struct milestones {
    const struct trace *trace;
    const char *task; /* such as "loading the snapshot"; NULL: report nothing */
    uint64_t quiet_until_us;
    uint64_t quarters; /* that were done at the last report */
};

/* Call it after each step of the task. `done` and `total` have any common unit. */
void milestones_note(struct milestones *milestones, uint64_t now_us, uint64_t done, uint64_t total);

#endif

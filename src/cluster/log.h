/*
 * Keeps a server's log from repeating the same line for hours.
 *
 *     a new line              ─► written at once
 *     the same line again     ─► held back; the newest one is written after a minute, with their
 *                                number, then after 4 and 16 minutes, and then once an hour
 *     not seen for 5 minutes  ─► the line is new again
 *
 * Lines that differ only in numbers count as repeats, except for node ids: "node 2" is not "node
 * 3". If other numbers differ, such as terms, the first few lines are still written immediately.
 * Nothing is held back at log level debug or in the demo timing modes.
 */
#ifndef CLUSTER_LOG_H
#define CLUSTER_LOG_H

#include "base/bytes.h"
#include "base/trace.h"

enum { LOG_LINES_MAX = 64 }; /* remembered lines; a new one replaces the oldest */

struct log_line {
    uint64_t kind;  /* the hash without numbers, 0: this slot is free */
    uint64_t exact; /* the hash of the whole line */
    uint64_t seen_us;
    uint64_t pause_us; /* the time between two written lines of this kind */
    uint64_t next_us;  /* when to write the newest line that is held back */
    uint64_t since_us; /* when the first of the held lines came */
    uint64_t held;
    unsigned differing; /* lines that were written immediately because their numbers differ */
    enum trace_level level;
    struct buf text; /* the newest line that is held back, with its zero byte */
};

struct log {
    void (*write)(void *context, enum trace_level level, const char *line);
    void *context;
    struct log_line lines[LOG_LINES_MAX];
    uint64_t due_us; /* when log_step has something to write; UINT64_MAX: never */
};

void log_init(struct log *log, void (*write)(void *context, enum trace_level level, const char *),
              void *context);
void log_done(struct log *log);

/* Writes a line or holds it back. */
void log_take(struct log *log, uint64_t now_us, enum trace_level level, const char *line);

/* Writes lines that were held back for long enough. */
void log_step(struct log *log, uint64_t now_us);

/* Writes all lines that are held back. */
void log_flush(struct log *log, uint64_t now_us);

#endif

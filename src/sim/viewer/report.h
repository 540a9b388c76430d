/*
 * Tells the audience of a run what has changed: the state of servers, their logs, and the messages
 * between them. Looks at servers only between their turns, and changes nothing.
 */
#ifndef SIM_VIEWER_REPORT_H
#define SIM_VIEWER_REPORT_H

#include "sim/run.h"
#include "sim/viewer/watch.h"

struct report;

struct report *report_new(const struct watch_recipe *recipe, struct watch_audience *audience);
void report_free(struct report *report);

/* Call it when the run has begun. Afterwards the report sees messages between servers. */
void report_begin(struct report *report, struct simulation *simulation);

/* The trace that the run needs. */
const struct trace *report_trace(const struct report *report);

/* Tells which servers and links have changed. */
void report_cluster(struct report *report);

/* Tells a sentence about the run; `kind` is one of those in sim/viewer/watch.h. */
void report_say(struct report *report, const char *kind, const char *text);

/* How often a leader did not commit an entry of an earlier term that a majority has (§5.4.2). */
uint64_t report_uncommitted(const struct report *report);

#endif

/*
 * Reports changes in a run to its audience (watch.h): the state of the servers, their logs, and the
 * messages between them. Inspects servers only between their turns, and changes nothing.
 */
#ifndef SIM_VIEWER_REPORT_H
#define SIM_VIEWER_REPORT_H

#include "sim/run.h"
#include "sim/viewer/watch.h"

struct report;

struct report *report_new(const struct watch_recipe *recipe, struct watch_audience *audience);
void report_free(struct report *report);

/* Call this once the run has begun. From then on, the report observes messages between servers. */
void report_begin(struct report *report, struct simulation *simulation);

/* Returns the trace that the run must use. */
const struct trace *report_trace(const struct report *report);

/* Reports the servers and links that have changed. */
void report_cluster(struct report *report);

/* Reports a text event. `kind` is one of the event kinds in sim/viewer/watch.h. */
void report_say(struct report *report, const char *kind, const char *text);

/* How often a leader did not commit an entry of an earlier term that a majority has (§5.4.2). */
uint64_t report_uncommitted(const struct report *report);

#endif

/* The page /metrics: everything that a server counts, in Prometheus's text format. */
#ifndef FRONT_WEB_METRICS_H
#define FRONT_WEB_METRICS_H

#include <stdbool.h>

struct buf;
struct histogram;
struct front;

/* Appends the page. */
void metrics_write(struct front *front, struct buf *out);

/* For the write_metrics of a protocol: appends the durations in microseconds of one command's
 * requests, those that succeeded or those that failed. */
void metrics_write_requests(struct buf *out, const char *protocol, const char *command,
                            bool has_failed, const struct histogram *durations);

#endif

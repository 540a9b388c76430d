/* Prometheus's text format, for the page /metrics. */
#ifndef BASE_METRICS_TEXT_H
#define BASE_METRICS_TEXT_H

#include "base/histogram.h"

#include <stddef.h>
#include <stdint.h>

struct buf;

/* Labels are an array whose last element has no name. */
struct metric_label {
    const char *name;
    const char *value;
};

/* Appends the lines # HELP and # TYPE, which come before all series of a metric. */
void metric_head(struct buf *out, const char *name, const char *type, const char *help);

/* Appends one series. `labels` may be NULL. */
void metric_value(struct buf *out, const char *name, const struct metric_label *labels,
                  uint64_t value);

/* The same for a number of microseconds, which is printed in seconds. */
void metric_seconds(struct buf *out, const char *name, const struct metric_label *labels,
                    uint64_t value_us);

/* Append the buckets, the sum and the count of a histogram. Values of metric_durations are
 * microseconds, and those of metric_sizes are counts. metric_durations treats NULL as empty,
 * because alerts need a series before it has a value. */
void metric_durations(struct buf *out, const char *name, const struct metric_label *labels,
                      const struct histogram *histogram);
void metric_sizes(struct buf *out, const char *name, const struct metric_label *labels,
                  const struct histogram *histogram);

#endif

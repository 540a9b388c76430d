/* The table of statistics. It depends on the Redis and etcd fronts, so the fronts access it only
 * through front->statistics. */
#ifndef SERVER_METRICS_TABLE_H
#define SERVER_METRICS_TABLE_H

#include "server/metrics/statistics.h"

extern const struct statistics_table statistics_table;

#endif

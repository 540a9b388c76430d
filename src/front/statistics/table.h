/* The table of statistics. It depends on the Redis and etcd fronts, so the fronts access it only
 * through front->statistics. */
#ifndef FRONT_STATISTICS_TABLE_H
#define FRONT_STATISTICS_TABLE_H

#include "front/statistics.h"

extern const struct statistics_table statistics_table;

#endif

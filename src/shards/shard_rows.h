/* The rows of table.c that describe all shards. A cluster without shards has none. */
#ifndef SHARDS_SHARD_ROWS_H
#define SHARDS_SHARD_ROWS_H

#include "server/metrics/statistics.h"

void shard_statistics_rows(struct front *front, struct renderer *renderer);

#endif

/* The rows of table.c that describe all shards. A cluster without shards has none. */
#ifndef FRONT_STATISTICS_SHARD_ROWS_H
#define FRONT_STATISTICS_SHARD_ROWS_H

#include "front/statistics.h"

void shard_statistics_rows(struct front *front, struct renderer *renderer);

#endif

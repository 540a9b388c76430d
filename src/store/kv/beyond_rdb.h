/* Lists the parts of the state for which an RDB file has no place: etcd's keys, and users. */
#ifndef STORE_KV_BEYOND_RDB_H
#define STORE_KV_BEYOND_RDB_H

#include "store/encoding/losses.h"

struct map;

/* The users `default` and `admin` are no loss, because every new cluster gets its own. */
void beyond_rdb_add_losses(const struct map *map, struct losses *losses);

#endif

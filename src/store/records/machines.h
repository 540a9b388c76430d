/* KV.MACHINE and KV.MACHINES, which change and return store/encoding/description.h. */
#ifndef STORE_RECORDS_MACHINES_H
#define STORE_RECORDS_MACHINES_H

#include "store/encoding/description.h"

struct map;

enum { MACHINE_NUMBER = 3401 }; /* of the row of KV.MACHINE */

/* Appends a copy of the description. */
void machines_describe(const struct map *map, struct buf *out);

/* Deletes the machines and their CAs, for a restore onto other ones. */
void machines_forget(struct map *map);

#endif

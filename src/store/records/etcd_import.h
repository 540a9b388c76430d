/* The functions of etcd's keyspace that following (follow.h) needs. src/etcd/state defines them:
 * see its import.h. */
#ifndef STORE_RECORDS_ETCD_IMPORT_H
#define STORE_RECORDS_ETCD_IMPORT_H

#include "store/commands/call.h"

struct map;

enum { ETCD_IMPORT_NUMBER = 3101 };

/* Whether the call changes etcd's users or roles in a way that the next import would undo. */
bool etcd_import_would_undo(const struct command *call);

/* Continues at this revision, as after a restore. */
void etcd_import_skip(struct map *map, int64_t revision);

/* Hands the keyspace over to clients. Restarts all leases, which their holders have been renewing
 * in etcd, and makes an incomplete copy readable. */
void etcd_import_end(struct map *map);

/* Keeps all present leases from expiring until they are released. */
void etcd_import_hold_leases(struct map *map);

/* Releases the lease with this decimal id, which has expired at the source. */
void etcd_import_release_lease(struct map *map, struct slice id);

/* Releases all leases, and restarts them, because the source may just have renewed them. */
void etcd_import_release_leases(struct map *map);

#endif

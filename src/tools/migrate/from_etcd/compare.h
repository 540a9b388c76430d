/* --check and --verify for etcd. They change nothing. The source must be connected. */
#ifndef TOOLS_MIGRATE_FROM_ETCD_COMPARE_H
#define TOOLS_MIGRATE_FROM_ETCD_COMPARE_H

#include "tools/migrate/from_etcd/follower.h"

/* Reports the size of etcd's data, and any problems that would prevent a migration. */
bool etcd_check(struct etcd_follower *follower);

/* Compares all keys at the newest revision that both sides have. */
bool etcd_verify(struct etcd_follower *follower);

#endif

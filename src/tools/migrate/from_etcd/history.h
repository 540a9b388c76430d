/*
 * Decides whether etcd still has every write that the cluster has copied. A restored or emptied
 * etcd may keep its cluster id, and soon passes the old revision.
 *
 * Each revision needs an entry of etcd's Raft log, so the log's index minus the revision never
 * decreases, unless a restore starts a new log. The link has a record of that difference. If it has
 * decreased, or if the keys may differ for another reason, all keys are compared.
 *
 * The functions return false after a setback.
 */
#ifndef TOOLS_MIGRATE_FROM_ETCD_HISTORY_H
#define TOOLS_MIGRATE_FROM_ETCD_HISTORY_H

#include "tools/migrate/from_etcd/follower.h"

/* Before the cluster resumes at follower->revision, which etcd has not compacted. */
bool etcd_history_check_resume(struct etcd_follower *follower);

/* Before a new copy replaces the one of follower->revision. */
bool etcd_history_check_copy(struct etcd_follower *follower);

/* Stores the record, once the copy is known to match etcd. */
bool etcd_history_remember(struct etcd_follower *follower);

#endif

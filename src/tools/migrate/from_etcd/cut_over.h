/*
 * --cut-over for etcd. It is safe to repeat after any failure.
 *
 *     step                          who accepts writes    after a failure
 *     take the link, catch up       etcd                  nothing to undo
 *     fence etcd, copy the rest     nobody                the fence is cleared
 *     remove the link               the cluster           the fence stays
 *
 * The fence is the alarm CORRUPT, because etcd has no read-only mode, and NOSPACE still allows
 * deletes and lets leases expire. The alarm names an id that no member has, so clearing it cannot
 * hide real corruption. Each cut-over uses its own id, so a failed one cannot reopen etcd after
 * another has succeeded.
 */
#ifndef TOOLS_MIGRATE_FROM_ETCD_CUT_OVER_H
#define TOOLS_MIGRATE_FROM_ETCD_CUT_OVER_H

#include "tools/migrate/from_etcd/follower.h"

/* Warns that the cut-over is one-way. Called by --check, and before a cut-over changes anything. */
void etcd_say_one_way(void);

/* The source must be connected. */
bool etcd_cut_over(struct etcd_follower *follower);

/* --roll-back --force: clears the alarms of all cut-overs, and makes the cluster refuse writes. */
bool etcd_roll_back(struct etcd_follower *follower);

#endif

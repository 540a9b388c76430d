/*
 * Releases the leases that a cut-over holds (etcd/state/import.h). The old etcd still confirms
 * keepalives, so a lease may expire in the cluster only once it has expired there, or etcd has
 * stopped. The holds are state of the cluster, so killing the command ends no lease early.
 *
 * The first function returns false after a setback. The others print why they fail.
 */
#ifndef TOOLS_MIGRATE_FROM_ETCD_LEASES_H
#define TOOLS_MIGRATE_FROM_ETCD_LEASES_H

#include "tools/migrate/from_etcd/follower.h"

/* Tells a running follower whether a cut-over needs it to stay after it has lost its link. */
bool etcd_leases_announce_cut_over(struct etcd_follower *follower, bool is_running);

/* Waits for the end of an announced cut-over. */
bool etcd_leases_await_cut_over(struct etcd_follower *follower);

/* Whether the cluster holds leases. */
bool etcd_leases_are_held(struct etcd_follower *follower, bool *ret_are_held);

/* Returns when none is held any more. The source need not be connected. */
bool etcd_leases_release(struct etcd_follower *follower, bool *ret_were_held);

#endif

/*
 * Copies what a standby site needs besides the replication stream when the source is another kvapp
 * cluster: the users and settings, the revision, and the etcd keyspace. The etcd follower copies
 * that keyspace over gRPC, with its own link. For other sources, these functions do nothing. They
 * print the reason on failure.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SITE_H
#define TOOLS_MIGRATE_FROM_REDIS_SITE_H

#include "tools/migrate/from_redis/source.h"

struct site_follower;

/* Whether the source uses its etcd keyspace, given the text of INFO etcd. */
bool site_uses_etcd(struct slice info);

/* Starts following in background threads. The etcd keyspace is followed once the source uses it. */
bool site_follow(struct source *source, struct site_follower **ret_follower);

/* Ends those threads, and returns false if one had failed. Takes NULL. */
bool site_stop_following(struct site_follower *follower);

/* For --check and --verify. */
bool site_check(struct source *source);
bool site_verify(struct source *source);

/* Waits for the follower, and sets source->moves_etcd. A cut-over calls it before the fence. */
bool site_await(struct source *source);

/* Once the source is fenced, waits again, and copies its revision, leases and etcd users. */
bool site_drain(struct source *source);

/* If the cluster has taken over from this source and has not fenced it yet, waits until the source
 * responds, and fences it. The source need not be open. */
bool site_fence_after_takeover(struct source *source, bool *ret_has_taken_over);

/* For a forced rollback: names the etcd users that differ, since it does not copy them. */
void site_report_etcd_users(struct source *source);

/* Adds the source's etcd keyspace if it is not copied. Prints why it fails. */
bool site_find_losses(struct source *source, struct losses *losses);

#endif

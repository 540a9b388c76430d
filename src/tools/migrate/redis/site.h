/*
 * What a standby site needs beside the replication stream, if the source is another kvapp cluster:
 * its users and settings, its revision, and its etcd keyspace. The etcd follower copies that over
 * gRPC, with a link of its own. For other sources, these functions do nothing. They print why they
 * fail.
 */
#ifndef TOOLS_MIGRATE_REDIS_SITE_H
#define TOOLS_MIGRATE_REDIS_SITE_H

#include "tools/migrate/redis/source.h"

struct site_follower;

/* Takes the text of INFO etcd. */
bool site_uses_etcd(struct slice info);

/* Follows in threads. The etcd keyspace is followed from when the source begins to use it. */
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

/* For a forced rollback: names the etcd users that differ, since it does not copy them. */
void site_report_etcd_users(struct source *source);

#endif

/*
 * The health problems of a sharded cluster.
 * Another shard's problem is reported here too, but never makes this server unready.
 */
#ifndef SHARDS_SHARD_HEALTH_H
#define SHARDS_SHARD_HEALTH_H

struct health;
struct kvapp_node;

/* The hook `check_health` of cluster/feature.h. */
bool shard_health_check(const struct kvapp_node *node, struct health *health);

#endif

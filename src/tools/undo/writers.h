/*
 * Write the keys of a plan into the cluster, count their outcomes, and free the client. Both
 * survive a failover. They return false with a sentence if they have not reached the last key.
 * Otherwise `error` has the reason for the last OUTCOME_REFUSED.
 */
#ifndef TOOLS_UNDO_WRITERS_H
#define TOOLS_UNDO_WRITERS_H

#include "kvapp/client.h"
#include "tools/undo/plan.h"

bool write_redis_keys(struct plan *plan, struct kvapp_client *client, uint32_t timeout_ms,
                      char *error, size_t error_size);
bool write_etcd_keys(struct plan *plan, struct kvapp_client *client, uint32_t timeout_ms,
                     char *error, size_t error_size);

/* Delete each of the keys (revived_key_next) if it still has its revision. They return 0 or an
 * error of `client`. */
int delete_redis_keys(struct slice keys, struct kvapp_client *client);
int delete_etcd_keys(struct slice keys, struct kvapp_client *client, uint32_t timeout_ms);

/* Asks the cluster for its id as an etcd client. Returns 0 or an error of `client`. */
int read_etcd_cluster_id(struct kvapp_client *client, uint64_t *ret_id);

#endif

/*
 * The functions of the calls. Each takes a request that has passed etcd_request_check, and appends
 * the fields of its response to the store's page. After an error, calls.c undoes the changes of the
 * writer, and nothing else may have changed.
 */
#ifndef ETCD_STATE_EXECUTE_H
#define ETCD_STATE_EXECUTE_H

#include "etcd/state/writer.h"

/* txn.c */
enum etcd_error etcd_execute_put(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_delete_range(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_txn(struct writer *writer, struct slice request);

/* leases.c */
enum etcd_error etcd_execute_grant(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_revoke(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_keep_alive(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_end_leases(struct writer *writer, struct slice request);
/* For import.c. A TTL that is out of range becomes the nearest valid one. */
void lease_import(struct map *map, int64_t id, uint64_t ttl);
void lease_remove_if_unused(struct map *map, int64_t id);

/* auth_changes.c */
enum etcd_error etcd_execute_auth(struct writer *writer, struct slice request);
/* Executes the action USERS of import.h. */
enum etcd_error auth_import(struct writer *writer, struct slice message);

/* compact.c */
enum etcd_error etcd_execute_compact(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_sweep(struct writer *writer, struct slice request);

#endif

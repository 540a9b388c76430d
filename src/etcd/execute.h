/*
 * The functions of the calls. Each takes a request that has passed etcd_request_check, and appends
 * the fields of its response to the store's page. After an error, calls.c undoes the changes of the
 * writer, and nothing else may have changed.
 */
#ifndef ETCD_EXECUTE_H
#define ETCD_EXECUTE_H

#include "etcd/writer.h"

/* txn.c */
enum etcd_error etcd_execute_put(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_delete_range(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_txn(struct writer *writer, struct slice request);

/* leases.c */
enum etcd_error etcd_execute_grant(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_revoke(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_keep_alive(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_end_leases(struct writer *writer, struct slice request);

/* auth_changes.c */
enum etcd_error etcd_execute_auth(struct writer *writer, struct slice request);

/* compact.c */
enum etcd_error etcd_execute_compact(struct writer *writer, struct slice request);
enum etcd_error etcd_execute_sweep(struct writer *writer, struct slice request);

#endif

/* Lists the puts and deletes that an etcd request has executed. The reply tells which branches of a
 * Txn were taken, so even deletes of missing keys are listed. */
#ifndef TOOLS_UNDO_ETCD_OPERATIONS_H
#define TOOLS_UNDO_ETCD_OPERATIONS_H

#include "store/encoding/command.h"

/* etcd has no sessions, so undo marks each Txn with the condition that a key does not have this
 * modify revision. */
#define OWN_TXN_MARK UINT64_C(0x7fffffff756e646f)

struct etcd_operation {
    bool is_put;
    bool is_in_txn;
    bool is_of_undo;  /* Its Txn has OWN_TXN_MARK. */
    bool keeps_value; /* The put changes only the lease. */
    struct slice key;
    struct slice range_end;   /* as in etcd's API */
    const struct slice *txns; /* the requests of the Txns around it */
    size_t txn_count;
};

typedef void etcd_operation_fn(void *context, const struct etcd_operation *operation);

/* Returns false, without calling `visit`, for anything but a successful Put, DeleteRange or Txn. */
bool etcd_operations_visit(const struct command *command, const struct reply *reply,
                           etcd_operation_fn *visit, void *context);

/* Whether the operation's key or range includes `key`. */
bool etcd_operation_has(const struct etcd_operation *operation, struct slice key);

/* Whether a Txn around the operation has a condition on `key`. */
bool etcd_operation_follows_compare(const struct etcd_operation *operation, struct slice key);

/* Whether the command is a Txn with OWN_TXN_MARK. */
bool etcd_command_is_marked(const struct command *command);

#endif

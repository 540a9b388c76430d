/*
 * Finds duplicate keys among the writes of a Txn. No key may change twice in one revision, which
 * the history relies on. So two writes of one key are allowed only if they are in different
 * branches of the same Txn, or if both are deletes.
 */
#ifndef ETCD_STATE_TXN_WRITES_H
#define ETCD_STATE_TXN_WRITES_H

#include "etcd/state/messages.h"

/* A zeroed struct is empty. The keys are borrowed from the request. */
struct txn_writes {
    struct buf writes;
    struct buf txns;
    uint32_t current; /* index of the Txn that the walk is in */
};

void txn_writes_done(struct txn_writes *writes);

/* Call these in the order of a walk through both branches. */
void txn_writes_begin_txn(struct txn_writes *writes);
void txn_writes_begin_failure(struct txn_writes *writes);
void txn_writes_end_txn(struct txn_writes *writes);
void txn_writes_add(struct txn_writes *writes, struct span span, bool is_put);

/* Call it once, after the walk. Returns ETCD_OK or ETCD_ERR_DUPLICATE_KEY. With more than
 * ETCD_TXN_WRITES_MAX writes, too many allowed overlaps are ETCD_ERR_TOO_MANY_OPERATIONS. */
enum etcd_error txn_writes_check(struct txn_writes *writes);

#endif

/* The parts of etcd's rpc.proto that the tools use to read and write keys. */
#ifndef TOOLS_CONNECTION_ETCD_FIELDS_H
#define TOOLS_CONNECTION_ETCD_FIELDS_H

#include "base/protobuf.h"

/* Field numbers. Every request for keys begins with KEY, and every response with HEADER. */
enum { KEY = 1, RANGE_END = 2, RANGE_LIMIT = 3, RANGE_SERIALIZABLE = 7, RANGE_KEYS_ONLY = 8 };
enum { PUT_VALUE = 2, PUT_LEASE = 3 };
enum {
    HEADER = 1,
    HEADER_CLUSTER_ID = 1,
    HEADER_REVISION = 3,
    RANGE_KVS = 2,
    RANGE_MORE = 3,
    DELETED = 2
};
enum { KV_CREATED = 2, KV_MODIFIED = 3, KV_VERSION = 4, KV_VALUE = 5, KV_LEASE = 6 };
enum { TXN_COMPARE = 1, TXN_SUCCESS = 2, TXN_FAILURE = 3, TXN_SUCCEEDED = 2, TXN_RESPONSES = 3 };
enum { COMPARE_TARGET = 2, COMPARE_KEY = 3, COMPARE_MODIFIED = 6, TARGET_MODIFIED = 2 };
enum { OP_RANGE = 1, OP_PUT = 2, OP_DELETE = 3, OP_TXN = 4 };
enum { GRANT_TTL = 1, GRANT_ID = 2, GRANTED_ID = 2, LEASE_ID = 1, LEASE_TTL = 3 };

/* Adds a compare to a Txn: the key must have this modify revision, or not exist if it is 0. */
static inline void etcd_put_revision_compare(struct buf *txn, struct slice key, uint64_t revision)
{
    const size_t compare = protobuf_begin(txn, TXN_COMPARE);
    protobuf_put_number(txn, COMPARE_TARGET, TARGET_MODIFIED);
    protobuf_put_bytes(txn, COMPARE_KEY, key);
    protobuf_put_number(txn, COMPARE_MODIFIED, revision);
    protobuf_end(txn, compare);
}

#endif

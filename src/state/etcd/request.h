/*
 * The requests of etcd's services KV and Lease, as Protocol Buffers: whether one is allowed, and
 * which keys it uses. Nothing here looks at the state.
 */
#ifndef STATE_ETCD_REQUEST_H
#define STATE_ETCD_REQUEST_H

#include "base/bytes.h"
#include "base/limits.h"
#include "state/etcd/errors.h"

enum {
    ETCD_KEY_SIZE_MAX = LIMIT(4000, 500),  /* bytes of a key to put; a zero byte counts twice */
    ETCD_OPERATIONS_MAX = LIMIT(128, 8),   /* compares, and operations of each branch of a Txn */
    ETCD_TXN_WRITES_MAX = LIMIT(4096, 16), /* puts and deletes of a Txn with all nested ones */

    /* From feature level 8 on, options can raise the limits up to these. */
    ETCD_LARGE_OPERATIONS_MAX = LIMIT(128 * 1024, 64),
    ETCD_LARGE_REQUEST_SIZE_MAX = LIMIT(32 * 1024 * 1024, 16 * 1024),
};

enum etcd_kind {
    ETCD_RANGE,
    ETCD_PUT,
    ETCD_DELETE_RANGE,
    ETCD_TXN,
    ETCD_COMPACT,
    ETCD_LEASE_GRANT,
    ETCD_LEASE_REVOKE,
    ETCD_LEASE_KEEP_ALIVE,
    ETCD_INTERNAL, /* A server has made the request. It names no keys, and needs the role root. */
};

/* What the server must know of a request to pass it on. For a Txn, both branches count. */
struct etcd_summary {
    bool writes;
    bool needs_space;     /* It puts a key or grants a lease. */
    bool is_serializable; /* It only reads, and the server may answer from its own state. */
};

struct etcd_limits {
    size_t size;       /* bytes of a request */
    size_t operations; /* compares, and operations of each branch of a Txn */
};

/* The limits of calls that are logged at feature level 7, and of extended calls (calls.h). */
extern const struct etcd_limits etcd_default_limits;
extern const struct etcd_limits etcd_largest_limits;

/* Returns the error that the request gets whatever the state is, or ETCD_OK and its summary. */
enum etcd_error etcd_request_check_within(const struct etcd_limits *limits, enum etcd_kind kind,
                                          struct slice request, struct etcd_summary *ret_summary);

/* The same with the default limits. */
enum etcd_error etcd_request_check(enum etcd_kind kind, struct slice request,
                                   struct etcd_summary *ret_summary);

/* A key or a range that a request names. */
struct etcd_use {
    struct slice key;
    struct slice range_end; /* as in the request: see etcd_range_has */
    bool reads;             /* a Range, a compare, or a write with prev_kv */
    bool writes;
    int64_t lease; /* that of a put; 0: none */
};

/* Returns false to end the visit. */
typedef bool etcd_visitor(void *context, const struct etcd_use *use);

/* Visits the uses of a request that has passed the check; of a Txn, the compares and both branches.
 * Returns false if the visitor did. */
bool etcd_request_visit(enum etcd_kind kind, struct slice request, etcd_visitor *visit,
                        void *context);

/* Whether `candidate` is in a range. An empty `range_end` stands for `key` alone, and one zero byte
 * for all keys from `key` on. */
bool etcd_range_has(struct slice key, struct slice range_end, struct slice candidate);

#endif

/*
 * Decodes the requests about keys, and walks through the operations of a Txn. Slices point into the
 * request. Malformed bytes read as zeros: request.c has already rejected them.
 */
#ifndef ETCD_STATE_MESSAGES_H
#define ETCD_STATE_MESSAGES_H

#include "etcd/state/request.h"

static const int64_t ETCD_LEASE_TTL_MAX = 9000000000; /* seconds */

/* The keys that a request names: see etcd_range_has. */
struct span {
    struct slice key;
    struct slice range_end;
};

static inline bool span_is_one_key(struct span span)
{
    return span.range_end.size == 0;
}

static inline bool span_is_endless(struct span span)
{
    return span.range_end.size == 1 && span.range_end.data[0] == 0;
}

enum range_order { ORDER_NONE, ORDER_ASCEND, ORDER_DESCEND, RANGE_ORDERS };
enum range_target { BY_KEY, BY_VERSION, BY_CREATE, BY_MODIFY, BY_VALUE, RANGE_TARGETS };

struct range_request {
    struct span span;
    int64_t limit;    /* 0: none */
    int64_t revision; /* 0: the newest */
    uint64_t order;   /* enum range_order */
    uint64_t target;  /* enum range_target */
    bool is_serializable;
    bool keys_only;
    bool omits_leases; /* with keys_only, in a Txn that is logged at feature level 7 */
    bool count_only;
    int64_t modify_min; /* These four are filters, unless they are 0. */
    int64_t modify_max;
    int64_t create_min;
    int64_t create_max;
};

struct put_request {
    struct slice key;
    struct slice value;
    int64_t lease;
    bool prev_kv;
    bool ignore_value;
    bool ignore_lease;
};

struct delete_request {
    struct span span;
    bool prev_kv;
};

enum compare_result { COMPARE_EQUAL, COMPARE_GREATER, COMPARE_LESS, COMPARE_NOT_EQUAL };
enum compare_target { OF_VERSION, OF_CREATE, OF_MODIFY, OF_VALUE, OF_LEASE };

struct compare {
    struct span span;
    uint64_t result; /* enum compare_result */
    uint64_t target; /* enum compare_target */
    int64_t number;  /* what the target is compared with, unless it is OF_VALUE */
    struct slice value;
    uint64_t seen_revision; /* If not 0, the key must have no tombstone after this revision. */
};

struct range_request range_request_of(struct slice message);
struct put_request put_request_of(struct slice message);
struct delete_request delete_request_of(struct slice message);
struct compare compare_of(struct slice message);

/* The fields of a TxnRequest. */
enum { TXN_COMPARE = 1, TXN_SUCCESS = 2, TXN_FAILURE = 3 };

/* Returns the next message of a repeated field; false at the end. */
bool next_repeated(struct reader *message, uint32_t number, struct slice *ret_message);

/*
 * A walk yields these steps for a Txn. A nested Txn yields the same in place of an OPERATION:
 *
 *     BEGINS │ OPERATION ... of success │ FAILURE_BEGINS │ OPERATION ... of failure │ ENDS
 */
enum txn_step_kind {
    TXN_BEGINS,
    TXN_OPERATION,
    TXN_FAILURE_BEGINS,
    TXN_ENDS,
    TXN_EMPTY_OPERATION,
    TXN_MALFORMED_OPERATION,
};

struct txn_step {
    enum txn_step_kind kind;
    size_t depth;             /* of the Txn that the step belongs to; the outermost has 0 */
    enum etcd_kind operation; /* ETCD_RANGE, ETCD_PUT or ETCD_DELETE_RANGE */
    struct slice request;     /* of the operation, or of the Txn that begins */
};

/* The default limit of operations allows no deeper nesting, since each level uses up one. */
enum { TXN_DEPTH_MAX = ETCD_OPERATIONS_MAX + 1 };

struct txn_walk {
    struct slice outermost;
    bool has_begun;
    size_t count;
    struct txn_level {
        struct slice request;
        struct reader rest;
        uint32_t branch;      /* TXN_SUCCESS or TXN_FAILURE */
        uint32_t last_branch; /* the same */
    } levels[TXN_DEPTH_MAX];
};

/* The caller must not walk deeper than TXN_DEPTH_MAX, which etcd_request_check guarantees. */
void txn_walk_begin(struct txn_walk *walk, struct slice request);
bool txn_walk_next(struct txn_walk *walk, struct txn_step *ret_step); /* false at the end */

/* After TXN_BEGINS: walks through one branch only. */
void txn_walk_choose(struct txn_walk *walk, bool has_succeeded);

#endif

#include "etcd/state/request.h"

#include "base/protobuf.h"
#include "etcd/state/layout.h"
#include "etcd/state/messages.h"
#include "etcd/state/txn_writes.h"

const struct etcd_limits etcd_default_limits = {ETCD_REQUEST_SIZE_MAX, ETCD_OPERATIONS_MAX};
const struct etcd_limits etcd_largest_limits = {ETCD_LARGE_REQUEST_SIZE_MAX,
                                                ETCD_LARGE_OPERATIONS_MAX};

bool etcd_range_has(struct slice key, struct slice range_end, struct slice candidate)
{
    const struct span span = {key, range_end};
    if (span_is_one_key(span)) {
        return slice_equal(key, candidate);
    }
    return slice_compare(key, candidate) <= 0 &&
           (span_is_endless(span) || slice_compare(candidate, range_end) < 0);
}

/* ---- single operations ---- */

static enum etcd_error check_put(const struct put_request *put)
{
    if (put->key.size == 0) {
        return ETCD_ERR_KEY_EMPTY;
    }
    if (put->ignore_value && put->value.size > 0) {
        return ETCD_ERR_VALUE_PROVIDED;
    }
    if (put->ignore_lease && put->lease != 0) {
        return ETCD_ERR_LEASE_PROVIDED;
    }
    return layout_key_fits(put->key) ? ETCD_OK : ETCD_ERR_KEY_TOO_LARGE;
}

static enum etcd_error check_range(const struct range_request *range)
{
    if (range->span.key.size == 0) {
        return ETCD_ERR_KEY_EMPTY;
    }
    const bool is_known = range->order < RANGE_ORDERS && range->target < RANGE_TARGETS;
    return is_known ? ETCD_OK : ETCD_ERR_SORT_OPTION;
}

/* Checks any request but a Txn. Returns its summary also with an error. */
static enum etcd_error check_single(enum etcd_kind kind, struct slice request,
                                    struct etcd_summary *summary)
{
    *summary = (struct etcd_summary){
        .writes = kind != ETCD_RANGE,
        .needs_space = kind == ETCD_PUT || kind == ETCD_LEASE_GRANT,
    };
    if (!protobuf_is_message(request)) {
        return ETCD_ERR_MALFORMED;
    }
    switch (kind) {
    case ETCD_RANGE: {
        const struct range_request range = range_request_of(request);
        summary->is_serializable = range.is_serializable;
        return check_range(&range);
    }
    case ETCD_PUT: {
        const struct put_request put = put_request_of(request);
        return check_put(&put);
    }
    case ETCD_DELETE_RANGE:
        return delete_request_of(request).span.key.size == 0 ? ETCD_ERR_KEY_EMPTY : ETCD_OK;
    case ETCD_LEASE_GRANT:
        return (int64_t)protobuf_number(request, 1) > ETCD_LEASE_TTL_MAX
                   ? ETCD_ERR_LEASE_TTL_TOO_LARGE
                   : ETCD_OK;
    default:
        return ETCD_OK;
    }
}

/* Takes a Range, a Put or a DeleteRange. */
static struct etcd_use use_of(enum etcd_kind kind, struct slice request)
{
    if (kind == ETCD_PUT) {
        const struct put_request put = put_request_of(request);
        return (struct etcd_use){
            .key = put.key, .reads = put.prev_kv, .writes = true, .lease = put.lease};
    }
    if (kind == ETCD_DELETE_RANGE) {
        const struct delete_request deletion = delete_request_of(request);
        return (struct etcd_use){.key = deletion.span.key,
                                 .range_end = deletion.span.range_end,
                                 .reads = deletion.prev_kv,
                                 .writes = true};
    }
    const struct span span = range_request_of(request).span;
    return (struct etcd_use){.key = span.key, .range_end = span.range_end, .reads = true};
}

/* ---- Txn ---- */

struct txn_check {
    struct etcd_summary summary;
    size_t ranges;
    size_t serializable_ranges;
    struct txn_writes writes;
    size_t writes_left;
    /* For each depth, the operations that a Txn there may have in one branch. */
    size_t operations_max[TXN_DEPTH_MAX + 1];
};

static enum etcd_error check_operation(struct txn_check *check, const struct txn_step *step)
{
    struct etcd_summary summary;
    const enum etcd_error error = check_single(step->operation, step->request, &summary);
    check->summary.writes = check->summary.writes || summary.writes;
    check->summary.needs_space = check->summary.needs_space || summary.needs_space;
    check->ranges += !summary.writes;
    check->serializable_ranges += summary.is_serializable;
    if (error != ETCD_OK || !summary.writes) {
        return error;
    }
    if (check->writes_left == 0) {
        return ETCD_ERR_TOO_MANY_OPERATIONS;
    }
    check->writes_left--;
    const struct etcd_use use = use_of(step->operation, step->request);
    txn_writes_add(&check->writes, (struct span){use.key, use.range_end},
                   step->operation == ETCD_PUT);
    return ETCD_OK;
}

static enum etcd_error check_compares(struct slice txn)
{
    struct reader reader = reader_of(txn);
    for (struct slice compare; next_repeated(&reader, TXN_COMPARE, &compare);) {
        if (!protobuf_is_message(compare)) {
            return ETCD_ERR_MALFORMED;
        }
        if (compare_of(compare).span.key.size == 0) {
            return ETCD_ERR_KEY_EMPTY;
        }
    }
    return ETCD_OK;
}

static enum etcd_error check_beginning(struct txn_check *check, const struct txn_step *step)
{
    size_t counts[TXN_FAILURE + 1] = {0};
    size_t longest = 0;
    struct reader reader = reader_of(step->request);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        if (field.number <= TXN_FAILURE && ++counts[field.number] > longest) {
            longest++;
        }
    }
    if (reader.failed) {
        return ETCD_ERR_MALFORMED;
    }
    const size_t allowed = check->operations_max[step->depth];
    if (longest > allowed || (longest > 0 && step->depth + 1 == TXN_DEPTH_MAX)) {
        return ETCD_ERR_TOO_MANY_OPERATIONS;
    }
    check->operations_max[step->depth + 1] = allowed - longest;
    return check_compares(step->request);
}

static enum etcd_error check_step(struct txn_check *check, const struct txn_step *step)
{
    switch (step->kind) {
    case TXN_BEGINS:
        txn_writes_begin_txn(&check->writes);
        return check_beginning(check, step);
    case TXN_OPERATION:
        return check_operation(check, step);
    case TXN_FAILURE_BEGINS:
        txn_writes_begin_failure(&check->writes);
        return ETCD_OK;
    case TXN_ENDS:
        txn_writes_end_txn(&check->writes);
        return ETCD_OK;
    case TXN_EMPTY_OPERATION:
        return ETCD_ERR_KEY_NOT_FOUND; /* as in etcd */
    case TXN_MALFORMED_OPERATION:
        return ETCD_ERR_MALFORMED;
    default:
        return ETCD_OK;
    }
}

static enum etcd_error check_txn(struct slice request, size_t operations_max,
                                 struct etcd_summary *summary)
{
    const bool is_raised = operations_max > ETCD_OPERATIONS_MAX;
    struct txn_check check = {
        .writes_left = is_raised ? ETCD_LARGE_OPERATIONS_MAX : ETCD_TXN_WRITES_MAX,
        .operations_max = {operations_max},
    };
    struct txn_walk walk;
    enum etcd_error error = ETCD_OK;
    txn_walk_begin(&walk, request);
    for (struct txn_step step; error == ETCD_OK && txn_walk_next(&walk, &step);) {
        error = check_step(&check, &step);
    }
    if (error == ETCD_OK) {
        error = txn_writes_check(&check.writes);
    }
    txn_writes_done(&check.writes);
    *summary = check.summary;
    summary->is_serializable =
        !summary->writes && check.ranges > 0 && check.serializable_ranges == check.ranges;
    return error;
}

enum etcd_error etcd_request_check(enum etcd_kind kind, struct slice request,
                                   struct etcd_summary *ret_summary)
{
    return etcd_request_check_within(&etcd_default_limits, kind, request, ret_summary);
}

enum etcd_error etcd_request_check_within(const struct etcd_limits *limits, enum etcd_kind kind,
                                          struct slice request, struct etcd_summary *ret_summary)
{
    if (request.size > limits->size) {
        return ETCD_ERR_REQUEST_TOO_LARGE;
    }
    struct etcd_summary summary;
    const enum etcd_error error = kind == ETCD_TXN
                                      ? check_txn(request, limits->operations, &summary)
                                      : check_single(kind, request, &summary);
    if (error == ETCD_OK) {
        *ret_summary = summary;
    }
    return error;
}

/* ---- visiting ---- */

static bool visit_compares(struct slice txn, etcd_visitor *visit, void *context)
{
    struct reader reader = reader_of(txn);
    for (struct slice compare; next_repeated(&reader, TXN_COMPARE, &compare);) {
        const struct span span = compare_of(compare).span;
        const struct etcd_use use = {.key = span.key, .range_end = span.range_end, .reads = true};
        if (!visit(context, &use)) {
            return false;
        }
    }
    return true;
}

static bool visit_single(enum etcd_kind kind, struct slice request, etcd_visitor *visit,
                         void *context)
{
    const struct etcd_use use = use_of(kind, request);
    return visit(context, &use);
}

bool etcd_request_visit(enum etcd_kind kind, struct slice request, etcd_visitor *visit,
                        void *context)
{
    if (kind != ETCD_TXN) {
        return kind > ETCD_TXN || visit_single(kind, request, visit, context);
    }
    struct txn_walk walk;
    bool goes_on = true;
    txn_walk_begin(&walk, request);
    for (struct txn_step step; goes_on && txn_walk_next(&walk, &step);) {
        if (step.kind == TXN_BEGINS) {
            goes_on = visit_compares(step.request, visit, context);
        } else if (step.kind == TXN_OPERATION) {
            goes_on = visit_single(step.operation, step.request, visit, context);
        }
    }
    return goes_on;
}

/* Describes a logged call in human-readable form, for inspecting a log. */
#include "etcd/state/calls.h"

#include "base/protobuf.h"
#include "etcd/state/auth.h"
#include "etcd/state/messages.h"

#include <inttypes.h>

enum { STEPS_SHOWN_MAX = 20 };

struct description {
    etcd_word_writer *put_word;
    struct buf *out;
};

static void describe_span(const struct description *to, struct span span)
{
    to->put_word(to->out, span.key);
    if (span_is_endless(span)) {
        buf_print(to->out, " to the end");
    } else if (!span_is_one_key(span)) {
        buf_print(to->out, " to");
        to->put_word(to->out, span.range_end);
    }
}

static void describe_operation(const struct description *to, enum etcd_kind kind,
                               struct slice request)
{
    if (kind != ETCD_PUT) {
        /* Both begin with the same two fields. */
        describe_span(to, delete_request_of(request).span);
        return;
    }
    const struct put_request put = put_request_of(request);
    to->put_word(to->out, put.key);
    if (put.ignore_value) {
        buf_print(to->out, " with its value");
    } else {
        to->put_word(to->out, put.value);
    }
    if (put.lease != 0) {
        buf_print(to->out, " with lease %016" PRIx64, (uint64_t)put.lease);
    }
}

/* Shows which keys are compared, but not how. */
static void describe_compares(const struct description *to, struct slice txn)
{
    struct reader reader = reader_of(txn);
    struct slice compare;
    buf_print(to->out, " (if");
    size_t count = 0;
    for (; count < STEPS_SHOWN_MAX && next_repeated(&reader, TXN_COMPARE, &compare); count++) {
        describe_span(to, compare_of(compare).span);
    }
    buf_print(to->out, count == 0 ? " true then" : " as expected then");
}

static void describe_txn(const struct description *to, struct slice request)
{
    static const char *const verbs[] = {
        [ETCD_RANGE] = "get", [ETCD_PUT] = "put", [ETCD_DELETE_RANGE] = "delete"};
    struct txn_walk walk;
    struct txn_step step;
    txn_walk_begin(&walk, request);
    for (size_t count = 0; txn_walk_next(&walk, &step); count++) {
        if (count == STEPS_SHOWN_MAX) {
            buf_print(to->out, " ...");
            return;
        }
        if (step.kind == TXN_BEGINS) {
            describe_compares(to, step.request);
        } else if (step.kind == TXN_OPERATION) {
            buf_print(to->out, " %s", verbs[step.operation]);
            describe_operation(to, step.operation, step.request);
            buf_print(to->out, ";");
        } else {
            buf_print(to->out, step.kind == TXN_ENDS ? ")" : " else");
        }
    }
}

/* Shows neither the hash of a password nor the secret. */
static void describe_auth(const struct description *to, struct slice change)
{
    static const char *const verbs[AUTH_OPERATIONS] = {
        [0] = "unknown",
        [AUTH_SET_SECRET] = "set the secret",
        [AUTH_ENABLE] = "enable",
        [AUTH_DISABLE] = "disable",
        [AUTH_USER_ADD] = "add the user",
        [AUTH_USER_DELETE] = "delete the user",
        [AUTH_USER_CHANGE_PASSWORD] = "change the password of",
        [AUTH_USER_GRANT_ROLE] = "grant a role to",
        [AUTH_USER_REVOKE_ROLE] = "revoke a role from",
        [AUTH_ROLE_ADD] = "add the role",
        [AUTH_ROLE_DELETE] = "delete the role",
        [AUTH_ROLE_GRANT_PERMISSION] = "grant a permission to",
        [AUTH_ROLE_REVOKE_PERMISSION] = "revoke a permission from",
    };
    const uint64_t operation = protobuf_number(change, AUTH_CHANGE_OPERATION);
    const struct slice name = protobuf_bytes(change, AUTH_CHANGE_NAME);
    buf_print(to->out, " %s", verbs[operation < AUTH_OPERATIONS ? operation : 0]);
    if (name.size > 0) {
        to->put_word(to->out, name);
    }
}

void etcd_call_describe(const struct command *call, etcd_word_writer *put_word, struct buf *out)
{
    const struct description to = {.put_word = put_word, .out = out};
    struct reader arguments = reader_of(call->arguments);
    const struct slice request = reader_sized(&arguments);
    const uint64_t first = protobuf_number(request, 1);
    struct etcd_summary summary;
    if (internal_call_of(call).upload.size > 0) {
        buf_print(out, " from an upload");
        return;
    }
    switch (call->number) {
    case ETCD_CALL_PUT:
    case ETCD_CALL_DELETE_RANGE:
        describe_operation(&to, call->number == ETCD_CALL_PUT ? ETCD_PUT : ETCD_DELETE_RANGE,
                           request);
        break;
    case ETCD_CALL_TXN:
    case ETCD_CALL_TXN_WITHOUT_PUTS:
        if (etcd_request_check_within(&etcd_largest_limits, ETCD_TXN, request, &summary) ==
            ETCD_OK) {
            describe_txn(&to, request);
        }
        break;
    case ETCD_CALL_COMPACT:
        buf_print(out, " to revision %" PRId64, (int64_t)first);
        break;
    case ETCD_CALL_LEASE_GRANT:
        buf_print(out, " for %" PRId64 " s", (int64_t)first);
        break;
    case ETCD_CALL_LEASE_REVOKE:
    case ETCD_CALL_LEASE_KEEP_ALIVE:
        buf_print(out, " lease %016" PRIx64, first);
        break;
    case ETCD_CALL_AUTH:
        describe_auth(&to, request);
        break;
    default:
        break;
    }
}

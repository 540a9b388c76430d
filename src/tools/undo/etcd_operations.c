#include "tools/undo/etcd_operations.h"

#include "base/protobuf.h"
#include "etcd/state/calls.h"
#include "etcd/state/messages.h"

/* Field numbers of rpc.proto. */
enum { CONDITION_MODIFIED = 6, RESPONSE_SUCCEEDED = 2, RESPONSE_OPERATIONS = 3, RESPONSE_TXN = 4 };

static bool is_txn(const struct command *command)
{
    return command_is_internal(command) &&
           (command->number == ETCD_CALL_TXN || command->number == ETCD_CALL_TXN_WITHOUT_PUTS);
}

static struct etcd_operation operation_of(bool is_put, struct slice request, bool is_in_txn)
{
    if (is_put) {
        const struct put_request put = put_request_of(request);
        return (struct etcd_operation){.is_put = true,
                                       .is_in_txn = is_in_txn,
                                       .keeps_value = put.ignore_value,
                                       .key = put.key};
    }
    const struct span span = delete_request_of(request).span;
    return (struct etcd_operation){
        .is_in_txn = is_in_txn, .key = span.key, .range_end = span.range_end};
}

static bool has_mark(struct slice txn)
{
    return protobuf_number(protobuf_bytes(txn, TXN_COMPARE), CONDITION_MODIFIED) == OWN_TXN_MARK;
}

static struct slice next_response(struct reader *responses)
{
    struct slice response = {0};
    return next_repeated(responses, RESPONSE_OPERATIONS, &response) ? response : slice_of(NULL, 0);
}

static void visit_txn(struct slice request, struct slice response, etcd_operation_fn *visit,
                      void *context)
{
    struct reader responses[TXN_DEPTH_MAX];
    struct slice txns[TXN_DEPTH_MAX];
    const bool is_of_undo = has_mark(request);
    struct txn_walk walk;
    txn_walk_begin(&walk, request);
    for (struct txn_step step; txn_walk_next(&walk, &step);) {
        if (step.kind == TXN_BEGINS) {
            const struct slice fields =
                step.depth == 0
                    ? response
                    : protobuf_bytes(next_response(&responses[step.depth - 1]), RESPONSE_TXN);
            responses[step.depth] = reader_of(fields);
            txns[step.depth] = step.request;
            txn_walk_choose(&walk, protobuf_number(fields, RESPONSE_SUCCEEDED) != 0);
        } else if (step.kind == TXN_OPERATION) {
            (void)next_response(&responses[step.depth]);
            if (step.operation != ETCD_RANGE) {
                struct etcd_operation operation =
                    operation_of(step.operation == ETCD_PUT, step.request, true);
                operation.is_of_undo = is_of_undo;
                operation.txns = txns;
                operation.txn_count = step.depth + 1;
                visit(context, &operation);
            }
        }
    }
}

bool etcd_operations_visit(const struct command *command, const struct reply *reply,
                           etcd_operation_fn *visit, void *context)
{
    const bool is_single =
        command_is_internal(command) &&
        (command->number == ETCD_CALL_PUT || command->number == ETCD_CALL_DELETE_RANGE);
    if ((!is_single && !is_txn(command)) || reply->status != 0) {
        return false;
    }
    const struct etcd_reply response = etcd_reply_decode(reply->data);
    const struct slice request = internal_call_of(command).request;
    if (response.error != ETCD_OK) {
        return false;
    }
    if (is_single) {
        const struct etcd_operation operation =
            operation_of(command->number == ETCD_CALL_PUT, request, false);
        visit(context, &operation);
    } else {
        visit_txn(request, response.fields, visit, context);
    }
    return true;
}

static bool span_has(struct span span, struct slice key)
{
    if (span_is_one_key(span)) {
        return slice_equal(key, span.key);
    }
    return slice_compare(span.key, key) <= 0 &&
           (span_is_endless(span) || slice_compare(key, span.range_end) < 0);
}

bool etcd_operation_has(const struct etcd_operation *operation, struct slice key)
{
    return span_has((struct span){operation->key, operation->range_end}, key);
}

bool etcd_operation_follows_compare(const struct etcd_operation *operation, struct slice key)
{
    for (size_t i = 0; i < operation->txn_count; i++) {
        struct reader txn = reader_of(operation->txns[i]);
        for (struct slice compare; next_repeated(&txn, TXN_COMPARE, &compare);) {
            if (span_has(compare_of(compare).span, key)) {
                return true;
            }
        }
    }
    return false;
}

bool etcd_command_is_marked(const struct command *command)
{
    return is_txn(command) && has_mark(internal_call_of(command).request);
}

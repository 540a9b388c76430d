#include "etcd/state/messages.h"

#include "base/protobuf.h"
#include "store/values/tombstones.h"

enum { COMPARE_RANGE_END = 64 };

/* Puts each field whose number is below `count` at this place. Of several, the last one counts. */
static void read_fields(struct slice message, struct protobuf_field fields[], size_t count)
{
    struct reader reader = reader_of(message);
    memset(fields, 0, count * sizeof *fields);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        if (field.number < count) {
            fields[field.number] = field;
        }
    }
}

static int64_t at_least_zero(uint64_t value)
{
    return value > INT64_MAX ? 0 : (int64_t)value;
}

struct range_request range_request_of(struct slice message)
{
    struct protobuf_field fields[14];
    read_fields(message, fields, 14);
    return (struct range_request){
        .span = {fields[1].bytes, fields[2].bytes},
        .limit = at_least_zero(fields[3].value),
        .revision = at_least_zero(fields[4].value),
        .order = fields[5].value,
        .target = fields[6].value,
        .is_serializable = fields[7].value != 0,
        .keys_only = fields[8].value != 0,
        .count_only = fields[9].value != 0,
        .modify_min = (int64_t)fields[10].value,
        .modify_max = (int64_t)fields[11].value,
        .create_min = (int64_t)fields[12].value,
        .create_max = (int64_t)fields[13].value,
    };
}

struct put_request put_request_of(struct slice message)
{
    struct protobuf_field fields[7];
    read_fields(message, fields, 7);
    return (struct put_request){
        .key = fields[1].bytes,
        .value = fields[2].bytes,
        .lease = (int64_t)fields[3].value,
        .prev_kv = fields[4].value != 0,
        .ignore_value = fields[5].value != 0,
        .ignore_lease = fields[6].value != 0,
    };
}

struct delete_request delete_request_of(struct slice message)
{
    struct protobuf_field fields[4];
    read_fields(message, fields, 4);
    return (struct delete_request){
        .span = {fields[1].bytes, fields[2].bytes},
        .prev_kv = fields[3].value != 0,
    };
}

/* The fields 4 to 8 have the values for the targets, in their order. */
struct compare compare_of(struct slice message)
{
    struct protobuf_field fields[9];
    read_fields(message, fields, 9);
    const uint64_t target = fields[2].value;
    return (struct compare){
        .span = {fields[3].bytes, protobuf_bytes(message, COMPARE_RANGE_END)},
        .result = fields[1].value,
        .target = target,
        .number = target <= OF_LEASE ? (int64_t)fields[4 + target].value : 0,
        .value = fields[4 + OF_VALUE].bytes,
        .seen_revision = protobuf_number(message, COMPARE_SEEN_REVISION),
    };
}

bool next_repeated(struct reader *message, uint32_t number, struct slice *ret_message)
{
    for (struct protobuf_field field; protobuf_next(message, &field);) {
        if (field.number == number) {
            *ret_message = field.bytes;
            return true;
        }
    }
    return false;
}

/* ---- walking through a Txn ---- */

void txn_walk_begin(struct txn_walk *walk, struct slice request)
{
    walk->outermost = request;
    walk->has_begun = false;
    walk->count = 0;
}

static struct txn_step enter(struct txn_walk *walk, struct slice request)
{
    CHECK(walk->count < TXN_DEPTH_MAX);
    walk->levels[walk->count] = (struct txn_level){
        .request = request,
        .rest = reader_of(request),
        .branch = TXN_SUCCESS,
        .last_branch = TXN_FAILURE,
    };
    return (struct txn_step){.kind = TXN_BEGINS, .depth = walk->count++, .request = request};
}

STATIC_CHECK(ETCD_RANGE == 0 && ETCD_PUT == 1 && ETCD_DELETE_RANGE == 2 && ETCD_TXN == 3,
             "the kinds have the order of the fields of a RequestOp");

static struct txn_step take_operation(struct txn_walk *walk, struct slice operation)
{
    struct txn_step step = {.kind = TXN_EMPTY_OPERATION, .depth = walk->count - 1};
    struct reader reader = reader_of(operation);
    for (struct protobuf_field field; protobuf_next(&reader, &field);) {
        if (field.number - 1 <= ETCD_TXN) {
            step.kind = TXN_OPERATION;
            step.operation = (enum etcd_kind)(field.number - 1);
            step.request = field.bytes;
        }
    }
    if (reader.failed) {
        step.kind = TXN_MALFORMED_OPERATION;
    }
    const bool is_txn = step.kind == TXN_OPERATION && step.operation == ETCD_TXN;
    return is_txn ? enter(walk, step.request) : step;
}

bool txn_walk_next(struct txn_walk *walk, struct txn_step *ret_step)
{
    if (!walk->has_begun) {
        walk->has_begun = true;
        *ret_step = enter(walk, walk->outermost);
        return true;
    }
    if (walk->count == 0) {
        return false;
    }
    struct txn_level *level = &walk->levels[walk->count - 1];
    struct slice operation;
    if (next_repeated(&level->rest, level->branch, &operation)) {
        *ret_step = take_operation(walk, operation);
    } else if (level->branch != level->last_branch) {
        level->branch = TXN_FAILURE;
        level->rest = reader_of(level->request);
        *ret_step = (struct txn_step){.kind = TXN_FAILURE_BEGINS, .depth = walk->count - 1};
    } else {
        *ret_step = (struct txn_step){.kind = TXN_ENDS, .depth = --walk->count};
    }
    return true;
}

void txn_walk_choose(struct txn_walk *walk, bool has_succeeded)
{
    struct txn_level *level = &walk->levels[walk->count - 1];
    level->branch = has_succeeded ? TXN_SUCCESS : TXN_FAILURE;
    level->last_branch = level->branch;
}

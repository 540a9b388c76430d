/*
 * Put, DeleteRange and Txn. A Txn runs in a single pass. The compares of a nested Txn read the
 * revision before the first operation, which the history still has.
 */
#include "base/limits.h"
#include "base/pause.h"
#include "base/protobuf.h"
#include "etcd/state/execute.h"
#include "etcd/state/listing.h"
#include "etcd/state/view.h"
#include "store/values/tombstones.h"

/* Fields of responses. */
enum {
    FIELD_HEADER = 1,
    HEADER_REVISION = 3,
    PUT_PREV_KV = 2,
    DELETE_DELETED = 2,
    DELETE_PREV_KVS = 3,
    TXN_SUCCEEDED = 2,
    TXN_RESPONSES = 3,
};

enum {
    RANGE_PIECE_SIZE = LIMIT(1024 * 1024, 1024),
    /* Nested Txns can have a hundred thousand compares and Ranges that each walk through all keys,
     * and no server applies another entry meanwhile. This much work takes a few seconds. Old
     * entries depend on these two numbers. */
    TXN_WORK_MAX = LIMIT(1 << 26, 1 << 12),
    COMPARED_BYTES_PER_WORK = 256,
};

static bool has_too_much_work(const struct writer *writer)
{
    return writer->work > TXN_WORK_MAX;
}

static bool is_too_large(const struct store *store)
{
    return store->page.size > store->room;
}

/* The leader has made sure that puts within the default limits fit. */
static bool puts_too_much(const struct writer *writer)
{
    const bool is_large =
        writer->changes > ETCD_TXN_WRITES_MAX || writer->put_size > ETCD_REQUEST_SIZE_MAX;
    return is_large && !writer->is_of_level_7 && writer_exceeds_budget(writer);
}

enum etcd_error etcd_execute_put(struct writer *writer, struct slice request)
{
    const struct map *map = &writer->store->map;
    const struct put_request put = put_request_of(request);
    const bool keeps = put.ignore_value || put.ignore_lease;
    struct etcd_lease lease;
    struct pair old = {0};
    if (put.lease != 0 &&
        (!etcd_lease_find(map, put.lease, &lease) || etcd_lease_is_ending(&lease))) {
        return ETCD_ERR_LEASE_NOT_FOUND;
    }
    const bool has_old =
        (keeps || put.prev_kv) && pair_find(map, put.key, writer->keyspace.revision, &old);
    if (keeps && !has_old) {
        return ETCD_ERR_KEY_NOT_FOUND;
    }
    if (put.prev_kv && has_old) {
        pair_put(&old, PUT_PREV_KV, &writer->store->page);
    }
    if (put.lease != 0) { /* The end of the lease leaves no tombstone. */
        tombstones_add(&writer->store->map, TOMBSTONE_CREATION, ETCD_KEYS_DATABASE, put.key);
    }
    writer_put(writer, put.key, put.ignore_value ? old.value : put.value,
               put.ignore_lease ? old.lease : put.lease);
    return puts_too_much(writer) ? ETCD_ERR_NO_SPACE : ETCD_OK;
}

/* Returns false if the response becomes too large. */
static bool put_previous(struct writer *writer, struct span span)
{
    struct view view;
    struct pair pair;
    view_begin(&view, &writer->keyspace, span, writer->keyspace.revision, slice_of(NULL, 0));
    while (!is_too_large(writer->store) && view_next(&view, &pair) == VIEW_PAIR) {
        pair_put(&pair, DELETE_PREV_KVS, &writer->store->page);
    }
    return !is_too_large(writer->store);
}

enum etcd_error etcd_execute_delete_range(struct writer *writer, struct slice request)
{
    const struct delete_request deletion = delete_request_of(request);
    const uint64_t count = view_count_newest(&writer->store->map, deletion.span);
    protobuf_put_number(&writer->store->page, DELETE_DELETED, count);
    if (deletion.prev_kv && !put_previous(writer, deletion.span)) {
        return ETCD_ERR_RESPONSE_TOO_LARGE;
    }
    if (span_is_one_key(deletion.span)) {
        tombstones_add(&writer->store->map, TOMBSTONE_REMOVAL, ETCD_KEYS_DATABASE,
                       deletion.span.key);
    } else {
        tombstones_add_all(&writer->store->map);
    }
    for (uint64_t i = 0; i < count; i++) {
        struct view view;
        struct pair pair;
        struct key_room room;
        view_begin(&view, &writer->keyspace, deletion.span, writer->keyspace.revision,
                   slice_of(NULL, 0));
        CHECK(view_next(&view, &pair) == VIEW_PAIR);
        writer_delete(writer, layout_copy_key(pair.key, &room));
        if (writer_deletes_too_much(writer)) {
            return ETCD_ERR_NO_SPACE;
        }
    }
    return ETCD_OK;
}

static enum etcd_error execute_range(struct writer *writer, struct slice request)
{
    struct range_request range = range_request_of(request);
    range.omits_leases = writer->is_of_level_7 && range.target != BY_VALUE;
    if (range.revision > writer->before) {
        return ETCD_ERR_FUTURE_REVISION;
    }
    if (range.revision != 0 && range.revision < writer->keyspace.compacted) {
        return ETCD_ERR_COMPACTED;
    }
    struct listing listing;
    listing_init(&listing, &range, range.revision == 0 ? writer->keyspace.revision : range.revision,
                 true);
    const uint64_t work_before = writer->work;
    bool is_done = false;
    while (!is_done && !is_too_large(writer->store) && !has_too_much_work(writer)) {
        is_done = listing_step(&listing, &writer->keyspace, RANGE_PIECE_SIZE, &writer->store->page);
        writer->work = work_before + listing.work;
    }
    listing_done(&listing);
    return has_too_much_work(writer) ? ETCD_ERR_TOO_MANY_OPERATIONS : ETCD_OK;
}

/* ---- compares ---- */

static int compare_pair(const struct compare *compare, const struct pair *pair)
{
    if (compare->target == OF_VALUE) {
        pause_point(compare->value.size / PAUSE_COPIED_BYTES);
        return slice_compare(pair->value, compare->value);
    }
    const int64_t numbers[] = {[OF_VERSION] = pair->version,
                               [OF_CREATE] = pair->create,
                               [OF_MODIFY] = pair->modify,
                               [OF_LEASE] = pair->lease};
    const int64_t number = compare->target <= OF_LEASE ? numbers[compare->target] : 0;
    return (number > compare->number) - (number < compare->number);
}

static bool holds_for(const struct compare *compare, const struct pair *pair)
{
    const int order = compare_pair(compare, pair);
    switch (compare->result) {
    case COMPARE_EQUAL:
        return order == 0;
    case COMPARE_GREATER:
        return order > 0;
    case COMPARE_LESS:
        return order < 0;
    case COMPARE_NOT_EQUAL:
        return order != 0;
    default:
        return true; /* as in etcd */
    }
}

/* The result means nothing if the Txn has too much work afterwards. */
static bool holds(struct writer *writer, const struct compare *compare)
{
    struct view view;
    struct pair pair;
    bool has_keys = false;
    view_begin(&view, &writer->keyspace, compare->span, writer->before, slice_of(NULL, 0));
    for (enum view_step found; (found = view_next(&view, &pair)) != VIEW_END;) {
        writer->work += view.work + compare->value.size / COMPARED_BYTES_PER_WORK;
        view.work = 0;
        if (has_too_much_work(writer) || (found == VIEW_PAIR && !holds_for(compare, &pair))) {
            return false;
        }
        has_keys = has_keys || found == VIEW_PAIR;
    }
    return has_keys || (compare->target != OF_VALUE && holds_for(compare, &(struct pair){0}));
}

/* Older servers ignore the field, but then no tombstones exist either. */
static bool has_tombstone(const struct map *map, const struct compare *compare)
{
    return compare->seen_revision != 0 && tombstones_exist(map) &&
           tombstones_have(map, ETCD_KEYS_DATABASE, compare->span.key, compare->seen_revision,
                           true);
}

static bool all_hold(struct writer *writer, struct slice txn)
{
    struct reader reader = reader_of(txn);
    for (struct slice message; next_repeated(&reader, TXN_COMPARE, &message);) {
        const struct compare compare = compare_of(message);
        if (!holds(writer, &compare) || has_tombstone(&writer->store->map, &compare)) {
            return false;
        }
    }
    return true;
}

/* ---- Txn ---- */

/* Where a ResponseOp begins in the page, and the response in it. */
struct response {
    size_t outer;
    size_t inner;
};

static struct response response_begin(struct buf *page, enum etcd_kind kind)
{
    const size_t outer = protobuf_begin(page, TXN_RESPONSES);
    return (struct response){.outer = outer, .inner = protobuf_begin(page, kind + 1)};
}

/* The header comes last, because its revision is known only after the operation. */
static void response_end(struct buf *page, struct response response, int64_t revision)
{
    protobuf_put_head(page, FIELD_HEADER,
                      protobuf_number_size(HEADER_REVISION, (uint64_t)revision));
    protobuf_put_number(page, HEADER_REVISION, (uint64_t)revision);
    pause_point((page->size - response.outer) / PAUSE_COPIED_BYTES);
    protobuf_end(page, response.inner);
    protobuf_end(page, response.outer);
}

static enum etcd_error execute_operation(struct writer *writer, const struct txn_step *step)
{
    const struct response response = response_begin(&writer->store->page, step->operation);
    const enum etcd_error error =
        step->operation == ETCD_RANGE ? execute_range(writer, step->request)
        : step->operation == ETCD_PUT ? etcd_execute_put(writer, step->request)
                                      : etcd_execute_delete_range(writer, step->request);
    if (error != ETCD_OK || is_too_large(writer->store)) {
        return error != ETCD_OK ? error : ETCD_ERR_RESPONSE_TOO_LARGE;
    }
    response_end(&writer->store->page, response, writer->keyspace.revision);
    return ETCD_OK;
}

enum etcd_error etcd_execute_txn(struct writer *writer, struct slice request)
{
    struct buf *page = &writer->store->page;
    struct response nested[TXN_DEPTH_MAX];
    struct txn_walk walk;
    enum etcd_error error = keyspace_is_loading(&writer->keyspace) ? ETCD_ERR_COMPACTED : ETCD_OK;
    txn_walk_begin(&walk, request);
    for (struct txn_step step; error == ETCD_OK && txn_walk_next(&walk, &step);) {
        if (step.kind == TXN_OPERATION) {
            error = execute_operation(writer, &step);
        } else if (step.kind == TXN_BEGINS) {
            const bool has_succeeded = all_hold(writer, step.request);
            error = has_too_much_work(writer) ? ETCD_ERR_TOO_MANY_OPERATIONS : ETCD_OK;
            txn_walk_choose(&walk, has_succeeded);
            if (step.depth > 0) {
                nested[step.depth] = response_begin(page, ETCD_TXN);
            }
            protobuf_put_number(page, TXN_SUCCEEDED, has_succeeded);
        } else if (step.kind == TXN_ENDS && step.depth > 0) {
            response_end(page, nested[step.depth], 0);
        }
    }
    return error;
}

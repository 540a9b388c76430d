/*
 * A request runs on copies of the keys and of the current moment. If it succeeds, the copies become
 * the next revision and the next moment.
 */
#include "sim/etcd/model.h"

#include "base/memory.h"
#include "sim/checks/reference_log.h"

#include <stdlib.h>

enum { TTL_MIN = 2 };

static const char COMPACTED[] = "etcdserver: mvcc: required revision has been compacted";
static const char FUTURE[] = "etcdserver: mvcc: required revision is a future revision";
static const char NO_KEY[] = "etcdserver: key not found";
static const char NO_LEASE[] = "etcdserver: requested lease not found";
static const char LEASE_EXISTS[] = "etcdserver: lease already exists";

struct execution {
    const struct etcd_model *model;
    struct model_moment moment; /* Its revision stays the one before the request. */
    struct model_revision keys;
    const struct record *record;
    struct buf *out;
};

/* Appends the response without its header. Returns NULL, or the text of an error. */
typedef const char *(*execute_fn)(struct execution *execution, struct slice request);

static int64_t revision_of(const struct execution *execution)
{
    return execution->moment.revision + (execution->keys.changed_count > 0);
}

static void put_header(struct buf *out, int64_t revision)
{
    const size_t begin = protobuf_begin(out, API_HEADER);
    api_put_number(out, API_HEADER_REVISION, revision);
    protobuf_end(out, begin);
}

static void put_pair(struct buf *out, uint32_t field, size_t key, const struct model_pair *pair)
{
    const size_t begin = protobuf_begin(out, field);
    protobuf_put_bytes(out, KV_KEY, api_key(key));
    api_put_number(out, KV_CREATE, pair->create);
    api_put_number(out, KV_MODIFY, pair->modify);
    api_put_number(out, KV_VERSION, pair->version);
    protobuf_put_bytes(out, KV_VALUE, pair->value);
    api_put_number(out, KV_LEASE, pair->lease);
    protobuf_end(out, begin);
}

static bool is_asked_for(size_t key, struct slice request)
{
    return api_key_is_in(key, protobuf_bytes(request, API_KEY),
                         protobuf_bytes(request, API_RANGE_END));
}

static void change(struct execution *execution, size_t key, struct model_pair pair)
{
    struct model_revision *keys = &execution->keys;
    CHECK(keys->changed_count < API_KEYS);
    keys->pairs[key] = pair;
    keys->changed[keys->changed_count++] = (uint8_t)key;
}

/* ---- Range, Put and DeleteRange ---- */

static int64_t rank_of(struct slice request, size_t key, const struct model_pair *pair)
{
    const int64_t by[] = {[SORT_BY_KEY] = (int64_t)key,
                          [SORT_BY_VERSION] = pair->version,
                          [SORT_BY_CREATE] = pair->create,
                          [SORT_BY_MODIFY] = pair->modify};
    const int64_t rank = by[api_number(request, RANGE_TARGET)];
    return api_number(request, RANGE_ORDER) == SORT_DESCEND ? -rank : rank;
}

static bool passes_filters(struct slice request, const struct model_pair *pair)
{
    const int64_t create_max = api_number(request, RANGE_CREATE_MAX);
    return pair->modify >= api_number(request, RANGE_MODIFY_MIN) &&
           (create_max == 0 || pair->create <= create_max) &&
           api_number(request, RANGE_COUNT_ONLY) == 0;
}

static const char *execute_range(struct execution *execution, struct slice request)
{
    const int64_t revision = api_number(request, RANGE_REVISION);
    if (revision > execution->moment.revision) {
        return FUTURE;
    }
    if (revision > 0 && revision < execution->moment.compacted) {
        return COMPACTED;
    }
    const struct model_pair *pairs =
        revision > 0 ? execution->model->revisions[revision].pairs : execution->keys.pairs;
    size_t sorted[API_KEYS];
    size_t sorted_count = 0;
    int64_t count = 0;
    for (size_t key = 0; key < API_KEYS; key++) {
        const bool exists = pairs[key].version > 0 && is_asked_for(key, request);
        count += exists;
        if (exists && passes_filters(request, &pairs[key])) {
            size_t at = sorted_count++;
            for (; at > 0 && rank_of(request, sorted[at - 1], &pairs[sorted[at - 1]]) >
                                 rank_of(request, key, &pairs[key]);
                 at--) {
                sorted[at] = sorted[at - 1];
            }
            sorted[at] = key;
        }
    }
    const size_t limit = protobuf_number(request, RANGE_LIMIT);
    const bool has_more = limit > 0 && sorted_count > limit;
    for (size_t i = 0; i < (has_more ? limit : sorted_count); i++) {
        struct model_pair pair = pairs[sorted[i]];
        if (api_number(request, RANGE_KEYS_ONLY) != 0) {
            pair.value.size = 0;
        }
        put_pair(execution->out, RANGE_PAIRS, sorted[i], &pair);
    }
    api_put_number(execution->out, RANGE_MORE, has_more);
    api_put_number(execution->out, RANGE_COUNT, count);
    return NULL;
}

static const char *execute_put(struct execution *execution, struct slice request)
{
    size_t key = 0;
    while (!slice_equal(api_key(key), protobuf_bytes(request, API_KEY))) {
        key++;
    }
    const struct model_pair old = execution->keys.pairs[key];
    const int64_t lease = api_number(request, PUT_LEASE);
    const bool keeps_value = api_number(request, PUT_KEEPS_VALUE) != 0;
    const bool keeps_lease = api_number(request, PUT_KEEPS_LEASE) != 0;
    if (lease != 0 && execution->moment.leases[lease].ttl == 0) {
        return NO_LEASE;
    }
    if ((keeps_value || keeps_lease) && old.version == 0) {
        return NO_KEY;
    }
    if (api_number(request, PUT_WANTS_PREVIOUS) != 0 && old.version > 0) {
        put_pair(execution->out, PUT_PREVIOUS, key, &old);
    }
    const int64_t revision = execution->moment.revision + 1;
    change(
        execution, key,
        (struct model_pair){.value = keeps_value ? old.value : protobuf_bytes(request, PUT_VALUE),
                            .create = old.version > 0 ? old.create : revision,
                            .modify = revision,
                            .version = old.version + 1,
                            .lease = keeps_lease ? old.lease : lease});
    return NULL;
}

static const char *execute_delete(struct execution *execution, struct slice request)
{
    int64_t count = 0;
    for (size_t key = 0; key < API_KEYS; key++) {
        if (execution->keys.pairs[key].version == 0 || !is_asked_for(key, request)) {
            continue;
        }
        if (api_number(request, DELETE_WANTS_PREVIOUS) != 0) {
            put_pair(execution->out, DELETE_PREVIOUS, key, &execution->keys.pairs[key]);
        }
        change(execution, key, (struct model_pair){0});
        count++;
    }
    api_put_number(execution->out, DELETE_COUNT, count);
    return NULL;
}

/* ---- Txn ---- */

static bool holds_for(struct slice compare, const struct model_pair *pair)
{
    const uint32_t target = (uint32_t)protobuf_number(compare, IF_TARGET);
    const int64_t numbers[] = {[IF_VERSION] = pair->version,
                               [IF_CREATE] = pair->create,
                               [IF_MODIFY] = pair->modify,
                               [IF_LEASE] = pair->lease};
    const int64_t order =
        target == IF_VALUE
            ? slice_compare(pair->value, protobuf_bytes(compare, IF_OPERAND + target))
            : numbers[target] - api_number(compare, IF_OPERAND + target);
    const bool results[] = {[IS_EQUAL] = order == 0,
                            [IS_GREATER] = order > 0,
                            [IS_LESS] = (order < 0),
                            [IS_NOT_EQUAL] = order != 0};
    return results[api_number(compare, IF_RELATION)] && (target != IF_VALUE || pair->version > 0);
}

/* Every compare sees the keys as they were before the request. */
static bool holds(const struct execution *execution, struct slice compare)
{
    static const struct model_pair absent = {0};
    const struct model_pair *pairs = execution->model->revisions[execution->moment.revision].pairs;
    bool has_keys = false;
    for (size_t key = 0; key < API_KEYS; key++) {
        if (pairs[key].version > 0 && api_key_is_in(key, protobuf_bytes(compare, IF_KEY),
                                                    protobuf_bytes(compare, IF_RANGE_END))) {
            has_keys = true;
            if (!holds_for(compare, &pairs[key])) {
                return false;
            }
        }
    }
    return has_keys || holds_for(compare, &absent);
}

static execute_fn executor_of(enum api_call call);

static const char *execute_txn(struct execution *execution, struct slice request)
{
    struct buf *out = execution->out;
    struct reader reader = reader_of(request);
    struct slice inner;
    bool succeeds = true;
    while (api_next(&reader, TXN_IF, &inner)) {
        succeeds = succeeds && holds(execution, inner);
    }
    api_put_number(out, TXN_SUCCEEDED, succeeds);
    reader = reader_of(request);
    while (api_next(&reader, succeeds ? TXN_THEN : TXN_ELSE, &inner)) {
        struct reader operation = reader_of(inner);
        struct protobuf_field field;
        CHECK(protobuf_next(&operation, &field));
        const size_t outer = protobuf_begin(out, TXN_RESPONSES);
        const size_t response = protobuf_begin(out, field.number);
        const char *error = executor_of((enum api_call)field.number)(execution, field.bytes);
        if (error != NULL) {
            return error;
        }
        put_header(out, field.number == API_TXN ? 0 : revision_of(execution));
        protobuf_end(out, response);
        protobuf_end(out, outer);
    }
    return NULL;
}

/* ---- Compact and leases ---- */

static const char *execute_compact(struct execution *execution, struct slice request)
{
    const int64_t revision = api_number(request, COMPACT_TO);
    if (revision <= execution->moment.compacted) {
        return COMPACTED;
    }
    if (revision > execution->moment.revision) {
        return FUTURE;
    }
    execution->moment.compacted = revision;
    return NULL;
}

static void renew(struct execution *execution, int64_t id, int64_t ttl)
{
    execution->moment.leases[id] =
        (struct model_lease){.ttl = ttl,
                             .end_ms = execution->record->stamp.time_ms + 1000 * (uint64_t)ttl,
                             .renewed = execution->record};
    api_put_number(execution->out, LEASE_ID, id);
    api_put_number(execution->out, LEASE_TTL, ttl);
}

static const char *execute_grant(struct execution *execution, struct slice request)
{
    const int64_t id = api_number(request, GRANT_ID);
    const int64_t ttl = api_number(request, GRANT_TTL);
    if (execution->moment.leases[id].ttl != 0) {
        return LEASE_EXISTS;
    }
    renew(execution, id, ttl < TTL_MIN ? TTL_MIN : ttl);
    return NULL;
}

/* An unknown lease gets the TTL 0, and stays unknown. */
static const char *execute_keep_alive(struct execution *execution, struct slice request)
{
    const int64_t id = api_number(request, LEASE_ASKED);
    renew(execution, id, execution->moment.leases[id].ttl);
    return NULL;
}

static void end_lease(struct execution *execution, int64_t id)
{
    execution->moment.leases[id].ttl = 0;
    for (size_t key = 0; key < API_KEYS; key++) {
        if (execution->keys.pairs[key].lease == id) {
            change(execution, key, (struct model_pair){0});
        }
    }
}

static const char *execute_revoke(struct execution *execution, struct slice request)
{
    const int64_t id = api_number(request, LEASE_ASKED);
    if (execution->moment.leases[id].ttl == 0) {
        return NO_LEASE;
    }
    end_lease(execution, id);
    return NULL;
}

static const char *execute_time_to_live(struct execution *execution, struct slice request)
{
    const int64_t id = api_number(request, LEASE_ASKED);
    const int64_t ttl = execution->moment.leases[id].ttl;
    api_put_number(execution->out, LEASE_ID, id);
    api_put_number(execution->out, LEASE_TTL, ttl == 0 ? -1 : 0);
    api_put_number(execution->out, LEASE_GRANTED_TTL, ttl);
    for (size_t key = 0; key < API_KEYS && api_number(request, LEASE_WANTS_KEYS) != 0; key++) {
        if (execution->keys.pairs[key].lease == id) {
            protobuf_put_bytes(execution->out, LEASE_KEY, api_key(key));
        }
    }
    return NULL;
}

/* ---- requests ---- */

static execute_fn executor_of(enum api_call call)
{
    static const execute_fn executors[API_CALLS] = {
        [API_RANGE] = execute_range,
        [API_PUT] = execute_put,
        [API_DELETE] = execute_delete,
        [API_TXN] = execute_txn,
        [API_COMPACT] = execute_compact,
        [API_GRANT] = execute_grant,
        [API_REVOKE] = execute_revoke,
        [API_KEEP_ALIVE] = execute_keep_alive,
        [API_TIME_TO_LIVE] = execute_time_to_live,
    };
    return executors[call];
}

static struct execution begin(struct etcd_model *model, size_t moment)
{
    struct execution execution = {.model = model,
                                  .moment = model->moments[moment],
                                  .keys = model->revisions[model->moments[moment].revision],
                                  .out = &model->response};
    execution.keys.changed_count = 0;
    buf_clear(&model->response);
    return execution;
}

/* Returns false after an error. */
static bool run(struct execution *execution, enum api_call call, struct slice request,
                struct buf *answer)
{
    const char *error = executor_of(call)(execution, request);
    if (error != NULL) {
        buf_append_slice(answer, slice_of_string(error));
        return false;
    }
    put_header(execution->out, revision_of(execution));
    api_describe(call, buf_slice(execution->out), answer);
    return true;
}

static void keep(struct etcd_model *model, struct execution *execution)
{
    if (execution->keys.changed_count > 0) {
        const size_t revision = (size_t)++execution->moment.revision;
        model->revisions = memory_make_room(model->revisions, revision, &model->revision_capacity,
                                            sizeof *model->revisions);
        model->revisions[revision] = execution->keys;
    }
    model->moments = memory_make_room(model->moments, model->moment_count, &model->moment_capacity,
                                      sizeof *model->moments);
    model->moments[model->moment_count++] = execution->moment;
}

void etcd_model_write(struct etcd_model *model, enum api_call call, struct slice request,
                      const struct record *record, struct buf *answer)
{
    struct execution execution = begin(model, model->moment_count - 1);
    execution.record = record;
    if (!run(&execution, call, request, answer)) {
        execution = begin(model, model->moment_count - 1);
    }
    keep(model, &execution);
}

void etcd_model_read(struct etcd_model *model, size_t moment, enum api_call call,
                     struct slice request, struct buf *answer)
{
    struct execution execution = begin(model, moment);
    (void)run(&execution, call, request, answer);
}

int64_t etcd_model_overdue_lease(const struct etcd_model *model, uint64_t time_ms)
{
    const struct model_lease *leases = etcd_model_now(model)->leases;
    int64_t first = 0;
    for (int64_t id = 1; id <= API_LEASES; id++) {
        if (leases[id].ttl != 0 && leases[id].end_ms <= time_ms &&
            (first == 0 || leases[id].end_ms < leases[first].end_ms)) {
            first = id;
        }
    }
    return first;
}

size_t etcd_model_end_lease(struct etcd_model *model, int64_t id)
{
    struct execution execution = begin(model, model->moment_count - 1);
    end_lease(&execution, id);
    keep(model, &execution);
    return execution.keys.changed_count;
}

void etcd_model_put_event(const struct etcd_model *model, int64_t revision, size_t key,
                          bool with_previous, struct buf *out)
{
    const struct model_pair *previous = &model->revisions[revision - 1].pairs[key];
    struct model_pair pair = model->revisions[revision].pairs[key];
    pair.modify = revision;
    api_put_number(out, EVENT_IS_DELETE, pair.version == 0);
    put_pair(out, EVENT_PAIR, key, &pair);
    if (with_previous && previous->version > 0) {
        put_pair(out, EVENT_PREVIOUS, key, previous);
    }
}

void etcd_model_init(struct etcd_model *model)
{
    *model = (struct etcd_model){.revisions = memory_new(2, sizeof *model->revisions),
                                 .revision_capacity = 2,
                                 .moments = memory_new(1, sizeof *model->moments),
                                 .moment_count = 1,
                                 .moment_capacity = 1};
    model->moments[0].revision = 1;
}

void etcd_model_done(struct etcd_model *model)
{
    free(model->revisions);
    free(model->moments);
    buf_done(&model->response);
}

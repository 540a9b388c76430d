/*
 * XREAD and XREADGROUP: the entries of several streams after given ids.
 *
 * XREADGROUP also notes what it has delivered to which consumer, one stream at a time, because a
 * client may name a stream twice. Where the reply cannot be streamed (reply_may_be_cut), both
 * commands return as many entries as fit, and clients ask again for the others. XREADGROUP is
 * allowed when memory is full, so that queues can drain. It then delivers fewer entries, and stops
 * before a stream whose pending entries exceed the memory budget.
 */
#include "types/stream/stream_commands.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/limits.h"
#include "store/executor/executor.h"
#include "store/executor/fork_notes.h"
#include "store/values/savepoint.h"
#include "types/stream/read_request.h"
#include "types/stream/stream_idle.h"

enum {
    WORK_NAME_BYTE = 8, /* Names are copied and compared several times for each stream. */
    /* The lowest cap on the entries that XREADGROUP delivers from a stream. Released feature levels
     * always use this cap, so changing it would change the result of their log entries. */
    DELIVERIES_MIN = LIMIT(10000, 200),
};

/* An entry that XREADGROUP has delivered. */
struct delivery {
    struct stream_id id;
    bool is_new; /* It was not delivered to anybody before. */
};

/* ---- one stream ---- */

static bool adds_pending(const struct read_request *request, const struct wanted *wanted)
{
    return wanted->is_new && !request->needs_no_ack;
}

/* Removes what was put last if it does not fit the reply. Keeps it if it is the only entry: then
 * the command is rejected. */
static bool drop_last(struct store *store, size_t size_before, uint64_t count_before)
{
    const bool is_too_much = reply_is_too_large(store) && count_before > 0;
    if (is_too_much && reply_may_be_cut(store)) {
        store->page.size = size_before;
    }
    return is_too_much;
}

static void note(struct buf *deliveries, struct stream_id id, bool is_new)
{
    const struct delivery delivery = {.id = id, .is_new = is_new};
    buf_append(deliveries, &delivery, sizeof delivery);
}

/* Puts an entry. With CLAIM, it says for how long it was idle, and how often it was delivered.
 * Returns false if the reply is full. */
static bool put_delivery(struct store *store, const struct read_request *request,
                         const struct stream *stream, const struct stream_entry *entry,
                         const struct stream_pending *pending, struct buf *deliveries)
{
    const size_t before = store->page.size;
    put_entry_with(store, stream, entry, request->claims ? 2 : 0);
    if (request->claims) {
        const uint64_t ms = pending == NULL ? 0 : minus(request->now_ms, pending->delivered_ms);
        reply_put_integer(&store->page, (int64_t)ms);
        reply_put_integer(&store->page, pending == NULL ? 0 : (int64_t)pending->deliveries);
    }
    if (drop_last(store, before, deliveries->size)) {
        return false;
    }
    note(deliveries, entry->id, pending == NULL);
    return true;
}

static bool wants_more(const struct read_request *request, const struct buf *deliveries)
{
    return request->count == 0 || deliveries->size / sizeof(struct delivery) < request->count;
}

/* Puts the entries that CLAIM takes over. Returns false if the reply is full. */
static bool put_claimed(struct store *store, const struct read_request *request,
                        const struct wanted *wanted, struct buf *deliveries)
{
    struct idle_walk walk;
    struct stream_pending pending;
    struct stream_entry entry;
    bool has_room = true;
    idle_walk_begin(&walk, &wanted->stream, &wanted->group, request->min_idle_ms, request->now_ms);
    while (has_room && wants_more(request, deliveries) && idle_walk_next(&walk, &pending, &entry)) {
        has_room = put_delivery(store, request, &wanted->stream, &entry, &pending, deliveries);
    }
    idle_walk_done(&walk);
    return has_room;
}

/* Puts the entries behind `after`. */
static void put_new(struct store *store, const struct read_request *request,
                    const struct wanted *wanted, struct buf *deliveries)
{
    struct stream_walk walk;
    struct stream_entry entry;
    struct stream_id from = wanted->after;
    const size_t at = reply_open(store, VALUE_ARRAY);
    bool goes_on = (!request->claims || put_claimed(store, request, wanted, deliveries)) &&
                   stream_id_next(&from);
    stream_walk_begin(&wanted->stream, from, false, &walk);
    while (goes_on && wants_more(request, deliveries) && stream_walk_next(&walk, &entry)) {
        goes_on = put_delivery(store, request, &wanted->stream, &entry, NULL, deliveries);
    }
    reply_close(store, at, deliveries->size / sizeof(struct delivery));
}

/* Puts the entries behind `after` that are pending for the consumer. */
static void put_history(struct store *store, const struct read_request *request,
                        const struct wanted *wanted, struct buf *deliveries)
{
    struct stream_consumer consumer;
    struct stream_pending pending;
    struct stream_entry entry;
    struct stream_id from = wanted->after;
    uint64_t count = 0;
    const size_t at = reply_open(store, VALUE_ARRAY);
    if (!consumer_find(&wanted->stream, &wanted->group, request->consumer, &consumer) ||
        !stream_id_next(&from)) {
        reply_close(store, at, 0);
        return;
    }
    struct record_range range = pending_of(&wanted->stream, &wanted->group, consumer.number, from);
    while ((request->count == 0 || count < request->count) &&
           next_pending(&wanted->stream, &wanted->group, &range, &pending)) {
        const size_t before = store->page.size;
        const bool exists = stream_find(&wanted->stream, pending.id, &entry);
        if (exists) {
            put_entry_reply(store, &wanted->stream, &entry);
        } else {
            (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
            put_id(store, pending.id);
            reply_put_null_array(&store->page);
        }
        if (drop_last(store, before, count)) {
            break;
        }
        if (exists) {
            note(deliveries, pending.id, false);
        }
        count++;
    }
    reply_close(store, at, count);
}

/* ---- delivering to a consumer ---- */

static void deliver(const struct store *store, struct stream *stream, struct stream_group *group,
                    uint32_t consumer, const struct delivery *delivery, bool is_pending)
{
    struct stream_pending pending = {.id = delivery->id};
    if (delivery->is_new && stream_id_compare(delivery->id, group->last) > 0) {
        if (store->is_newest && map_is_redis_8(&store->map)) {
            group_skip_removed(stream, group);
        }
        group_advance(stream, group, delivery->id);
    }
    if (!is_pending) {
        return;
    }
    (void)pending_find(stream, group, delivery->id, &pending);
    pending.delivered_ms = store->map.time_ms;
    pending.deliveries = delivery->is_new ? 1 : one_more_delivery(store, pending.deliveries);
    pending_put(stream, group, &pending, consumer);
}

/* Notes in the stream what was delivered, and that the consumer was there. */
static void change_stream(struct store *store, const struct read_request *request, struct slice key,
                          const struct buf *deliveries, bool is_active)
{
    struct stream stream;
    struct stream_group group;
    CHECK(open_stream(store, key, &stream));
    CHECK(group_find(&stream, request->group, &group));
    const uint32_t consumers = group.consumer_count;
    const struct stream_consumer consumer =
        consumer_see(&store->map, &stream, &group, request->consumer, is_active);
    event_rename(&store->map, group.consumer_count > consumers ? "xgroup-createconsumer" : NULL);
    for (size_t at = 0; at < deliveries->size; at += sizeof(struct delivery)) {
        struct delivery delivery;
        memcpy(&delivery, deliveries->data + at, sizeof delivery);
        deliver(store, &stream, &group, consumer.number, &delivery,
                !request->needs_no_ack || !delivery.is_new);
    }
    group_put(&stream, request->group, &group);
    stream_close(&store->map, &stream);
}

/* Returns the weight that change_stream adds. */
static uint64_t delivery_growth(const struct read_request *request, const struct wanted *wanted,
                                const struct buf *deliveries)
{
    const size_t count = deliveries->size / sizeof(struct delivery);
    return delivery_weight(&wanted->stream, &wanted->group, request->consumer,
                           adds_pending(request, wanted) ? count : 0);
}

/* If memory is full, a new consumer is not created, so that it can still wait for entries. */
static void note_empty_poll(struct store *store, const struct read_request *request,
                            const struct wanted *wanted, struct reply *reply)
{
    if (wanted_sees_consumer(store, request, wanted)) {
        const struct buf none = {0};
        const uint64_t growth = delivery_growth(request, wanted, &none);
        if (growth <= growth_left(store) && growth_fits(store, growth, reply)) {
            change_stream(store, request, wanted->key, &none, false);
        }
    }
}

/* ---- all streams ---- */

/* Checks all keys and ids. */
static bool check_streams(struct store *store, struct read_request request)
{
    struct wanted wanted = {0};
    for (size_t i = 0; i < request.streams; i++) {
        if (!wanted_next(store, &request, &wanted)) {
            return false;
        }
    }
    return true;
}

/* Returns the work of looking for idle entries. */
static uint64_t claim_work(struct store *store, struct read_request request)
{
    struct wanted wanted = {0};
    uint64_t count = 0;
    for (size_t i = 0; request.claims && i < request.streams; i++) {
        CHECK(wanted_next(store, &request, &wanted));
        count += idle_scanned_count(&wanted.stream, &wanted.group);
    }
    return count * WORK_ELEMENT_READ;
}

static bool has_stale_index(struct store *store, struct read_request request)
{
    struct wanted wanted = {0};
    for (size_t i = 0; request.claims && i < request.streams; i++) {
        CHECK(wanted_next(store, &request, &wanted));
        if (wanted_updates_index(store, &request, &wanted)) {
            return true;
        }
    }
    return false;
}

/* Returns false at a limit. The caller must then undo the changes. */
static bool update_indexes(struct store *store, struct read_request request, struct reply *reply)
{
    struct wanted wanted = {0};
    for (size_t i = 0; i < request.streams; i++) {
        CHECK(wanted_next(store, &request, &wanted));
        if (wanted_updates_index(store, &request, &wanted)) {
            CHECK(open_stream(store, wanted.key, &wanted.stream));
            if (!idle_index_update(store, &wanted.stream, &wanted.group, reply)) {
                return false;
            }
            group_put(&wanted.stream, request.group, &wanted.group);
            event_rename(&store->map, NULL);
            stream_close(&store->map, &wanted.stream);
        }
    }
    return true;
}

/* Returns the work of looking up the group and the consumer in every stream. Released feature
 * levels do not count it. */
static uint64_t names_work(const struct store *store, const struct read_request *request)
{
    const uint64_t size = request->group.size + request->consumer.size;
    return executor_has_budget(store) ? request->streams * size * WORK_NAME_BYTE : 0;
}

/* Returns how many entries may become pending in each of so many streams. Released log entries
 * rely on this not using growth_left, which also counts copied nodes. */
static uint64_t pending_max(const struct store *store, size_t streams)
{
    const uint64_t left = minus(store->budget.weight_max, map_weight(&store->map));
    const uint64_t room = left / 2 + store->budget.evictable / 2;
    return larger(DELIVERIES_MIN, room / streams / PENDING_WEIGHT);
}

/* Returns how many entries of a stream XREADGROUP may deliver. */
static uint64_t deliveries_max(const struct store *store, const struct read_request *request,
                               const struct wanted *wanted)
{
    if (reply_may_be_cut(store)) {
        return DELIVERIES_MIN;
    }
    const bool is_limited = store->notes == NULL && store->budget.replies == REPLIES_STREAMED &&
                            adds_pending(request, wanted);
    return is_limited ? pending_max(store, 1) : UINT64_MAX;
}

/* Caps COUNT in a script when memory is short. The command is logged with that COUNT, because
 * servers apply a script's writes with a different memory budget. */
static void limit_in_script(struct store *store, struct reader arguments,
                            struct read_request *request)
{
    const uint64_t count = pending_max(store, request->streams);
    struct read_request rest = *request;
    struct wanted wanted = {0};
    for (size_t i = 0; i < request->streams && (request->count == 0 || request->count > count);
         i++) {
        CHECK(wanted_next(store, &rest, &wanted));
        if (adds_pending(request, &wanted) && wanted.stream.length > count) {
            read_request_set_count(request, count, arguments, &store->notes->arguments);
        }
    }
}

/* Puts the entries of one stream. Returns false if not even the first one fits the reply. */
static bool put_stream(struct store *store, struct read_request request,
                       const struct wanted *wanted, struct buf *deliveries)
{
    if (request.is_group) {
        request.count = least(request.count == 0 ? UINT64_MAX : request.count,
                              deliveries_max(store, &request, wanted));
    }
    buf_clear(deliveries);
    reply_put_row(&store->page);
    reply_put_bytes(&store->page, wanted->key);
    (wanted_is_history(&request, wanted) ? put_history : put_new)(store, &request, wanted,
                                                                  deliveries);
    return !reply_is_too_large(store);
}

/* Executes both commands: puts the entries of all streams that have any, or null. */
static void read_streams(struct store *store, struct read_request request, struct reply *reply)
{
    struct buf deliveries = {0};
    uint64_t count = 0;
    const size_t at = reply_open(store, VALUE_TABLE);
    for (size_t i = 0; i < request.streams; i++) {
        struct wanted wanted = {0};
        const size_t size = store->page.size;
        CHECK(wanted_next(store, &request, &wanted));
        if (!wanted_has_entries(&request, &wanted)) {
            note_empty_poll(store, &request, &wanted, reply);
            continue;
        }
        if (!put_stream(store, request, &wanted, &deliveries)) {
            if (count > 0 && reply_may_be_cut(store)) {
                store->page.size = size;
            }
            break;
        }
        if (request.is_group) {
            const uint64_t growth = delivery_growth(&request, &wanted, &deliveries);
            /* Earlier streams are delivered, unless the executor undoes them with a transaction. */
            if (growth > growth_left(store) && count > 0 && !store->map.keeps_old_root &&
                store->drain == NULL) {
                store->page.size = size;
                break;
            }
            if (!growth_fits(store, growth, reply)) {
                buf_done(&deliveries);
                return;
            }
            change_stream(store, &request, wanted.key, &deliveries,
                          deliveries.size > 0 && !wanted_is_history(&request, &wanted));
        }
        count++;
    }
    reply_close(store, at, count);
    if (result_fits(store, reply) && count == 0) {
        buf_clear(&store->page);
        reply_put_null_array(&store->page);
    }
    buf_done(&deliveries);
}

void execute_xread(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct read_request request;
    if (read_request_parse(store, arguments, false, &request) && check_streams(store, request)) {
        read_streams(store, request, reply);
    }
}

void execute_xreadgroup(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct reader all = *arguments;
    struct read_request request;
    if (read_request_parse(store, arguments, true, &request) &&
        spend_work(store, names_work(store, &request), reply) && check_streams(store, request) &&
        spend_work(store, claim_work(store, request), reply)) {
        if (store->notes != NULL && !reply_may_be_cut(store)) {
            limit_in_script(store, all, &request);
        }
        /* Apart from its index, a single stream is changed only after its reply is complete. */
        const bool updates_indexes = has_stale_index(store, request);
        const bool may_fail_late =
            updates_indexes ||
            (request.streams > 1 && (store->is_newest || !reply_may_be_cut(store)));
        struct savepoint savepoint;
        if (may_fail_late) {
            savepoint_begin(&savepoint, &store->map);
        }
        if (!updates_indexes || update_indexes(store, request, reply)) {
            outline_entries(store);
            read_streams(store, request, reply);
        }
        if (may_fail_late) {
            (reply->status == 0 ? savepoint_release : savepoint_rollback)(&savepoint, &store->map);
        }
    }
}

/*
 * XREAD and XREADGROUP: the entries of several streams after given ids.
 *
 * XREADGROUP also notes what it has delivered to which consumer, one stream at a time, because a
 * client may name a stream twice. Where the reply cannot be streamed (reply_may_be_cut), both
 * commands return as many entries as fit, and clients ask again for the others. XREADGROUP is
 * allowed when memory is full, so that queues can drain. It then delivers fewer entries, and stops
 * before a stream whose pending entries exceed the memory budget.
 */
#include "state/types/stream/stream_commands.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/limits.h"
#include "base/pause.h"
#include "state/commands/call.h"
#include "state/commands/executor/executor.h"
#include "state/commands/executor/fork_notes.h"
#include "state/commands/waits.h"
#include "state/types/stream/read_request.h"
#include "state/values/savepoint.h"

#include <stdlib.h>

enum {
    CLAIM_PAUSE_MS = 20, /* A client that waits with CLAIM is not looked at more often. */
    WORK_NAME_BYTE = 8,  /* Names are copied and compared several times for each stream. */
    /* The lowest cap on the entries that XREADGROUP delivers from a stream. Released feature levels
     * always use this cap, so changing it would change the result of their log entries. */
    DELIVERIES_MIN = LIMIT(10000, 200),
};

/* What one stream is asked for. */
struct wanted {
    struct slice key;
    struct stream stream;
    struct stream_group group;
    bool is_new; /* ">": what the group has not delivered yet */
    struct stream_id after;
};

/* An entry that XREADGROUP has delivered. */
struct delivery {
    struct stream_id id;
    bool is_new; /* It was not delivered to anybody before. */
};

/* ---- one stream ---- */

static bool parse_after(struct store *store, struct slice id, bool is_group, struct wanted *wanted)
{
    if (slice_equal(id, slice_of_string("$"))) {
        wanted->after = wanted->stream.last;
        return !is_group ||
               fail(store,
                    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to "
                    "read the history of this consumer by specifying a proper ID, or use the "
                    "> ID to get new messages. The $ ID would just return an empty result "
                    "set.");
    }
    if (slice_equal(id, slice_of_string(">"))) {
        wanted->is_new = true;
        wanted->after = wanted->group.last;
        return is_group || fail(store, "ERR The > ID can be specified only when calling XREADGROUP "
                                       "using the GROUP <group> <consumer> option.");
    }
    if (!is_group && store->is_newer && slice_equal(id, slice_of_string("+"))) {
        wanted->after = stream_top(&wanted->stream);
        (void)stream_id_previous(&wanted->after);
        return true;
    }
    if (!parse_id(store, id, &wanted->after)) {
        return false;
    }
    if (is_group && stream_id_compare(wanted->after, STREAM_ID_MAX) == 0) {
        wanted->is_new = true; /* In Redis, the last possible id means ">". */
        wanted->after = wanted->group.last;
    }
    return true;
}

/* Reads the next key and id, and opens the stream. Returns false after an error. */
static bool next_wanted(struct store *store, struct read_request *request,
                        struct wanted *ret_wanted)
{
    struct wanted wanted = {.key = reader_sized(&request->keys)};
    const struct slice id = reader_sized(&request->ids);
    pause_point(request->group.size + request->consumer.size);
    if (!read_stream(store, wanted.key, &wanted.stream)) {
        return false;
    }
    if (request->is_group &&
        (!wanted.stream.exists || !group_find(&wanted.stream, request->group, &wanted.group))) {
        return fail_with(store,
                         "NOGROUP No such key '%.*s' or consumer group '%.*s' in XREADGROUP with "
                         "GROUP option",
                         SLICE_ARGS(wanted.key), SLICE_ARGS(request->group));
    }
    if (!parse_after(store, id, request->is_group, &wanted)) {
        return false;
    }
    *ret_wanted = wanted;
    return true;
}

static bool is_history(const struct read_request *request, const struct wanted *wanted)
{
    return request->is_group && !wanted->is_new;
}

static bool adds_pending(const struct read_request *request, const struct wanted *wanted)
{
    return wanted->is_new && !request->needs_no_ack;
}

static bool has_new(const struct wanted *wanted)
{
    return wanted->stream.length > 0 &&
           stream_id_compare(stream_top(&wanted->stream), wanted->after) > 0;
}

static uint64_t ms_until_claim(const struct read_request *request, const struct wanted *wanted)
{
    return claim_ms_until(&wanted->stream, &wanted->group, request->min_idle_ms, request->now_ms);
}

/* Whether there is something to return. A consumer's history is returned even if it is empty. */
static bool has_entries(const struct read_request *request, const struct wanted *wanted)
{
    return is_history(request, wanted) || has_new(wanted) ||
           (request->claims && ms_until_claim(request, wanted) == 0);
}

/* Removes what was put last if it does not fit the reply. Keeps it if it is the only entry: then
 * the command is rejected. */
static bool drop_last(struct store *store, size_t size_before, uint64_t count_before)
{
    const bool is_too_much = reply_is_too_large(store) && count_before > 0;
    if (is_too_much && reply_may_be_cut(store)) {
        store->page.size = size_before;
        fork_note_cut(store);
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
        const uint64_t ms = pending == NULL ? 0 : idle_ms(request->now_ms, pending->delivered_ms);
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
    size_t count = 0;
    struct stream_pending *idle = claim_find_idle(&wanted->stream, &wanted->group,
                                                  request->min_idle_ms, request->now_ms, &count);
    struct stream_entry entry;
    bool has_room = true;
    for (size_t i = 0; i < count && has_room && wants_more(request, deliveries); i++) {
        has_room = !stream_find(&wanted->stream, idle[i].id, &entry) ||
                   put_delivery(store, request, &wanted->stream, &entry, &idle[i], deliveries);
    }
    free(idle);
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

/* ---- all streams ---- */

/* Checks all keys and ids. */
static bool check_streams(struct store *store, struct read_request request)
{
    struct wanted wanted = {0};
    for (size_t i = 0; i < request.streams; i++) {
        if (!next_wanted(store, &request, &wanted)) {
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
        CHECK(next_wanted(store, &request, &wanted));
        count += claim_looked_at(&wanted.stream, &wanted.group).count;
    }
    return count * WORK_ELEMENT_READ;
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
        CHECK(next_wanted(store, &rest, &wanted));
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
    (is_history(&request, wanted) ? put_history : put_new)(store, &request, wanted, deliveries);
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
        CHECK(next_wanted(store, &request, &wanted));
        if (!has_entries(&request, &wanted)) {
            continue;
        }
        if (!put_stream(store, request, &wanted, &deliveries)) {
            if (count > 0 && reply_may_be_cut(store)) {
                store->page.size = size;
                fork_note_cut(store);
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
                          deliveries.size > 0 && !is_history(&request, &wanted));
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
        /* A single stream is changed only after its reply is complete. */
        const bool may_fail_late = request.streams > 1 && !reply_may_be_cut(store);
        struct savepoint savepoint;
        if (may_fail_late) {
            savepoint_begin(&savepoint, &store->map);
        }
        outline_entries(store);
        read_streams(store, request, reply);
        if (may_fail_late) {
            (reply->status == 0 ? savepoint_release : savepoint_rollback)(&savepoint, &store->map);
        }
    }
}

/* ---- waiting ---- */

void wait_fix_stream_ids(struct store *store, struct slice command, struct buf *ret_command)
{
    struct command call;
    struct read_request request;
    struct buf arguments = {0};
    CHECK(command_decode(command, &call) == 0);
    map_select(&store->map, call.database);
    store->is_newer = call.number != call_row(call.number)->number;
    buf_clear(&store->page);
    struct reader reader = reader_of(call.arguments);
    CHECK(read_request_parse(store, &reader, false, &request));
    /* The ids are the last arguments. */
    buf_append(&arguments, call.arguments.data, (size_t)(request.ids.at - call.arguments.data));
    for (size_t i = 0; i < request.streams; i++) {
        const struct slice id = reader_sized(&request.ids);
        struct stream stream;
        const struct slice key = reader_sized(&request.keys);
        const bool is_last = slice_is_word(id, "$");
        buf_clear(&store->page);
        if ((is_last || slice_is_word(id, "+")) && read_stream(store, key, &stream) &&
            (is_last || stream.length == 0)) {
            put_id(store, stream.last);
            /* What follows the value's kind is as arguments are. */
            buf_append(&arguments, store->page.data + 1, store->page.size - 1);
        } else {
            buf_put_sized(&arguments, id);
        }
    }
    call.arguments = buf_slice(&arguments);
    command_encode(&call, ret_command);
    buf_done(&arguments);
}

/* Selects the database of an XREAD or XREADGROUP and reads its arguments. Returns false if they are
 * wrong. */
static bool open_request(struct store *store, struct slice command, uint64_t now_ms,
                         struct read_request *ret_request)
{
    struct command call;
    CHECK(command_decode(command, &call) == 0);
    map_select(&store->map, call.database);
    store->room = REPLY_SIZE_MAX;
    store->is_newer = call.number != call_row(call.number)->number;
    buf_clear(&store->page);
    struct reader reader = reader_of(call.arguments);
    const bool is_group = operation_is_write(call.operation);
    const bool is_valid = read_request_parse(store, &reader, is_group, ret_request);
    ret_request->now_ms = now_ms;
    return is_valid;
}

bool wait_can_read_group(struct store *store, struct slice command, uint64_t now_ms)
{
    struct read_request request;
    if (!open_request(store, command, now_ms, &request)) {
        return true;
    }
    bool is_ready = false;
    for (size_t i = 0; i < request.streams && !is_ready; i++) {
        struct wanted wanted = {0};
        is_ready = !next_wanted(store, &request, &wanted) || has_entries(&request, &wanted);
    }
    return is_ready;
}

/* Opens the stream for a waiting client, which reads after `id`. */
static enum group_state find_state(struct store *store, const struct read_request *request,
                                   struct slice id, struct wanted *wanted)
{
    buf_clear(&store->page);
    if (!read_stream(store, wanted->key, &wanted->stream) || !wanted->stream.exists) {
        return request->is_group ? GROUP_LOST_STREAM : GROUP_HAS_NOTHING;
    }
    if (request->is_group && !group_find(&wanted->stream, request->group, &wanted->group)) {
        return GROUP_LOST;
    }
    return parse_after(store, id, request->is_group, wanted) && has_entries(request, wanted)
               ? GROUP_HAS_ENTRIES
               : GROUP_HAS_NOTHING;
}

size_t wait_find_stream(struct store *store, struct slice command, uint64_t now_ms,
                        enum group_state *ret_state)
{
    struct read_request request = {0};
    const bool is_valid = open_request(store, command, now_ms, &request);
    *ret_state = GROUP_HAS_NOTHING;
    for (size_t place = 0; is_valid && place < request.streams; place++) {
        struct wanted wanted = {.key = reader_sized(&request.keys)};
        *ret_state = find_state(store, &request, reader_sized(&request.ids), &wanted);
        if (*ret_state != GROUP_HAS_NOTHING) {
            return place;
        }
    }
    return request.streams;
}

enum group_state wait_group_state(struct store *store, const struct group_reader *reader,
                                  struct slice key, uint64_t now_ms, uint64_t *ret_pause_ms)
{
    const struct read_request request = {
        .is_group = true,
        .group = reader->group,
        .claims = reader->claims,
        .min_idle_ms = reader->min_idle_ms,
        .now_ms = now_ms,
    };
    struct wanted wanted = {.key = key};
    map_select(&store->map, reader->database);
    const enum group_state state = find_state(store, &request, slice_of_string(">"), &wanted);
    *ret_pause_ms = 0;
    if (reader->claims && (state == GROUP_HAS_NOTHING || state == GROUP_HAS_ENTRIES)) {
        const uint64_t until_ms = ms_until_claim(&request, &wanted);
        const uint64_t pause_ms = until_ms < reader->min_idle_ms ? until_ms : reader->min_idle_ms;
        *ret_pause_ms = pause_ms < CLAIM_PAUSE_MS ? CLAIM_PAUSE_MS : pause_ms;
    }
    return state;
}

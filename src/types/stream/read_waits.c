/* The queries for clients that wait in XREAD or XREADGROUP: store/commands/waits.h. */
#include "store/commands/waits.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/encoding/command.h"
#include "types/stream/read_request.h"
#include "types/stream/stream_commands.h"

enum { CLAIM_PAUSE_MS = 20 }; /* A client that waits with CLAIM is not looked at more often. */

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
    store->is_newest = call.number == call_row(call.number)->newest.number;
    buf_clear(&store->page);
    struct reader reader = reader_of(call.arguments);
    const bool is_group = operation_is_write(call.operation);
    const bool is_valid = read_request_parse(store, &reader, is_group, ret_request);
    ret_request->now_ms = now_ms;
    return is_valid;
}

/* A command that finds nothing must be logged, too, if it changes its consumer or an index. */
bool wait_can_read_group(struct store *store, struct slice command, uint64_t now_ms)
{
    struct read_request request;
    if (!open_request(store, command, now_ms, &request)) {
        return true;
    }
    bool is_ready = false;
    for (size_t i = 0; i < request.streams && !is_ready; i++) {
        struct wanted wanted = {0};
        is_ready = !wanted_next(store, &request, &wanted) ||
                   wanted_sees_consumer(store, &request, &wanted) ||
                   wanted_updates_index(store, &request, &wanted) ||
                   wanted_has_entries(&request, &wanted);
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
    return wanted_parse_after(store, id, request->is_group, wanted) &&
                   wanted_has_entries(request, wanted)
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
        const uint64_t until_ms = wanted_ms_until_claim(&request, &wanted);
        const uint64_t pause_ms = until_ms < reader->min_idle_ms ? until_ms : reader->min_idle_ms;
        *ret_pause_ms = pause_ms < CLAIM_PAUSE_MS ? CLAIM_PAUSE_MS : pause_ms;
    }
    return state;
}

/* ---- options ---- */

/* Reads the options of a waiting XREADGROUP without a store. stream_read.c checks them. */

struct group_reader wait_group_reader(struct slice command)
{
    struct command call;
    CHECK(command_decode(command, &call) == 0);
    struct group_reader reader = {.database = call.database};
    struct reader arguments = reader_of(call.arguments);
    while (arguments.left > 0 && !arguments.failed) {
        const struct slice word = reader_sized(&arguments);
        int64_t ms = 0;
        if (slice_is_word(word, "streams")) {
            break;
        }
        const struct slice value =
            slice_is_word(word, "noack") ? slice_of(NULL, 0) : reader_sized(&arguments);
        if (slice_is_word(word, "group")) {
            reader.group = value;
            (void)reader_sized(&arguments); /* the consumer */
        } else if (slice_is_word(word, "claim") && number_parse(value, &ms)) {
            reader.claims = true;
            reader.min_idle_ms = (uint64_t)ms;
        }
    }
    return reader;
}

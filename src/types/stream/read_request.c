#include "types/stream/read_request.h"

#include "base/pause.h"
#include "store/executor/fork_notes.h"
#include "types/stream/stream_commands.h"
#include "types/stream/stream_idle.h"

#include <inttypes.h>
#include <stdio.h>

static bool fail_group_only(struct store *store, const char *option)
{
    return fail_with(store,
                     "ERR The %s option is only supported by XREADGROUP. You called XREAD instead.",
                     option);
}

/* Reads keys and ids, which are all that is left. */
static bool take_streams(struct store *store, struct reader *arguments,
                         struct read_request *request)
{
    const size_t count = reader_count_sized(*arguments);
    if (count % 2 != 0) {
        return fail(store, "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' "
                           "must be specified.");
    }
    request->streams = count / 2;
    request->keys = *arguments;
    (void)take_arguments(arguments, request->streams);
    request->ids = *arguments;
    *arguments = (struct reader){0};
    return true;
}

/* BLOCK was read before the command was logged. A script never waits, and Redis 7.0 refuses the
 * option there. */
static bool take_block(struct store *store, struct reader *arguments,
                       const struct read_request *request)
{
    (void)reader_sized(arguments);
    return store->notes == NULL || !store->notes->is_for_script || map_is_redis_8(&store->map) ||
           fail_with(store, "ERR %s command is not allowed with BLOCK option from scripts",
                     request->is_group ? "xreadgroup" : "xread");
}

static bool take_count(struct store *store, struct reader *arguments, struct read_request *request)
{
    int64_t count = 0;
    const bool is_valid = parse_integer(store, reader_sized(arguments), &count);
    request->count = count < 0 ? 0 : (uint64_t)count;
    return is_valid;
}

static bool take_claim(struct store *store, struct reader *arguments, struct read_request *request)
{
    int64_t ms = 0;
    if (!request->is_group) {
        return fail_group_only(store, "CLAIM");
    }
    if (!parse_count(store, reader_sized(arguments), INT64_MIN,
                     "ERR min-idle-time is not an integer or out of range", &ms)) {
        return false;
    }
    request->claims = true;
    request->min_idle_ms = (uint64_t)ms;
    return ms >= 0 || fail(store, "ERR min-idle-time must be a positive integer");
}

static bool take_option(struct store *store, struct reader *arguments, struct read_request *request)
{
    request->options_end = arguments->at;
    const struct slice word = reader_sized(arguments);
    const bool has_value = arguments->left > 0;
    if (has_value && slice_is_word(word, "block")) {
        return take_block(store, arguments, request);
    }
    if (has_value && slice_is_word(word, "count")) {
        return take_count(store, arguments, request);
    }
    if (has_value && store->is_newer && slice_is_word(word, "claim")) {
        return take_claim(store, arguments, request);
    }
    if (has_value && slice_is_word(word, "streams")) {
        return take_streams(store, arguments, request);
    }
    if (slice_is_word(word, "group") && reader_count_sized(*arguments) >= 2) {
        request->has_group = true;
        request->group = reader_sized(arguments);
        request->consumer = reader_sized(arguments);
        return request->is_group || fail_group_only(store, "GROUP");
    }
    if (slice_is_word(word, "noack")) {
        request->needs_no_ack = true;
        return request->is_group || fail_group_only(store, "NOACK");
    }
    return fail_syntax(store);
}

bool read_request_parse(struct store *store, struct reader *arguments, bool is_group,
                        struct read_request *ret_request)
{
    struct read_request request = {.is_group = is_group, .now_ms = store->map.time_ms};
    while (arguments->left > 0) {
        if (!take_option(store, arguments, &request)) {
            return false;
        }
    }
    *ret_request = request;
    if (request.streams == 0) {
        return fail_syntax(store);
    }
    return request.has_group || !is_group || fail(store, "ERR Missing GROUP option for XREADGROUP");
}

void read_request_set_count(struct read_request *request, uint64_t count, struct reader arguments,
                            struct buf *out)
{
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%" PRIu64, count);
    request->count = count;
    /* The last COUNT wins. */
    buf_append_slice(out, reader_bytes(&arguments, (size_t)(request->options_end - arguments.at)));
    buf_put_sized(out, slice_of_string("COUNT"));
    buf_put_sized(out, slice_of_string(digits));
    buf_append(out, arguments.at, arguments.left);
}

/* ---- one stream ---- */

/* The commands and the queries of waiting clients share these rules, so that they agree. */

bool wanted_parse_after(struct store *store, struct slice id, bool is_group, struct wanted *wanted)
{
    if (slice_equal_string(id, "$")) {
        wanted->after = wanted->stream.last;
        return !is_group ||
               fail(store,
                    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to "
                    "read the history of this consumer by specifying a proper ID, or use the "
                    "> ID to get new messages. The $ ID would just return an empty result "
                    "set.");
    }
    if (slice_equal_string(id, ">")) {
        wanted->is_new = true;
        wanted->after = wanted->group.last;
        return is_group || fail(store, "ERR The > ID can be specified only when calling XREADGROUP "
                                       "using the GROUP <group> <consumer> option.");
    }
    if (!is_group && store->is_newer && slice_equal_string(id, "+")) {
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

bool wanted_next(struct store *store, struct read_request *request, struct wanted *ret_wanted)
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
    if (!wanted_parse_after(store, id, request->is_group, &wanted)) {
        return false;
    }
    *ret_wanted = wanted;
    return true;
}

bool wanted_is_history(const struct read_request *request, const struct wanted *wanted)
{
    return request->is_group && !wanted->is_new;
}

static bool has_new(const struct wanted *wanted)
{
    return wanted->stream.length > 0 &&
           stream_id_compare(stream_top(&wanted->stream), wanted->after) > 0;
}

uint64_t wanted_ms_until_claim(const struct read_request *request, const struct wanted *wanted)
{
    return idle_ms_until(&wanted->stream, &wanted->group, request->min_idle_ms, request->now_ms);
}

bool wanted_has_entries(const struct read_request *request, const struct wanted *wanted)
{
    return wanted_is_history(request, wanted) || has_new(wanted) ||
           (request->claims && wanted_ms_until_claim(request, wanted) == 0);
}

bool wanted_sees_consumer(const struct store *store, const struct read_request *request,
                          const struct wanted *wanted)
{
    return request->is_group && store->is_newest &&
           consumer_is_unseen(&store->map, &wanted->stream, &wanted->group, request->consumer,
                              request->now_ms);
}

bool wanted_updates_index(const struct store *store, const struct read_request *request,
                          const struct wanted *wanted)
{
    return request->claims && store->is_newest &&
           idle_index_is_stale(&wanted->stream, &wanted->group);
}

/* The commands and the queries of waiting clients share these rules, so that they agree. */
#include "types/stream/read_wanted.h"

#include "base/pause.h"
#include "types/stream/stream_commands.h"
#include "types/stream/stream_idle.h"

bool wanted_parse_after(struct store *store, struct slice id, bool is_group, struct wanted *wanted)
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

/* XINFO and XPENDING: information about a stream, its groups and their consumers. */
#include "types/stream/stream_commands.h"

#include "base/amounts.h"
#include "base/number.h"

static void put_name(struct store *store, const char *name)
{
    reply_put_bytes(&store->page, slice_of_string(name));
}

static void put_number(struct store *store, const char *name, uint64_t number)
{
    put_name(store, name);
    reply_put_integer(&store->page, (int64_t)number);
}

static void put_id_field(struct store *store, const char *name, struct stream_id id)
{
    put_name(store, name);
    put_id(store, id);
}

static void put_known(struct store *store, const char *name, bool is_known, int64_t number)
{
    put_name(store, name);
    if (is_known) {
        reply_put_integer(&store->page, number);
    } else {
        reply_put_null(&store->page);
    }
}

/* Omits the unnamed consumer that only holds the entries which XNACK has released, or a client that
 * deletes idle consumers would delete those entries. */
static struct record_range shown_consumers(const struct store *store, const struct stream *stream,
                                           const struct stream_group *group)
{
    const struct record_range all = consumers_of(stream, group);
    struct record_range rest = all;
    struct stream_consumer first;
    struct slice name;
    const bool hides_first = counts_as_redis_8(store) && next_consumer(&rest, &name, &first) &&
                             name.size == 0 && first.active_ms == NEVER_ACTIVE;
    return hides_first ? rest : all;
}

/* ---- XINFO STREAM ---- */

/* Puts the first or last entry, or null. */
static void put_edge(struct store *store, const struct stream *stream, const char *name,
                     bool is_last)
{
    struct stream_entry entry;
    put_name(store, name);
    if (stream->length == 0) {
        reply_put_null(&store->page);
    } else {
        CHECK(stream_find(stream, is_last ? stream_top(stream) : stream_first(stream), &entry));
        put_entry_reply(store, stream, &entry);
    }
}

static void put_consumer_details(struct store *store, const struct stream *stream,
                                 const struct stream_group *group, struct slice name,
                                 const struct stream_consumer *consumer, uint64_t count)
{
    struct record_range range = pending_of(stream, group, consumer->number, STREAM_ID_ZERO);
    struct stream_pending pending;
    const bool has_active = map_is_redis_8(&store->map);
    (void)reply_put_many(&store->page, VALUE_MAP, has_active ? 5 : 4);
    put_name(store, "name");
    reply_put_bytes(&store->page, name);
    put_number(store, "seen-time", consumer->seen_ms);
    if (has_active) {
        put_known(store, "active-time", true, consumer->active_ms);
    }
    put_number(store, "pel-count", range.count);
    put_name(store, "pending");
    range.count = count > 0 && count < range.count ? count : range.count;
    (void)reply_put_many(&store->page, VALUE_ARRAY, range.count);
    while (!reply_is_too_large(store) && next_pending(stream, group, &range, &pending)) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, 3);
        put_id(store, pending.id);
        reply_put_integer(&store->page, (int64_t)pending.delivered_ms);
        reply_put_integer(&store->page, (int64_t)pending.deliveries);
    }
}

static void put_progress(struct store *store, const struct stream *stream,
                         const struct stream_group *group)
{
    int64_t lag = 0;
    struct stream_group counted = *group;
    if (counts_as_redis_8(store)) {
        group_skip_removed(stream, &counted);
    }
    const bool has_lag = group_lag(stream, &counted, &lag);
    put_id_field(store, "last-delivered-id", group->last);
    put_known(store, "entries-read", group->entries_read != ENTRIES_READ_UNKNOWN,
              group->entries_read);
    put_known(store, "lag", has_lag, lag);
}

static void put_group_details(struct store *store, const struct stream *stream, struct slice name,
                              const struct stream_group *group, uint64_t count)
{
    struct record_range range = pending_of(stream, group, 0, STREAM_ID_ZERO);
    struct stream_pending pending;
    (void)reply_put_many(&store->page, VALUE_MAP, 7);
    put_name(store, "name");
    reply_put_bytes(&store->page, name);
    put_progress(store, stream, group);
    put_number(store, "pel-count", range.count);
    put_name(store, "pending");
    range.count = count > 0 && count < range.count ? count : range.count;
    (void)reply_put_many(&store->page, VALUE_ARRAY, range.count);
    while (!reply_is_too_large(store) && next_pending(stream, group, &range, &pending)) {
        (void)reply_put_many(&store->page, VALUE_ARRAY, 4);
        put_id(store, pending.id);
        reply_put_bytes(&store->page, consumer_name(stream, group, pending.consumer));
        reply_put_integer(&store->page, (int64_t)pending.delivered_ms);
        reply_put_integer(&store->page, (int64_t)pending.deliveries);
    }
    struct record_range consumers = shown_consumers(store, stream, group);
    struct stream_consumer consumer;
    put_name(store, "consumers");
    (void)reply_put_many(&store->page, VALUE_ARRAY, consumers.count);
    while (!reply_is_too_large(store) && next_consumer(&consumers, &name, &consumer)) {
        put_consumer_details(store, stream, group, name, &consumer, count);
    }
}

/* The fields with which both forms begin. */
static void put_stream(struct store *store, const struct stream *stream)
{
    const uint64_t blocks = elements_count(&stream->collection.elements);
    put_number(store, "length", stream->length);
    put_number(store, "radix-tree-keys", blocks);
    put_number(store, "radix-tree-nodes", blocks + 1);
    put_id_field(store, "last-generated-id", stream->last);
    put_id_field(store, "max-deleted-entry-id", stream->max_deleted);
    put_number(store, "entries-added", stream->added);
    put_id_field(store, "recorded-first-entry-id", stream_first(stream));
}

/* Reads "[FULL [COUNT count]]". */
static bool parse_full(struct store *store, struct reader *arguments, struct slice subcommand,
                       bool *ret_is_full, int64_t *ret_count)
{
    const size_t count = reader_count_sized(*arguments);
    *ret_is_full = count > 0;
    if (count == 0) {
        return true;
    }
    const bool is_full = slice_is_word(reader_sized(arguments), "full");
    if (!is_full ||
        (count != 1 && (count != 3 || !slice_is_word(reader_sized(arguments), "count")))) {
        return fail_with(store,
                         "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try "
                         "XINFO HELP.",
                         SLICE_ARGS(subcommand));
    }
    return count == 1 || parse_integer(store, reader_sized(arguments), ret_count);
}

/* Reads the subcommand and the key, and opens the stream, which must exist. */
static bool read_existing(struct store *store, struct slice key, struct stream *ret_stream)
{
    return read_stream(store, key, ret_stream) &&
           (ret_stream->exists || fail(store, "ERR no such key"));
}

void execute_xinfo_stream(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice subcommand = reader_sized(arguments);
    const struct slice key = reader_sized(arguments);
    struct stream stream;
    bool is_full = false;
    int64_t count = 10;
    if (!read_existing(store, key, &stream) ||
        !parse_full(store, arguments, subcommand, &is_full, &count)) {
        return;
    }
    struct record_range groups = groups_of(&stream);
    (void)reply_put_many(&store->page, VALUE_MAP, is_full ? 9 : 10);
    put_stream(store, &stream);
    if (!is_full) {
        put_number(store, "groups", groups.count);
        put_edge(store, &stream, "first-entry", false);
        put_edge(store, &stream, "last-entry", true);
        return;
    }
    const uint64_t limit = count < 0 ? 10 : (uint64_t)count;
    struct slice name;
    struct stream_group group;
    put_name(store, "entries");
    (void)put_entries(store, &stream, STREAM_ID_ZERO, STREAM_ID_MAX, limit, false);
    put_name(store, "groups");
    (void)reply_put_many(&store->page, VALUE_ARRAY, groups.count);
    while (!reply_is_too_large(store) && next_group(&groups, &name, &group)) {
        put_group_details(store, &stream, name, &group, limit);
    }
}

/* ---- XINFO GROUPS, XINFO CONSUMERS ---- */

void execute_xinfo_groups(struct store *store, struct reader *arguments, struct reply *)
{
    struct stream stream;
    struct slice name;
    struct stream_group group;
    (void)reader_sized(arguments); /* the subcommand */
    if (!read_existing(store, reader_sized(arguments), &stream)) {
        return;
    }
    struct record_range groups = groups_of(&stream);
    (void)reply_put_many(&store->page, VALUE_ARRAY, groups.count);
    while (!reply_is_too_large(store) && next_group(&groups, &name, &group)) {
        (void)reply_put_many(&store->page, VALUE_MAP, 6);
        put_name(store, "name");
        reply_put_bytes(&store->page, name);
        put_number(store, "consumers", shown_consumers(store, &stream, &group).count);
        put_number(store, "pending", pending_of(&stream, &group, 0, STREAM_ID_ZERO).count);
        put_progress(store, &stream, &group);
    }
}

void execute_xinfo_consumers(struct store *store, struct reader *arguments, struct reply *)
{
    struct stream stream;
    struct stream_group group;
    struct stream_consumer consumer;
    (void)reader_sized(arguments); /* the subcommand */
    const struct slice key = reader_sized(arguments);
    struct slice name = reader_sized(arguments);
    if (!read_existing(store, key, &stream)) {
        return;
    }
    if (!group_find(&stream, name, &group)) {
        (void)fail_with(store, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                        SLICE_ARGS(name), SLICE_ARGS(key));
        return;
    }
    const bool has_active = map_is_redis_8(&store->map);
    struct record_range consumers = shown_consumers(store, &stream, &group);
    (void)reply_put_many(&store->page, VALUE_ARRAY, consumers.count);
    while (!reply_is_too_large(store) && next_consumer(&consumers, &name, &consumer)) {
        (void)reply_put_many(&store->page, VALUE_MAP, has_active ? 4 : 3);
        put_name(store, "name");
        reply_put_bytes(&store->page, name);
        put_number(store, "pending",
                   pending_of(&stream, &group, consumer.number, STREAM_ID_ZERO).count);
        put_number(store, "idle", minus(read_time_ms(store), consumer.seen_ms));
        if (has_active) {
            const uint64_t inactive_ms = minus(read_time_ms(store), (uint64_t)consumer.active_ms);
            put_known(store, "inactive", true,
                      consumer.active_ms == NEVER_ACTIVE ? -1 : (int64_t)inactive_ms);
        }
    }
}

/* ---- XPENDING ---- */

struct pending_filter {
    uint64_t min_idle_ms;
    struct stream_id from;
    struct stream_id to;
    uint64_t count;
    bool has_consumer;
    struct slice consumer;
};

/* Reads "[IDLE min-idle-time] start end count [consumer]". */
static bool parse_filter(struct store *store, struct reader *arguments,
                         struct pending_filter *ret_filter)
{
    struct pending_filter filter = {0};
    size_t left = reader_count_sized(*arguments);
    int64_t number = 0;
    if (left < 3 || left > 6) {
        return fail_syntax(store);
    }
    if (reader_take_word(arguments, "idle")) {
        if (!parse_integer(store, reader_sized(arguments), &number)) {
            return false;
        }
        filter.min_idle_ms = number < 0 ? 0 : (uint64_t)number;
        left -= 2;
        if (left < 3) {
            return fail_syntax(store);
        }
    }
    const struct slice from = reader_sized(arguments);
    const struct slice to = reader_sized(arguments);
    if (!parse_integer(store, reader_sized(arguments), &number) ||
        !parse_range_start(store, from, &filter.from) || !parse_range_end(store, to, &filter.to)) {
        return false;
    }
    filter.count = number < 0 ? 0 : (uint64_t)number;
    filter.has_consumer = left > 3;
    filter.consumer = reader_sized(arguments);
    *ret_filter = filter;
    return true;
}

/* Puts each pending entry that passes the filter. */
static void put_pending(struct store *store, const struct stream *stream,
                        const struct stream_group *group, const struct pending_filter *filter)
{
    struct stream_consumer consumer = {0};
    struct stream_pending pending;
    uint64_t count = 0;
    const size_t at = reply_open(store, VALUE_ARRAY);
    if (filter->has_consumer && !consumer_find(stream, group, filter->consumer, &consumer)) {
        return;
    }
    struct record_range range = pending_of(stream, group, consumer.number, filter->from);
    while (count < filter->count && !reply_is_too_large(store) &&
           next_pending(stream, group, &range, &pending) &&
           stream_id_compare(pending.id, filter->to) <= 0) {
        const uint64_t idle = minus(read_time_ms(store), pending.delivered_ms);
        if (idle < filter->min_idle_ms) {
            note_work(store, WORK_ELEMENT_READ);
            continue;
        }
        (void)reply_put_many(&store->page, VALUE_ARRAY, 4);
        put_id(store, pending.id);
        reply_put_bytes(&store->page, consumer_name(stream, group, pending.consumer));
        reply_put_integer(&store->page, (int64_t)idle);
        reply_put_integer(&store->page, (int64_t)pending.deliveries);
        count++;
    }
    reply_close(store, at, count);
}

/* Puts the pending entries' number, the first and last id, and how many each consumer has. */
static void put_summary(struct store *store, const struct stream *stream,
                        const struct stream_group *group)
{
    struct record_range all = pending_of(stream, group, 0, STREAM_ID_ZERO);
    struct stream_pending first;
    struct stream_pending last;
    (void)reply_put_many(&store->page, VALUE_ARRAY, 4);
    reply_put_integer(&store->page, (int64_t)all.count);
    if (all.count == 0) {
        reply_put_null(&store->page);
        reply_put_null(&store->page);
        reply_put_null_array(&store->page);
        return;
    }
    const uint64_t end = elements_rank(all.records, &all.place) + all.count;
    CHECK(next_pending(stream, group, &all, &first));
    elements_seek(all.records, end - 1, &all.place);
    all.count = 1;
    CHECK(next_pending(stream, group, &all, &last));
    put_id(store, first.id);
    put_id(store, last.id);
    struct record_range consumers = consumers_of(stream, group);
    struct stream_consumer consumer;
    struct slice name;
    size_t count = 0;
    const size_t at = reply_open(store, VALUE_ARRAY);
    while (!reply_is_too_large(store) && next_consumer(&consumers, &name, &consumer)) {
        const uint64_t own = pending_of(stream, group, consumer.number, STREAM_ID_ZERO).count;
        note_work(store, WORK_ELEMENT);
        if (own > 0) {
            (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
            reply_put_bytes(&store->page, name);
            buf_clear(&store->value);
            number_format((int64_t)own, &store->value);
            reply_put_bytes(&store->page, buf_slice(&store->value));
            count++;
        }
    }
    reply_close(store, at, count);
}

void execute_xpending(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    const struct slice name = reader_sized(arguments);
    const bool has_filter = arguments->left > 0;
    struct pending_filter filter = {0};
    struct stream stream;
    struct stream_group group;
    if ((has_filter && !parse_filter(store, arguments, &filter)) ||
        !read_stream(store, key, &stream) || !require_group(store, &stream, key, name, &group)) {
        return;
    }
    if (has_filter) {
        put_pending(store, &stream, &group, &filter);
    } else {
        put_summary(store, &stream, &group);
    }
}

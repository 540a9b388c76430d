/*
 * The commands that add and return a stream's entries. Those of groups are in
 * stream_group_commands.c, removing is in stream_delete.c, and reading from several streams is in
 * stream_read.c.
 */
#include "types/stream/stream_commands.h"

#include "store/records/follow.h"

/* The ids of the stream of changes are revisions, so clients may not choose any. */
static bool may_choose_ids(struct store *store, struct slice key)
{
    return !changes_is_stream(&store->map, map_selected(&store->map), key) ||
           fail(store, "ERR this is the stream of changes (changes-stream), to which only the "
                       "cluster adds entries");
}

/* ---- adding ---- */

struct new_entry {
    struct trim_options options;
    struct idempotence idempotence;
    bool must_exist;   /* NOMKSTREAM */
    bool has_id;       /* otherwise the server chooses it */
    bool has_sequence; /* otherwise the id has only the milliseconds */
    struct stream_id id;
};

/* Reads all that is before the fields. */
static bool parse_new_entry(struct store *store, struct reader *arguments, struct new_entry *entry)
{
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        bool is_option = false;
        if (word.size == 1 && word.data[0] == '*') {
            break;
        }
        if (!parse_trim_option(store, word, arguments, &entry->options, &is_option) ||
            (!is_option &&
             !parse_idempotence(store, word, arguments, &entry->idempotence, &is_option))) {
            return false;
        }
        if (slice_is_word(word, "nomkstream")) {
            entry->must_exist = true;
        } else if (!is_option) {
            if (!parse_new_id(store, word, &entry->id, &entry->has_sequence)) {
                return false;
            }
            if (entry->idempotence.producer.size > 0 && !follow_is_source(store)) {
                return fail(store, "ERR syntax error, IDMP/IDMPAUTO can be used only with "
                                   "auto-generated IDs");
            }
            entry->has_id = true;
            break;
        }
    }
    const size_t count = reader_count_sized(*arguments);
    if (!check_trim_options(store, &entry->options)) {
        return false;
    }
    if (count < 2 || count % 2 != 0) {
        return fail(store, "ERR wrong number of arguments for 'xadd' command");
    }
    if (entry->has_id && entry->has_sequence && stream_id_is_zero(entry->id)) {
        return fail(store, "ERR The ID specified in XADD must be greater than 0-0");
    }
    return true;
}

/* Chooses what the client has left open of the id, and checks that it is above all others. */
static bool choose_id(struct store *store, const struct stream *stream, struct new_entry *entry)
{
    struct stream_id next = stream->last;
    if (!stream_id_next(&next)) {
        return fail(store, "ERR The stream has exhausted the last possible ID, unable to add more "
                           "items");
    }
    if (!entry->has_id) {
        entry->id =
            store->map.time_ms > stream->last.ms ? (struct stream_id){store->map.time_ms, 0} : next;
    } else if (!entry->has_sequence && entry->id.ms == stream->last.ms) {
        entry->id = next.ms == entry->id.ms ? next : STREAM_ID_ZERO;
    }
    return stream_id_compare(entry->id, stream->last) > 0 ||
           fail(store,
                "ERR The ID specified in XADD is equal or smaller than the target stream top "
                "item");
}

void execute_xadd(struct store *store, struct reader *arguments, struct reply *reply)
{
    const struct slice key = reader_sized(arguments);
    struct new_entry entry = {0};
    struct stream stream;
    if (!may_choose_ids(store, key) || !parse_new_entry(store, arguments, &entry) ||
        !open_stream(store, key, &stream)) {
        return;
    }
    if (!stream.exists && entry.must_exist) {
        reply_put_null(&store->page);
        return;
    }
    const bool is_idempotent = entry.idempotence.producer.size > 0;
    struct added_message added;
    if (is_idempotent) {
        struct stream_id id = entry.id;
        const bool is_known =
            message_identify(store, &stream, &entry.idempotence, *arguments, &added, &id);
        /* A source replicates a new message with its id, and a duplicate with *. Its decision
         * counts, since its messages may expire at another time. */
        if (!entry.has_id && (is_known || follow_is_source(store))) {
            put_id(store, id);
            return;
        }
    }
    if (!choose_id(store, &stream, &entry)) {
        return;
    }
    put_id(store, entry.id);
    if (result_fits(store, reply) && spend_work(store, trim_work(&stream, &entry.options), reply)) {
        append_entry(store, &stream, entry.id, *arguments);
        if (is_idempotent) {
            message_put(&stream, &added.message, entry.id, store->map.time_ms);
        }
        const uint64_t trimmed = trim_entries(store, &stream, &entry.options);
        stream_close(&store->map, &stream);
        if (trimmed > 0) {
            event_note(&store->map, EVENT_STREAM, "xtrim", stream.collection.key);
        }
    }
}

/* ---- ids ---- */

struct set_id {
    struct stream_id last;
    struct stream_id max_deleted; /* 0-0: stays as it is */
    int64_t added;                /* -1: stays as it is */
};

static bool parse_set_id(struct store *store, struct reader *arguments, struct set_id *ret_set)
{
    struct set_id set = {.added = -1};
    if (!parse_id(store, reader_sized(arguments), &set.last)) {
        return false;
    }
    while (arguments->left > 0) {
        const struct slice word = reader_sized(arguments);
        if (arguments->left > 0 && slice_is_word(word, "entriesadded")) {
            if (!parse_integer_from(store, reader_sized(arguments), 0,
                                    "ERR entries_added must be positive", &set.added)) {
                return false;
            }
        } else if (arguments->left > 0 && slice_is_word(word, "maxdeletedid")) {
            if (!parse_id(store, reader_sized(arguments), &set.max_deleted)) {
                return false;
            }
            if (stream_id_compare(set.last, set.max_deleted) < 0) {
                return fail(store, "ERR The ID specified in XSETID is smaller than the provided "
                                   "max_deleted_entry_id");
            }
        } else {
            return fail_syntax(store);
        }
    }
    *ret_set = set;
    return true;
}

/* Whether the stream allows the change. */
static bool can_set_id(struct store *store, const struct stream *stream, const struct set_id *set)
{
    if (!stream->exists) {
        return fail(store, "ERR no such key");
    }
    if (stream->length == 0) {
        return true;
    }
    if (stream_id_compare(set->last, stream_top(stream)) < 0) {
        return fail(store, "ERR The ID specified in XSETID is smaller than the target stream top "
                           "item");
    }
    return set->added < 0 || (uint64_t)set->added >= stream->length ||
           fail(store,
                "ERR The entries_added specified in XSETID is smaller than the target stream "
                "length");
}

void execute_xsetid(struct store *store, struct reader *arguments, struct reply *)
{
    const struct slice key = reader_sized(arguments);
    struct set_id set = {0};
    struct stream stream;
    if (!may_choose_ids(store, key) || !parse_set_id(store, arguments, &set) ||
        !open_stream(store, key, &stream) || !can_set_id(store, &stream, &set)) {
        return;
    }
    stream.last = set.last;
    stream.added = set.added < 0 ? stream.added : (uint64_t)set.added;
    stream.max_deleted = stream_id_is_zero(set.max_deleted) ? stream.max_deleted : set.max_deleted;
    stream_close(&store->map, &stream);
    reply_put_ok(&store->page);
}

/* ---- reading ---- */

void execute_xlen(struct store *store, struct reader *arguments, struct reply *)
{
    struct stream stream;
    if (read_stream(store, reader_sized(arguments), &stream)) {
        reply_put_integer(&store->page, (int64_t)stream.length);
    }
}

/* XRANGE and XREVRANGE, which has the end of the range first. */
void execute_xrange(struct store *store, struct reader *arguments, struct reply *)
{
    const bool is_backward = store->row->variant == RANGE_BACKWARD;
    const struct slice key = reader_sized(arguments);
    const struct slice first = reader_sized(arguments);
    const struct slice second = reader_sized(arguments);
    struct stream_id from;
    struct stream_id to;
    struct stream stream;
    int64_t count = -1;
    if (!parse_range_start(store, is_backward ? second : first, &from) ||
        !parse_range_end(store, is_backward ? first : second, &to)) {
        return;
    }
    while (arguments->left > 0) {
        if (!slice_is_word(reader_sized(arguments), "count") || arguments->left == 0) {
            (void)fail_syntax(store);
            return;
        }
        if (!parse_integer(store, reader_sized(arguments), &count)) {
            return;
        }
        count = count < 0 ? 0 : count;
    }
    if (!read_stream(store, key, &stream)) {
        return;
    }
    if (stream.exists && count == 0) {
        reply_put_null_array(&store->page);
    } else {
        (void)put_entries(store, &stream, from, to, count < 0 ? 0 : (uint64_t)count, is_backward);
    }
}
